"""Argument parser and subcommand table of `typed-raft audit`."""

import argparse
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Protocol

from util.arguments import ArgumentParser
from util.installation import document, load_module
from util.program_name import command

_DESCRIPTION: Final = "Inspect, verify and replay the audit trail of a run."
_EXAMPLES: Final = f"""\
A trail is a directory of files like 0001.jsonl, one for each replica. The default is the newest one under ./runs.

examples:

  typed-raft audit summary                          overview of the run, anomalies first
  typed-raft audit timeline --event-only            named events in causal order
  typed-raft audit timeline --mid M17               trace one request through all replicas
  typed-raft audit timeline --term 3 --node 0002    records of replica 0002 in term 3
  typed-raft audit COMMAND --help                   options and examples of a command

Exit code: 0 on success; 1 if the run has errors or the trail is damaged; 2 if nothing can be read, or on a usage
error; 3 (verify only) if no error was found but the check is incomplete.
For a walkthrough, see {document("debugging.md")}"""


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
    Command(name="summary", module="audit.summary.command", line="summarize the run, anomalies first"),
    Command(name="timeline", module="audit.timeline.command", line="list and filter records in causal order"),
    Command(
        name="verify",
        module="audit.rules.verify",
        line="replay all actors, and check Raft invariants and client histories",
    ),
    Command(name="state", module="audit.replaying.state", line="show the state of every actor at a point in the run"),
    Command(name="diff", module="audit.replaying.diff", line="compare actor states between two points or two replicas"),
    Command(
        name="extract", module="audit.replaying.extract", line="generate a regression test from an actor's deliveries"
    ),
    Command(name="page", module="audit.page.command", line="write a diagram of the run as one HTML file"),
    Command(name="log", module="audit.data.log", line="show the term, vote and log stored in a data directory"),
    Command(name="check", module="audit.data.check", line="check the integrity of a data directory"),
)
"""All subcommands. To add one, add a row and its module; a module is imported only when its subcommand is used."""


def parse(arguments: Sequence[str]) -> tuple[CommandModule, argparse.Namespace]:
    """Return the subcommand's module and the parsed arguments. Exits with code 2 on a usage error."""
    parser = ArgumentParser(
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
