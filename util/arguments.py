"""The argument parser of all commands, and suggestions for mistyped names."""

import argparse
import difflib
import os
import re
import sys
from collections.abc import Iterable, Iterator
from itertools import pairwise, takewhile
from pathlib import Path
from typing import Any, Final, NoReturn

from util.secret_values import without_logins, without_url_passwords
from util.terminal import as_text, unescaped

_PASSWORD_FILE: Final = "--password-file"  # noqa: S105  # no password


def closest(word: str, known: Iterable[str]) -> str | None:
    """Return the known name that `word` most resembles; None if it resembles none."""
    return next(iter(difflib.get_close_matches(word, list(known), n=1)), None)


def suggestion(word: str, known: Iterable[str], prefix: str = "") -> str:
    """Return a sentence that proposes the closest name, to append to an error message; empty if there is none."""
    return "" if (name := closest(word, known)) is None else f" Did you mean {prefix}{name}?"


class ArgumentParser(argparse.ArgumentParser):
    """A parser whose errors propose a correction for a mistyped option, choice or subcommand."""

    def _get_value(self, action: argparse.Action, arg_string: str) -> object:
        """Also refuse an empty path or user, as from an unset variable, and a URL with a password for a path."""
        value = super()._get_value(action, arg_string)
        is_path = isinstance(value, Path) or action.dest == "config"
        if not arg_string and action.option_strings and (is_path or action.dest == "user"):
            raise argparse.ArgumentError(action, "the value is empty; give one, or leave the option out")
        if is_path and without_url_passwords(arg_string) != arg_string:  # any later message might quote it
            raise argparse.ArgumentError(action, "expected a path, not a URL")
        return value

    def parse_known_args(self, args: Any = None, namespace: Any = None) -> Any:  # noqa: ANN401  # as in argparse
        """Also refuse a password that is given as to `redis-cli`, which any later message might quote."""
        words = sys.argv[1:] if args is None else list(args)
        if _PASSWORD_FILE in self._option_string_actions and _gives_password(words):
            self.error(f"a password is read from a file; use {_PASSWORD_FILE} FILE")
        return super().parse_known_args(words, namespace)

    def _print_message(self, message: str, file: Any = None) -> None:  # noqa: ANN401  # as in argparse
        """Keep the colours of argparse."""
        super()._print_message(message, unescaped(file or sys.stderr))

    def error(self, message: str) -> NoReturn:
        """Print the usage and the message, and exit with code 2."""
        message, hint = as_text(without_logins(message)), ""
        if message.startswith("unrecognized arguments: "):
            known = list(_long_options(self))
            for dashes, name in re.findall(r" (--?)([^\W\d][\w-]+)", message):
                if dashes == "-" or name not in known:  # else it is spelled right, but precedes its subcommand
                    hint += suggestion(name.lower(), known, "--")
            if not hint and re.search(r" [^\s/=]+:[0-9]+(?![^\s,])", message):
                hint = " Separate several addresses with commas, without spaces."
        elif found := re.search(r"invalid choice: '(.*)' \(choose from (.*)\)", message):
            hint = suggestion(found[1].lower(), found[2].replace("'", "").split(", "))
        super().error(f"{message}.{hint}" if hint else message)


def _gives_password(words: list[str]) -> bool:
    """Return True for `-a`, or for an abbreviation of `--password-file` whose value is no file."""
    for word, following in pairwise([*takewhile("--".__ne__, words), ""]):
        name, has_value, value = word.partition("=")
        value = value if has_value else following
        if name == "-a" or (name in {"--pass", "--password"} and value != "-" and not os.path.exists(value)):  # noqa: PTH110, TID251
            return True
    return False


def _long_options(parser: argparse.ArgumentParser) -> Iterator[str]:
    """Yield the names of the long options without their dashes, including those of subcommands."""
    for action in parser._actions:  # argparse has no public list of them
        yield from (each[2:] for each in action.option_strings if each.startswith("--"))
        if isinstance(action.choices, dict):
            yield from (
                name
                for each in action.choices.values()
                if isinstance(each, argparse.ArgumentParser)
                for name in _long_options(each)
            )
