"""`typed-raft status`: show the leader, each node's progress, and whether the cluster is available."""

import argparse
import sys
import time
from collections.abc import Sequence
from typing import Final

import msgspec

from messages.causes import Cause
from protocol.health.cluster import ClusterHealth, describe_skew
from protocol.health.lag import lag_of, lag_text
from protocol.health.problem_kinds import Shortage
from protocol.health.stop_verdict import stop_warning
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.node_client import Access
from typed_raft.admin.status import ClusterStatus, NodeStatus, responding_address, status_of
from typed_raft.admin.waiting import wait_until_healthy
from typed_raft.cli.configuration import address_list, parse_client_arguments
from typed_raft.cli.connecting import access_from, add_access, add_addresses, failover_hint
from typed_raft.cli.status_watch import watch_health
from util.arguments import ArgumentParser
from util.durations import rough_duration, seconds_of
from util.exit_codes import exit_code_of
from util.tables import aligned
from util.terminal import as_line

WAIT_S: Final = 600
WAIT_MAX_S: Final = 7 * 86_400

_TITLES: Final = ("node", "address", "role", "term", "applied", "lag", "release", "max data version", "health")
_ELECTIONS_SHOWN: Final = 4


def main(arguments: list[str]) -> int:
    """Run `status`. Exit code 1 if the cluster is unavailable or has lost writes, 2 if it cannot be queried."""
    parser = _parser()
    parsed = parse_client_arguments(parser, arguments, is_read_only=True)
    if parsed.timeout and not parsed.wait:
        parser.error("--timeout needs --wait")

    def do() -> int:
        addresses, access = address_list(parsed.address), access_from(parsed)
        if parsed.watch:
            first = addresses[0] if len(addresses) == 1 else responding_address(addresses, access)
            watch_health(first, access, [each for each in addresses if each != first], as_json=parsed.json)
        if parsed.wait:
            return _wait(addresses, access, parsed.timeout or WAIT_S, as_json=parsed.json)
        status = status_of(addresses[0], access, addresses[1:])
        _print(status, access, as_json=parsed.json)
        return 0 if status.serves and not (status.health and status.health.has_lost_writes) else 1

    return exit_code_of(do, ClusterError)


def _print(status: ClusterStatus, access: Access, *, as_json: bool) -> None:
    table = status_text(status, is_protected=access.password is not None or access.authority is not None)
    sys.stdout.write(f"{msgspec.json.encode(status).decode()}\n" if as_json else table)


def _wait(addresses: Sequence[HostPort], access: Access, timeout_s: float, *, as_json: bool) -> int:
    progress = wait_until_healthy(addresses, access, timeout_s, lambda text: sys.stderr.write(f"Waiting: {text}\n"))
    if progress.status is not None:
        _print(progress.status, access, as_json=as_json)
    sys.stdout.flush()
    if not progress.obstacles:
        if progress.status and progress.status.health and (warning := stop_warning(progress.status.health)):
            sys.stderr.write(f"Warning: {warning}\n")
        return 0
    sys.stderr.write(f"Timed out after {rough_duration(timeout_s)}. {' '.join(progress.obstacles)}\n")
    return 2 if progress.status is None else 1


def _timeout(text: str) -> float:
    seconds = seconds_of(text)
    if seconds is None or not 1 <= seconds <= WAIT_MAX_S:
        raise argparse.ArgumentTypeError(f"{text!r} is not a duration from 1s to 7d, such as 90s or 10m")
    return seconds


def _parser() -> argparse.ArgumentParser:
    parser = ArgumentParser(
        prog="typed-raft status",
        description="Show the leader, each node's progress, and whether the cluster is available.",
        epilog="Exit code: 0 if the cluster is available through this node; 1 if it is not, or if a member has "
        "stopped because it has committed writes that the rest of the cluster has lost; 2 if the node cannot be "
        "queried. With --wait, 0 means that its conditions are met, and 1 that it timed out.",
    )
    add_addresses(parser, "one or more nodes of the cluster, or a proxy")
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument(
        "--watch",
        action="store_true",
        help="keep showing the health, the members and the traffic until Ctrl-C, and switch to another node if the "
        "queried one fails; with --json, print the health once a second",
    )
    mode.add_argument(
        "--wait",
        action="store_true",
        help="wait until the cluster is stable, and then print the status; use it before you stop a node. Stable "
        "means that every voter replies and is healthy, no broken link lowers the failure tolerance, no data is known "
        "to differ or to be lost, and no membership change is pending. To wait for a new node, give only that node's "
        "address",
    )
    parser.add_argument("--timeout", metavar="TIME", type=_timeout, help="the limit for --wait (default: 10m)")
    add_access(parser)
    return parser


def status_text(status: ClusterStatus, *, is_protected: bool = False) -> str:
    """Format the status: a heading, the table of nodes, and the problems."""
    last = max(node.applied_index for node in status.nodes)
    rows = [_TITLES, *(_row(status, node, last) for node in status.nodes)]
    leader = f"leader {status.leader}" if status.leader else "no leader"
    serves = "available" if status.serves else ": ".join(filter(None, ("unavailable", status.missing)))
    if not status.cluster:
        return f"{serves}\n{status.nodes[0].address} cannot show details until a leader has confirmed its users.\n"
    clocks = (f"{describe_skew(node, ms)} that of the queried node." for node, ms in status.clocks_ahead_ms.items())
    addresses = [HostPort.parse(node.address) for node in status.nodes]
    hint = [failover_hint(addresses, is_protected=is_protected)] if len(addresses) > 1 and status.serves else []
    heading = f"cluster {status.cluster[:8]}: {leader}, {serves}"
    lines = health_lines(status.health)
    if status.health and status.health.available and not status.serves:
        lines = lines[1:]  # the failed read disproves the failure tolerance
    notes = (*lines, *clocks, *(_election_lines(status.health) if status.health else ()))
    strangers = (node.trouble for node in status.nodes if node.other_cluster or node.is_refused)
    return "\n".join((heading, *aligned(rows), *strangers, *status.failed_addresses.values(), *notes, *hint, ""))


def health_lines(health: ClusterHealth | None) -> tuple[str, ...]:
    """Return the lines below a table of members: failure tolerance, problems, archive age and leader priorities."""
    if health is None:
        return ()
    archive = _archive_lines(health)
    ranked = sorted((each for each in health.members if each.leader_priority), key=lambda each: -each.leader_priority)
    named = ", ".join(f"node {each.node} (priority {each.leader_priority})" for each in ranked)
    preferred = (f"Preferred as leader: {named}.",) if ranked else ()
    return health.summary, *(as_line(each.text) for each in health.problems), *archive, *preferred


def _election_lines(health: ClusterHealth) -> tuple[str, ...]:
    """Return the latest elections and transfers, without the first election of a new cluster."""
    events = [each for each in health.elections if (each.term, each.cause) != (1, Cause.START)][-_ELECTIONS_SHOWN:]
    lines = [f"  {rough_duration(each.age_ms / 1000)} ago: {each.text}" for each in events]
    return ("Latest elections and transfers:", *lines) if lines else ()


def _archive_lines(health: ClusterHealth) -> tuple[str, ...]:
    coverage, age_s = health.archive, health.archive_age_s
    if coverage is not None and coverage.since_ms is None:
        return ("The archive cannot restore the current state until a new base backup is complete.",)
    is_late = any(each.kind == Shortage.ARCHIVE_BEHIND for each in health.problems)
    sentences = [] if age_s is None or is_late else [f"The archive is {age_s} s behind."]
    if coverage is not None and coverage.since_ms is not None:
        since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(-(-coverage.since_ms // 1000)))  # rounded up
        sentences.append(f"{'It' if sentences else 'The archive'} is restorable since {since}.")
        if coverage.checked_ms is not None:
            checked = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(coverage.checked_ms // 1000))
            sentences.append(f"Its files were last seen at {checked}.")
    return (" ".join(sentences),) if sentences else ()


def state_text(health: ClusterHealth | None, node: str) -> str:
    """Return a member's state for a table; empty if it is unknown."""
    member = None if health is None else health.member(node)
    return "" if member is None else member.state.replace("_", " ")


def _row(status: ClusterStatus, node: NodeStatus, last: int) -> tuple[str, ...]:
    if node.trouble:
        return (
            node.node,
            node.address,
            "waiting" if node.is_unconfirmed else "refused" if node.is_refused else "unreachable",
            *[""] * (len(_TITLES) - 3),
        )
    member = None if status.health is None else status.health.member(node.node)
    role = "follower" if member is None or member.role == "leader" else member.role
    behind = lag_text(lag_of(node.applied_index, last))
    return (
        node.node,
        node.address,
        "leader" if node.node == status.leader else role,
        str(node.term),
        str(node.applied_index),
        behind,
        node.version,
        str(node.knows or ""),
        state_text(status.health, node.node),
    )
