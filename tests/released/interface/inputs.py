"""Subcommands with their options and choices, environment variables, configuration keys and Redis commands."""

import argparse
import re
from collections.abc import Iterator

from actors.settings import known_variables
from kvstore.commands.table import COMMANDS
from tools.cli_reference import NAMES, parser_of
from typed_raft.cli.configuration import CONFIG, options_of, variable


def offered() -> Iterator[str]:
    yield from (f"variable {name}" for name in known_variables())
    yield from (f"redis {each.name}" for command in COMMANDS.values() for each in (command, *command.subcommands))
    for name in NAMES:
        yield f"typed-raft {name}"
        yield from (f"typed-raft {name} {each}" for each in _accepted_by(parser_of(name)))


def _accepted_by(parser: argparse.ArgumentParser) -> Iterator[str]:
    options = options_of(parser)
    for key, action in options.items():
        for flag in action.option_strings:
            yield flag
            yield from (f"{flag} {choice}" for choice in action.choices or ())
        yield from re.findall(r"\$TYPED_RAFT_\w+", action.help or "")
        if CONFIG in options and options[CONFIG].option_strings:  # each option then has a variable and a key
            yield f"${variable(key)}"
