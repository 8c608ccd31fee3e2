"""The command `typed-raft`: which subcommands there are, and where each begins."""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable, Sequence
from typing import NamedTuple

from typed_raft import HOUSE, VERSION
from util.exit_codes import exit_code_of
from util.lazy_imports import import_structlog
from util.program_name import COMMAND, command
from util.terminal import show_any_character


class Subcommand(NamedTuple):
    """One subcommand; its function is given the arguments behind its name, and returns the exit code."""

    name: str
    module: str
    function: str
    line: str


SUBCOMMANDS = (
    Subcommand("start", "cluster.start", "main", "one node of a store for Redis clients, for the first time or again"),
    Subcommand(
        "demo", "cluster.demo", "main", "three nodes on this machine, a leader that is killed, and nothing lost"
    ),
    Subcommand("status", "cluster.status", "main", "who leads, how far each node is, whether the cluster serves"),
    Subcommand("watch", "cluster.watching", "main", "every change of keys, once, in the order of the log"),
    Subcommand("backup", "cluster.backup", "main", "all that a running cluster holds, in one file"),
    Subcommand("restore", "cluster.restore", "main", "a new cluster with what is in a backup"),
    Subcommand("members", "cluster.members", "members", "who votes, who learns, how far behind, silent since when"),
    Subcommand("invite", "cluster.inviting", "main", "one line that lets a new machine join"),
    Subcommand("remove", "cluster.members", "remove", "take a node out of its cluster"),
    Subcommand("promote", "cluster.members", "promote", "let a learner vote"),
    Subcommand("transfer", "cluster.members", "transfer", "let another node lead"),
    Subcommand("upgrade", "cluster.members", "upgrade", "use what a new release brings, when all nodes run it"),
    Subcommand("recover", "cluster.recovering", "main", "a majority is lost: begin a new cluster with what is left"),
    Subcommand("simulate", "simulator.console.program", "main", "run replicas through faults, and judge what they do"),
    Subcommand("explore", "simulator.explore.campaign.command", "main", "random scenarios: which break a rule?"),
    Subcommand("shrink", "simulator.explore.shrinking.command", "main", "what broke, made small"),
    Subcommand("audit", "audit.__main__", "main", "look into the trail of a run: what happened, and why"),
    Subcommand("node", "node", "main", "one replica, as a simulator starts it"),
)
"""A subcommand is added by a line here; its module is imported only when it is asked for."""

_NODES = frozenset({"start", "node"})


def main(arguments: Sequence[str] | None = None) -> int:
    """Do what the command line asks, and return the exit code."""
    show_any_character()
    name, *rest = (sys.argv[1:] if arguments is None else arguments) or ["--help"]
    if name in {"-h", "--help"}:
        sys.stdout.write(_help())
    elif name == "--version":
        sys.stdout.write(f"{COMMAND} {VERSION}\n")
    else:
        return exit_code_of(lambda: _run(name, rest))  # Ctrl-C may come while modules are still imported
    return 0


def _run(name: str, arguments: list[str]) -> int:
    asked = next((each for each in SUBCOMMANDS if each.name == name), None)
    if asked is None:
        return _refuse(f"{name!a} is no subcommand of {COMMAND}; '{_called()} --help' lists them.")
    sys.path.insert(0, str(HOUSE))
    try:
        if name in _NODES:
            import_structlog()
        module = importlib.import_module(asked.module)
    except ModuleNotFoundError as error:
        return _refuse(f"{COMMAND} needs the package {error.name}, which {sys.executable} does not have: install it.")
    run: Callable[[list[str]], int] = getattr(module, asked.function)
    return run(arguments)


def _refuse(sentence: str) -> int:
    sys.stderr.write(f"{sentence}\n")
    return 2


def _help() -> str:
    lines = "".join(f"  {each.name:<10}{each.line}\n" for each in SUBCOMMANDS)
    return f"""\
usage: {_called()} SUBCOMMAND ...

A replicated key-value store on Raft, and what it is run, judged and looked into with.

{lines}
'{_called()} SUBCOMMAND --help' says what each takes. '{_called()} --version' names the version.
"""


def _called() -> str:
    return command() or COMMAND
