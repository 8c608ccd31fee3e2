"""The `scrub` subcommand: makes all nodes verify their files and compare their data, and prints the results."""

import argparse
import sys
import time
from collections.abc import Sequence
from typing import Final

import msgspec

from protocol.health.cluster import ClusterHealth, MemberHealth
from protocol.health.digests import Verdict
from protocol.health.integrity import integrity_problems, outvoted_nodes, verdicts
from protocol.health.report import REPORT_INTERVAL_S, State
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.membership import Routes, raft_command
from typed_raft.admin.node_client import Access
from typed_raft.cli.configuration import parse_client_arguments
from typed_raft.cli.connecting import add_access, add_addresses, node_from
from typed_raft.cli.progress import ProgressBar
from util.arguments import ArgumentParser
from util.exit_codes import exit_code_of
from util.tables import aligned

GRACE_S: Final = 5.0
"""Seconds for which a comparison is awaited although it cannot proceed, as during an election."""

_DATA: Final = {
    Verdict.AGREES: "same as the majority",
    Verdict.OUTVOTED: "differs from the majority",
    Verdict.DISPUTED: "differs, no majority",
    Verdict.UNKNOWN: "not compared",
}
_INTACT: Final = "intact"
_ONLY_COPY: Final = "the only copy"


def main(arguments: list[str]) -> int:
    """Run `scrub`, and return the exit code."""
    parser = ArgumentParser(
        prog="typed-raft scrub",
        description="Run the daily integrity checks now, and wait for the results. The nodes verify their files, one "
        "node after another, and compare their data with each other. The checks run as fast as the clients' load "
        "allows, and their progress is shown on standard error. Damaged files are repaired. A node stops if its data "
        "differs from data on which a majority of the nodes agrees.",
        epilog="Exit code: 0 if all checks passed, 1 if a problem was found or a node was not checked, 2 if the "
        "cluster cannot be queried.",
    )
    add_addresses(parser)
    add_access(parser)
    parsed = parse_client_arguments(parser, arguments)
    return exit_code_of(lambda: _run(parsed), ClusterError)


def _run(parsed: argparse.Namespace) -> int:
    address, access, others = node_from(parsed)
    found = raft_command(address, access, "SCRUB")
    first = msgspec.convert(found["health"], ClusterHealth)
    routes = Routes(found, (address, *others), access)
    sys.stderr.writelines(f"{each}\n" for each in routes.failures.values())
    with ProgressBar() as progress:
        members = _results(first, address, routes, access, progress)
    judged = verdicts(members) | dict.fromkeys(outvoted_nodes(members), Verdict.OUTVOTED)
    rows = [(each.node, each.address, _files(each), _data(each, judged[each.node], len(members))) for each in members]
    problems = [each.text for each in integrity_problems(members)]
    sys.stdout.write("\n".join((*aligned([("node", "address", "files", "data"), *rows]), *problems, "")))
    return 0 if all(row[2] == _INTACT and row[3] in {_DATA[Verdict.AGREES], _ONLY_COPY} for row in rows) else 1


def _results(
    first: ClusterHealth, address: HostPort, routes: Routes, access: Access, progress: ProgressBar
) -> list[MemberHealth]:
    """Start the checks on one node after another, and return each one's own report once none makes progress."""
    members = {each.node: each for each in first.members}
    others = {each.node: routes.to(each.address) for each in first.members if each.node != first.node}
    addresses = {first.node: address} | others
    started, end = {first.node}, time.monotonic() + GRACE_S
    while True:
        is_running = is_reading = False
        for node, place in tuple(addresses.items()):
            if is_reading and node not in started:
                break
            try:
                found = raft_command(place, access, "MEMBERS" if node in started else "SCRUB")
                health = msgspec.convert(found["health"], ClusterHealth)
                members[node] = _own_part(health, first.cluster, node)
            except ClusterError as error:
                sys.stderr.write(f"Node {node} is not checked: {error}\n")
                members[node] = msgspec.structs.replace(members[node], integrity=None)
                del addresses[node]
            else:
                started.add(node)
                is_reading |= _is_reading_files(members[node])
                is_running |= is_reading or _is_comparing(members[node], health)
        reports = [each.integrity for each in members.values() if each.integrity and len(members) > 1]
        is_complete = all(not each.wants_digest and each.digest_index == reports[0].digest_index for each in reports)
        if is_running:
            end = time.monotonic() + GRACE_S
        elif is_complete or time.monotonic() > end:
            return list(members.values())
        progress.show_percent(*_current_step([members[node] for node in addresses if node in started], len(addresses)))
        time.sleep(2 * REPORT_INTERVAL_S)


def _current_step(started: Sequence[MemberHealth], nodes: int) -> tuple[str, int | None]:
    """Return the step that the command waits for, and its percentage if that is known."""
    for number, member in enumerate(started, 1):
        if member.integrity and _is_reading_files(member):
            verb = "Repairing" if member.integrity.damage else "Verifying"
            return f"{verb} the files of node {member.node} ({number} of {nodes})", member.integrity.scrub_percent
    percents = (each.integrity.digest_percent for each in started if each.integrity)
    return "Comparing the data", max((each for each in percents if each is not None), default=None)


def _own_part(health: ClusterHealth, cluster: str, node: str) -> MemberHealth:
    if (health.cluster, health.node) != (cluster, node) or (own := health.member(node)) is None:
        raise ClusterError("It was removed, or another node has its address.")
    return own


def _is_reading_files(member: MemberHealth) -> bool:
    if (own := member.integrity) is None or member.state == State.DISK_STALLED:
        return False
    return (own.is_scrubbing or bool(own.damage)) and not own.failure


def _is_comparing(member: MemberHealth, health: ClusterHealth) -> bool:
    own, leader = member.integrity, health.member(health.leader)
    can_compare = health.available and len(health.members) > 1 and leader is not None and leader.integrity is not None
    return own is not None and own.wants_digest and can_compare and member.state == State.HEALTHY


def _files(member: MemberHealth) -> str:
    if (own := member.integrity) is not None and (own.damage or own.tls_fault):
        return "damaged"
    if own is None or own.is_scrubbing:
        return "not checked"
    return "repaired" if own.repaired else _INTACT


def _data(member: MemberHealth, verdict: Verdict, members: int) -> str:
    own = member.integrity
    if verdict is Verdict.OUTVOTED:
        return _DATA[verdict]
    if members == 1:
        return _ONLY_COPY
    return _DATA[Verdict.UNKNOWN if own is None or own.wants_digest else verdict]
