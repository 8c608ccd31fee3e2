"""Argument parser and subcommand table of `typed-raft audit`."""

import argparse
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from util.installation import document, load_module
from util.program_name import command

_DESCRIPTION: Final = "Look into the audit trail of a run: what happened, in which order, and why."
_EXAMPLES: Final = f"""\
A trail is a directory of files like 0001.jsonl, one for each replica. Without a directory, the newest under ./runs is
read. To begin with:

  typed-raft audit summary                          what happened, anomalies first
  typed-raft audit timeline --event-only            the named events, in the order of cause and effect
  typed-raft audit timeline --mid M17               the whole life of one request, through all replicas
  typed-raft audit timeline --term 3 --node 0002    what replica 0002 did in term 3
  typed-raft audit COMMAND --help                   what a command takes, with examples

Exit code: 0 when all is well; 1 when something is wrong in the run, or the trail is damaged; 2 when nothing can be
read, or for a bad command line; verify also gives 3, when nothing wrong was found but records are missing.
{document("debugging.md")} walks through it all."""


class CommandModule(Protocol):
    """Interface of a module that implements an audit subcommand."""

    def add_arguments(self, parser: argparse.ArgumentParser, /) -> None:
        """Add the subcommand's options, description and examples to `parser`."""

    def run(self, parsed: argparse.Namespace, /) -> int:
        """Run the subcommand and return its exit code. The caller prints a ReadError and exits with code 2."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Command:
    """An audit subcommand: its name, the module that implements it, and its one-line help text."""

    name: str
    module: str
    line: str


COMMANDS: Final = (
    Command(name="summary", module="audit.summary.command", line="what happened in the run, anomalies first"),
    Command(
        name="timeline", module="audit.timeline.command", line="all records in the order of cause and effect, filtered"
    ),
    Command(
        name="verify",
        module="audit.rules.verify",
        line="run every actor again, check Raft's invariants and the clients",
    ),
    Command(name="state", module="audit.replaying.state", line="the state of every actor at a point of the run"),
    Command(name="diff", module="audit.replaying.diff", line="how two states differ: two points, or two replicas"),
    Command(
        name="extract", module="audit.replaying.extract", line="make a regression test of a stretch of one actor's life"
    ),
    Command(name="page", module="audit.page.command", line="one HTML file with a diagram of the whole run"),
    Command(name="log", module="audit.data.log", line="of a data directory, not a trail: term, vote and log"),
    Command(name="check", module="audit.data.check", line="of a data directory, not a trail: is it what was written"),
)
"""All subcommands. To add one, add a row and its module; a module is imported only when its subcommand is used."""


def parse(arguments: Sequence[str]) -> tuple[CommandModule, argparse.Namespace]:
    """Return the subcommand's module and the parsed arguments. Exits with code 2 on a usage error."""
    parser = argparse.ArgumentParser(
        prog=f"{command()} audit",
        description=_DESCRIPTION,
        epilog=_EXAMPLES,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    commands = parser.add_subparsers(metavar="COMMAND", dest="command", required=True)
    modules: dict[str, CommandModule] = {}
    for each in COMMANDS:
        of_command = commands.add_parser(
            each.name, help=each.line, formatter_class=argparse.RawDescriptionHelpFormatter
        )
        if each.name in arguments:
            modules[each.name] = _loaded(each)
            modules[each.name].add_arguments(of_command)
    parsed = parser.parse_args(arguments)
    return modules[parsed.command], parsed


def _loaded(subcommand: Command) -> CommandModule:
    module: CommandModule = load_module(subcommand.module)
    return module
