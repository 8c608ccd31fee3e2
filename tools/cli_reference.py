"""Generates `docs/cli.md` from the parsers of the commands: `python -m tools.cli_reference > docs/cli.md`.

It lays out the parsers' contents itself, because the text of `--help` depends on the terminal and on Python's release.
"""

import argparse
import re
import textwrap
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain
from typing import Final
from unittest import mock

from audit.arguments import COMMANDS as AUDIT_COMMANDS
from typed_raft.cli.configuration import CLIENT_OPTIONS
from typed_raft.command import SUBCOMMANDS, main

_SUMMARIES: Final = {each.name: each.line for each in SUBCOMMANDS}

NAMES: Final = (*_SUMMARIES, *(f"audit {each.name}" for each in AUDIT_COMMANDS))
"""The words after `typed-raft` that name a command."""

_WIDTH: Final = 120

_INTRODUCTION: Final = """\
# The command line

This page is generated from the commands' parsers, and has the same content as `typed-raft COMMAND --help`.
`typed-raft --version` prints the release.

- An option without a stated default is unset or off.
- `start`, `proxy` and `archive` also read their options from [a file and from variables](settings.md#configuration).
- Give a duration its unit: `ms`, `s`, `m`, `h` or `d`. For `start` and `proxy`, a number without a unit means
  milliseconds, except that `--certificate-lifetime` takes it as seconds. `archive` requires a unit. For the other
  commands, such a number means seconds.
- Every command exits with 0 on success, and with 2 if its arguments are invalid.
- Unless its section says otherwise, a command that is [interrupted](cluster-reference.md#signals) exits with 130 after
  Ctrl-C. SIGTERM and SIGHUP end it by that signal, which a shell reports as 143 and 129. A command that is still
  starting, such as a node that waits to join, always ends in these ways, whatever its section says.
- An interrupted `backup` or `export` deletes its partial file. After SIGKILL, that file remains as `FILE.*.part`.
- After an interrupted or failed `restore` or `recover`, `start` refuses the directory until you repeat that command.
  The exception is a `restore` that finds no source, as with a missing file or an empty pipe. It leaves the directory as
  it was, so a script can restore a backup if there is one, and start the node in either case.
- If a command's output pipe is closed, the command exits with 141, but a node keeps running.

| Command | Purpose |
|---|---|
"""

_LOGIN: Final = """\
## Login options

The commands that connect to a running cluster share these options.
"""


def parser_of(name: str) -> argparse.ArgumentParser:
    """Return the parser that prints the help of a command."""
    with mock.patch.object(argparse.ArgumentParser, "print_help", autospec=True) as print_help, suppress(SystemExit):
        main([*name.split(), "--help"])
    parser: argparse.ArgumentParser = print_help.call_args.args[0]
    return parser


def text() -> str:
    """Return the page."""
    index = "".join(f"| [`{name}`](#typed-raft-{name}) | {line} |\n" for name, line in _SUMMARIES.items())
    blocks = [_table(map(_row, _login_options(parser_of("status")))), *chain.from_iterable(map(_section, NAMES))]
    return "\n".join([_INTRODUCTION + index, _LOGIN, *(f"{block}\n" for block in blocks)])


def _section(name: str) -> Iterator[str]:
    parser = parser_of(name)
    actions = [each for each in parser._actions if each.dest != "help" and each.help != argparse.SUPPRESS]
    words = [_in_usage(each) for each in actions if each.required or not each.option_strings]
    if any(each.option_strings and not each.required for each in actions):
        words.append("[OPTIONS]")
    yield f"{'#' * (1 + len(name.split()))} typed-raft {name}"
    yield _verbatim(f"{' '.join(('typed-raft', name, *words))}\n\n{_laid_out(parser.description, parser)}")
    login = _login_options(parser)
    rows = [_row(each) for each in actions if each.help and each not in login]
    if login:
        flags = ", ".join(f"`{each.option_strings[0]}`" for each in login)
        rows.append(f"| {flags} | the [login options](#login-options) |")
    if rows:
        yield _table(rows)
    if parser.epilog:
        yield _verbatim(_laid_out(parser.epilog, parser))


def _login_options(parser: argparse.ArgumentParser) -> list[argparse.Action]:
    """Return a command's login options. `start` has only two of their names, with another meaning, so it has none."""
    found = [each for each in parser._actions if each.dest.replace("_", "-") in CLIENT_OPTIONS]
    return found if len(found) == len(CLIENT_OPTIONS) else []


def _table(rows: Iterable[str]) -> str:
    return "\n".join(("| Argument | Meaning |", "|---|---|", *rows))


def _row(action: argparse.Action) -> str:
    return f"| `{_spelling(action)}` | {_meaning(action)} |"


def _in_usage(action: argparse.Action) -> str:
    spelling = _spelling(action)
    if action.nargs in {argparse.ONE_OR_MORE, argparse.ZERO_OR_MORE, argparse.PARSER}:
        spelling += " ..."
    return f"[{spelling}]" if action.nargs in {argparse.OPTIONAL, argparse.ZERO_OR_MORE} else spelling


def _spelling(action: argparse.Action) -> str:
    """Return an argument's flags and the placeholder of its value. A table cannot hold `|` in code."""
    choices = f"{{{','.join(map(str, action.choices))}}}" if action.choices else None
    value = "" if action.nargs == 0 else str(action.metavar or choices or action.dest.upper()).replace("|", " or ")
    if action.option_strings and action.nargs == argparse.OPTIONAL:
        value = f"[{value}]"
    return f"{', '.join(action.option_strings)} {value}".strip()


def _meaning(action: argparse.Action) -> str:
    """Return an argument's help as Markdown, in which nothing but a code span is markup."""
    meaning = " ".join(((action.help or "") % vars(action)).split())
    return re.sub(r"(`[^`|]*`)|([*|\[\\]|\b_|_\b)", lambda found: found[1] or f"\\{found[2]}", meaning).replace(
        "<", "&lt;"
    )


def _laid_out(prose: str | None, parser: argparse.ArgumentParser) -> str:
    is_raw = parser.formatter_class is argparse.RawDescriptionHelpFormatter
    return (prose or "").strip("\n") if is_raw else textwrap.fill(prose or "", _WIDTH, break_on_hyphens=False)


def _verbatim(lines: str) -> str:
    return f"```text\n{lines}\n```"


if __name__ == "__main__":
    print(text(), end="")
