"""Membership changes under load, on five machines with TLS.

The cluster grows from one node, removes one, replaces one, moves to new addresses and is restarted. In between, a fifth
member repeatedly joins and leaves while one machine after another is isolated. The machines are network namespaces on a
bridge, set up as in `docs/cluster.md`. redis-py clients count, read and write at every node.

No acknowledged write may be lost or executed twice, the history must be linearizable, and no client of a running node
that reaches a majority may wait longer than 1.5 s. The exit code is 0 if all of that holds, otherwise 1. Requires
`unshare`, `ip` and `openssl`; leaves nothing behind.
"""

import argparse
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Final

from server.net.address import HostPort
from tests.campaigns.support.fault_test import GAP_S
from tests.campaigns.support.isolation import RandomIsolation
from tests.harness.checked_clients import CheckedClients
from tests.harness.command_line import benchmark_parser
from tests.harness.growing_cluster import GrowingCluster
from tests.harness.namespaces import Machines, machines, run_in_namespaces
from tests.harness.nodes import Node, until
from typed_raft.admin.membership import request_change
from typed_raft.admin.node_client import Access

NAMES: Final = ("db1", "db2", "db3", "db4", "db5")
MOVED: Final = 7002
GUESTS: Final = 7100
"""The first port of the temporary members; each gets its own address."""

TURNS: Final = 5
REPLIES: Final = 200
"""The number of successful requests to wait for between two steps."""


def main(arguments: list[str]) -> int:
    """Re-execute this module inside new namespaces, run the scenario there, and return the exit code."""
    parser = benchmark_parser("changing-members", __doc__)
    parser.add_argument("--clients", type=int, default=2, metavar="N", help="clients per node (default: 2)")
    parser.add_argument(
        "--turns", type=int, default=TURNS, metavar="N", help=f"times that a member joins and leaves (default: {TURNS})"
    )
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="random seed for the isolations (default: 1)")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args(arguments)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if options.inside is not None:
        return 0 if _Scenario(options).run() else 1
    try:
        with tempfile.TemporaryDirectory() as directory:
            return run_in_namespaces("tests.campaigns.changing_members", (*arguments, "--inside", directory))
    except KeyboardInterrupt:
        return 130


class _Scenario:
    """The sequence of membership changes, with clients running throughout."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._directory: Final[Path] = options.inside
        self._each: Final[int] = options.clients
        self._turns: Final[int] = options.turns
        self._random: Final = Random(options.seed)
        self._groups: Final[list[tuple[Node, CheckedClients]]] = []
        self._access: Access
        self._links: Machines
        self._nodes: GrowingCluster

    def run(self) -> bool:
        """Run the scenario, print the results, and return true if there was no violation."""
        with machines(self._directory, NAMES) as self._links:
            authority, endpoints = self._directory / "certificates" / "authority.pem", self._links.endpoints
            self._access = Access(password=self._links.password, authority=authority)
            guests = [replace(endpoints[4], port=GUESTS + turn) for turn in range(self._turns)]
            with GrowingCluster(self._directory, (*endpoints, *guests), self._access) as self._nodes:
                with ExitStack() as asking:
                    self._run_steps(asking)
                wrong = tuple(self._violations())
        answered = sum(clients.outcomes["done"] for _, clients in self._groups)
        print(f"{answered:,} requests succeeded.")
        print("\n".join(wrong) or "No acknowledged write was lost or executed twice, and the history is linearizable.")
        return not wrong

    def _run_steps(self, asking: ExitStack) -> None:
        first = self._nodes.all[0]
        self._nodes.elections.end()
        self._add_clients(asking, first)
        self._step("four nodes join", self._join)
        for node in self._nodes.all[1:]:
            self._add_clients(asking, node)
        self._step("a node is removed", lambda: self._remove(self._nodes.all[4]))
        self._step("a node is replaced, with an empty disk", lambda: self._replace(self._nodes.all[3]))
        left = self._nodes.all[:4]
        self._step("members join and leave during partitions", lambda: self._join_and_leave(left))
        self._step("all nodes move to new addresses", lambda: self._restart_all(left, MOVED))
        self._step("rolling restart", lambda: self._restart_all(left))

    def _add_clients(self, asking: ExitStack, node: Node) -> None:
        """Start clients for this node, which run until the end of the scenario."""
        clients = CheckedClients([node], each=self._each, seed=node.endpoint.host)
        self._groups.append((node, clients))
        asking.enter_context(clients)

    def _step(self, name: str, do: Callable[[], object]) -> None:
        for _, clients in self._groups:
            clients.gaps.during = name
        began = time.monotonic()
        do()
        took_s = time.monotonic() - began
        self._groups[0][1].wait_for_replies(REPLIES)
        longest_s = max(clients.gaps.longest_s[name] for _, clients in self._groups)
        print(f"{name}: {took_s:.1f} s; longest reply gap at a running node: {longest_s:.2f} s")
        sys.stdout.flush()

    def _join(self) -> None:
        first = self._nodes.all[0]
        joined = [self._nodes.start("--join", first.name) for _ in NAMES[1:]]
        until(
            lambda: list(self._nodes.standing(first).values()) == ["voter"] * len(NAMES), "the new nodes are not voters"
        )
        for node in joined:
            node.wait_until_serving()

    def _away(self, node: Node, do: Callable[[], object]) -> None:
        """Call `do`, which makes `node` unavailable; meanwhile, its clients' waits do not count against the limit."""
        waits = next(clients.gaps for each, clients in self._groups if each is node)
        waits.suspend([node])
        do()
        waits.resume([node])

    def _remove(self, node: Node) -> None:
        first = self._nodes.all[0]
        next(clients.gaps for each, clients in self._groups if each is node).suspend([node])
        refusal = request_change("remove", self._nodes.name(node, first), HostPort.parse(first.name), self._access)
        if refusal is not None or node.wait() != 0:
            raise RuntimeError(refusal or f"The removed node exited with an error: {node.output}")

    def _replace(self, node: Node) -> None:
        first = self._nodes.all[0]
        name = self._nodes.name(node, first)

        def lose() -> None:
            node.kill()
            shutil.rmtree(node.directory)
            node.start("--join", first.name, "--replace", name)
            until(
                lambda: name not in {each["node"] for each in self._nodes.members(first)},
                "the replaced node is still a member",
            )
            node.wait_until_serving()

        self._away(node, lose)

    def _join_and_leave(self, others: list[Node]) -> None:
        """Add and remove members while machines are isolated. Three of the four or five members stay connected."""
        waits = {node: clients.gaps for node, clients in self._groups if node in others}
        with RandomIsolation(self._links, waits, self._random) as cutting:
            for turn in range(self._turns):
                known = others[turn % len(others)]
                guest = self._nodes.joined(by=known)
                refusal = request_change("remove", self._named(guest, known), HostPort.parse(known.name), self._access)
                if refusal is not None or guest.wait() != 0:
                    raise RuntimeError(refusal or f"The removed node exited with an error: {guest.output}")
        print(f"{self._turns} members joined and left during {cutting.count} isolations.")

    def _named(self, node: Node, known: Node) -> str:
        """Return the node's id, waiting until it appears in the member list of `known`."""
        found: list[str] = []

        def is_found() -> bool:
            found.extend(str(each["node"]) for each in self._nodes.members(known) if each["address"] == node.name)
            return bool(found)

        until(is_found, "the node is not in the member list")
        return found[0]

    def _restart_all(self, nodes: list[Node], port: int | None = None) -> None:
        for node in nodes:
            self._restart(node, port)

    def _restart(self, node: Node, port: int | None = None) -> None:
        def restart() -> None:
            node.signal(signal.SIGTERM)
            node.wait()
            if port is not None:
                node.move(port)
            node.start()
            node.wait_until_serving()

        self._away(node, restart)

    def _violations(self) -> Iterator[str]:
        for node, clients in self._groups:
            for step, waited_s in clients.gaps.longest_s.items():
                if waited_s > GAP_S:
                    yield f"Clients of {node.name} waited {waited_s:.2f} s although it was running, during: {step}"
            if node is not self._nodes.all[4]:
                yield from clients.violations()


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
