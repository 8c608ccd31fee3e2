"""The `typed-raft` command: the table of subcommands, and their dispatch."""

import sys
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from typing import NamedTuple

from util.arguments import suggestion
from util.exit_codes import exit_code_of
from util.installation import load_module
from util.lazy_imports import pause_gc, resume_gc
from util.program_name import COMMAND, command, needs_package
from util.secret_values import without_url_passwords
from util.signals import run_interruptibly
from util.systems import NEEDS_POSIX, is_posix
from util.terminal import escaping_output, show_any_character
from util.version import VERSION

__all__ = ["main"]


class Subcommand(NamedTuple):
    """A subcommand. `function` takes the arguments after the name and returns the exit code; `line` is its help."""

    name: str
    module: str
    function: str
    line: str


_FOR_APPLICATIONS = (
    Subcommand("demo", "typed_raft.cli.demo", "main", "run a local three-node cluster and show a failover"),
    Subcommand("start", "typed_raft.cli.start", "main", "start or restart a node"),
    Subcommand("proxy", "typed_raft.cli.proxy", "main", "serve any Redis client, and hide failovers from it"),
    Subcommand("rehearse", "typed_raft.cli.rehearse", "main", "try changed classes on the stored objects"),
    Subcommand("watch", "typed_raft.cli.watch", "main", "stream key changes in log order"),
)
_FOR_CLUSTERS = (
    Subcommand("status", "typed_raft.cli.status", "main", "show the leader, each node's progress and cluster health"),
    Subcommand("members", "typed_raft.cli.members", "members", "list voters and learners with their replication lag"),
    Subcommand("invite", "typed_raft.cli.invite", "main", "print the command that lets a new machine join"),
    Subcommand("remove", "typed_raft.cli.members", "remove", "remove a node from the cluster"),
    Subcommand("promote", "typed_raft.cli.members", "promote", "promote a learner to a voter"),
    Subcommand("transfer", "typed_raft.cli.members", "transfer", "transfer leadership to another node"),
    Subcommand(
        "upgrade", "typed_raft.cli.members", "upgrade", "enable new features once all nodes run the new release"
    ),
    Subcommand("scrub", "typed_raft.cli.scrub", "main", "verify each node's files, and compare the nodes' data"),
    Subcommand("reset-password", "typed_raft.cli.reset_password", "main", "replace a lost password, and keep the data"),
    Subcommand(
        "recover",
        "typed_raft.cli.recover",
        "main",
        "create a new cluster from a surviving node after losing the majority",
    ),
)
_FOR_BACKUPS = (
    Subcommand("backup", "typed_raft.cli.backup", "main", "write a backup of a running cluster to a file"),
    Subcommand("archive", "typed_raft.cli.archive", "main", "back up continuously, for point-in-time recovery"),
    Subcommand("archivers", "typed_raft.cli.archivers", "main", "list the known archivers, or forget a retired one"),
    Subcommand("catalog", "typed_raft.cli.catalog", "catalog", "list the times to which an archive can be restored"),
    Subcommand("verify", "typed_raft.cli.catalog", "verify", "check an archive or a backup without restoring it"),
    Subcommand("restore", "typed_raft.cli.restore", "main", "create a new cluster from a backup or an archive"),
    Subcommand("import", "typed_raft.cli.import_", "main", "copy keys from Redis, a file or a backup; undo a mistake"),
    Subcommand("export", "typed_raft.cli.export", "main", "write all keys to an RDB file for Redis, or as JSON Lines"),
)
_FOR_COURSES = (
    Subcommand("play", "simulator.play.command", "main", "try Raft at a prompt: send requests, kill nodes, see logs"),
    Subcommand("node", "typed_raft.cli.node", "main", "run one replica under a network simulator"),
    Subcommand(
        "simulate", "simulator.cli.program", "main", "run replicas through a fault scenario and check the results"
    ),
    Subcommand("grade", "simulator.grading.command", "main", "test any replica against each rule of Raft"),
    Subcommand(
        "explore", "simulator.explore.campaign.command", "main", "search random scenarios for invariant violations"
    ),
    Subcommand("shrink", "simulator.explore.shrinking.command", "main", "reduce a failing scenario to a small one"),
    Subcommand("audit", "audit.__main__", "main", "inspect, replay and check the recording of a run"),
)
_GROUPS = {
    "for application developers": _FOR_APPLICATIONS,
    "for operators": _FOR_CLUSTERS,
    "for operators, to back up and move data": _FOR_BACKUPS,
    "for students and teachers": _FOR_COURSES,
}

SUBCOMMANDS = tuple(each for group in _GROUPS.values() for each in group)
"""All subcommands. Each module is given by its name in the source tree, and imported only when its subcommand runs."""

_POSIX_ONLY = {"archive", "demo", "grade", "node", "proxy", "restore", "recover", "reset-password", "start"}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the subcommand that the command line names, and return the exit code."""
    show_any_character()
    name, *rest = (sys.argv[1:] if arguments is None else arguments) or ["--help"]
    if name in {"-h", "--help"}:
        sys.stdout.write(_help())
    elif name == "--version":
        sys.stdout.write(f"{COMMAND} {VERSION}\n")
    else:
        # A signal may come while modules are still imported.
        return run_interruptibly(lambda: exit_code_of(lambda: _run(name, rest, owns_process=arguments is None)))
    return 0


def _run(name: str, arguments: list[str], *, owns_process: bool) -> int:
    subcommand = next((each for each in SUBCOMMANDS if each.name == name), None)
    if subcommand is None:
        hint = suggestion(name.lower(), [*(each.name for each in SUBCOMMANDS), "--help", "--version"])
        return _refuse(f"Unknown subcommand {name!a}; '{command()} --help' lists them.{hint}")
    if name in _POSIX_ONLY and not is_posix():
        return _refuse(f"{COMMAND} {name} {NEEDS_POSIX}.")
    if owns_process:
        pause_gc()
    try:
        module = load_module(subcommand.module)
    except ModuleNotFoundError as error:
        return _refuse(needs_package(error.name))
    finally:
        if owns_process:
            resume_gc()
    run: Callable[[list[str]], int] = getattr(module, subcommand.function)
    with nullcontext() if subcommand in _FOR_COURSES else escaping_output():  # those draw, and escape what they quote
        return run(arguments)


def _refuse(message: str) -> int:
    sys.stderr.write(f"{without_url_passwords(message)}\n")
    return 2


def _help() -> str:
    width = max(len(each.name) for each in SUBCOMMANDS)
    groups = "\n".join(
        f"{heading}:\n" + "".join(f"  {each.name:<{width}}  {each.line}\n" for each in group)
        for heading, group in _GROUPS.items()
    )
    return f"""\
usage: {command()} SUBCOMMAND ...

A replicated key-value store that speaks the Redis protocol and runs on Raft.

{groups}
options:
  {"-h, --help":<{width}}  show this help
  {"--version":<{width}}  show the version

Run '{command()} SUBCOMMAND --help' for the options of a subcommand.
"""
