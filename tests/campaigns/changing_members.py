"""Membership changes under load, on five machines with TLS.

The cluster grows from one node, removes one, replaces one, moves to new addresses and is restarted. In between, a fifth
member repeatedly joins and leaves while one machine after another is isolated. The machines are network namespaces on a
bridge, set up as in `docs/cluster.md`. redis-py clients count, read and write at every node.

No acknowledged write may be lost or executed twice, the history must be linearizable, and no client of a running node
that reaches a majority may wait longer than 1.5 s.
"""

import shutil
import threading
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from itertools import cycle
from pathlib import Path
from random import Random
from typing import Final

from tests.campaigns.support.fault_test import GAP_S
from tests.harness.background import Background
from tests.harness.checked_clients import CheckedClients
from tests.harness.faults import Faults
from tests.harness.namespaces import Machines, machines
from tests.harness.nodes import Node, Nodes, until
from tests.harness.reply_gaps import ReplyGaps
from tests.harness.runner import Parser

IN_NAMESPACES: Final = True
NAMES: Final = ("db1", "db2", "db3", "db4", "db5")
MOVED: Final = 7002
GUESTS: Final = 7100
"""The first port of the temporary members; each gets its own address."""

REPLIES: Final = 200
"""The number of successful requests to wait for between two steps."""

ISOLATED_S: Final = (0.5, 2.5)
"""Minimum and maximum duration of an isolation, in seconds."""

QUIET_S: Final = (0.0, 1.5)
"""Minimum and maximum pause between two isolations, in seconds."""


class Scenario:
    """The sequence of membership changes, with clients running throughout."""

    def __init__(self, options: Namespace, nodes: Nodes, links: Machines) -> None:
        self._options: Final = options
        self._nodes: Final = nodes
        self._links: Final = links
        self._gaps: Final = ReplyGaps()
        self._faults: Final = Faults(nodes, links, self._gaps)
        self._first: Final = nodes.all[0]
        self._clients: Final[dict[Node, CheckedClients]] = {}

    def run(self) -> Iterator[str]:
        """Run all steps, print the results, and yield the violations."""
        with ExitStack() as stack:
            self._add_clients(stack, self._first)
            self._step("four nodes join", self._join)
            *remaining, removed = self._nodes.all
            for node in self._nodes.all[1:]:
                self._add_clients(stack, node)
            self._gaps.suspend([removed])
            self._step("a node is removed", lambda: self._nodes.remove(removed))
            self._step("a node is replaced, with an empty disk", lambda: self._replace(remaining[-1]))
            self._step("members join and leave during partitions", lambda: self._join_and_leave(remaining))
            self._step("all nodes move to new addresses", lambda: self._restart_each(remaining, MOVED))
            self._step("rolling restart", lambda: self._restart_each(remaining))
        print(f"{sum(clients.outcomes['done'] for clients in self._clients.values()):,} requests succeeded.")
        for step, waited_s in self._gaps.longest_s.items():
            if waited_s > GAP_S:
                yield f"Clients of a running node waited {waited_s:.2f} s, during: {step}"
        for node in remaining:
            yield from self._clients[node].violations()

    def _add_clients(self, stack: ExitStack, node: Node) -> None:
        clients = CheckedClients([node], each=self._options.clients, seed=node.endpoint.host, gaps=self._gaps)
        stack.enter_context(clients)
        self._clients[node] = clients

    def _step(self, name: str, do: Callable[[], object]) -> None:
        self._gaps.during, began = name, time.monotonic()
        do()
        took_s = time.monotonic() - began
        self._clients[self._first].wait_for_replies(REPLIES)
        print(f"{name}: {took_s:.1f} s; longest gap at a running node: {self._gaps.longest_s[name]:.2f} s", flush=True)

    def _join(self) -> None:
        joined = [self._nodes.add("--join", self._first.name, endpoint=each) for each in self._links.endpoints[1:]]
        for node in joined:
            node.start()
        voters = ["voter"] * len(NAMES)
        until(lambda: list(self._nodes.standing(self._first).values()) == voters, "the new nodes are not voters")
        for node in joined:
            node.wait_until_serving()

    @contextmanager
    def _restarted(self, fault: str, node: Node) -> Iterator[None]:
        """End a node for the block. Its clients' waits count again once it serves, since it may have to join first."""
        self._gaps.suspend([node])
        with Faults(self._nodes).applied(fault, node):
            yield
        self._gaps.resume([node])

    def _replace(self, node: Node) -> None:
        old_id, options = node.id(), node.options
        with self._restarted("kill", node):
            shutil.rmtree(node.directory)
            node.options = (*options, "--replace", old_id)
        node.options = options
        until(lambda: old_id not in self._nodes.members(self._first), "the replaced node is still a member")

    def _join_and_leave(self, others: list[Node]) -> None:
        """Add and remove members while machines are isolated. Three of the four or five members stay connected."""
        random, isolations = Random(self._options.seed), list[Node]()

        def isolate(is_over: threading.Event) -> None:
            while not is_over.wait(random.uniform(*QUIET_S)):
                isolations.append(random.choice(others))
                with self._faults.applied("cut-off", isolations[-1]):
                    time.sleep(random.uniform(*ISOLATED_S))

        with Background([isolate]):
            for turn, known in zip(range(self._options.turns), cycle(others)):
                guest = self._nodes.join(by=known, endpoint=replace(self._links.endpoints[-1], port=GUESTS + turn))
                self._nodes.remove(guest, by=known)
        print(f"{self._options.turns} members joined and left during {len(isolations)} isolations.")

    def _restart_each(self, nodes: list[Node], port: int | None = None) -> None:
        for node in nodes:
            with self._restarted("stop", node):
                if port is not None:
                    node.move(port)


def add_options(parser: Parser) -> None:
    parser.number("--clients", 2, "clients per node")
    parser.number("--turns", 5, "times that a member joins and leaves")
    parser.number("--seed", 1, "random seed for the isolations", least=0)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with machines(directory, NAMES) as links, Nodes(directory, links.endpoints[:1]) as nodes:
        nodes.elections.end()
        yield from Scenario(options, nodes, links).run()
