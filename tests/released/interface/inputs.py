"""Subcommands with their options and choices, environment variables, configuration keys and Redis commands."""

import argparse
import re
from collections.abc import Iterator
from contextlib import suppress
from unittest import mock

from actors.settings import known_variables
from audit.arguments import COMMANDS as AUDIT_COMMANDS
from kvstore.commands.table import COMMANDS
from typed_raft.cli.configuration import CONFIG, options_of, variable
from typed_raft.command import SUBCOMMANDS, main


def offered() -> Iterator[str]:
    yield from (f"variable {name}" for name in known_variables())
    yield from (f"redis {each.name}" for command in COMMANDS.values() for each in (command, *command.subcommands))
    for name in (*(each.name for each in SUBCOMMANDS), *(f"audit {each.name}" for each in AUDIT_COMMANDS)):
        yield f"typed-raft {name}"
        yield from (f"typed-raft {name} {each}" for each in _accepted_by(_parser_of(name)))


def _parser_of(name: str) -> argparse.ArgumentParser:
    with mock.patch.object(argparse.ArgumentParser, "print_help", autospec=True) as print_help, suppress(SystemExit):
        main([*name.split(), "--help"])
    return print_help.call_args.args[0]


def _accepted_by(parser: argparse.ArgumentParser) -> Iterator[str]:
    options = options_of(parser)
    for key, action in options.items():
        for flag in action.option_strings:
            yield flag
            yield from (f"{flag} {choice}" for choice in action.choices or ())
        yield from re.findall(r"\$TYPED_RAFT_\w+", action.help or "")
        if CONFIG in options and options[CONFIG].option_strings:  # each option then has a variable and a key
            yield f"${variable(key)}"
