"""Faults that hit one chosen node of a cluster in network namespaces, each for the duration of a block."""

import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from tests.campaigns.support.failover_clients import running
from tests.harness.namespaces import Machines
from tests.harness.nodes import ROOT, Node, Nodes, until

FAULTS: Final = ("kill", "stop", "freeze", "cut-off", "remove")
"""SIGKILL, SIGTERM, SIGSTOP, a partition from the other nodes, and the replacement by a new member."""
RESTART_ALL: Final = "restart-all"
"""SIGKILL for all nodes, which start again at once."""


def make_leader(nodes: Nodes, node: Node) -> None:
    """Transfer the leadership to a node."""
    request = ("RAFT", "TRANSFER", _id_of(node), str(time.monotonic_ns()))

    def is_done() -> bool:
        with nodes.leader().endpoint.connect() as client:
            return '"done"' in client.execute_command(*request)

    until(is_done, f"{node.name} has not become the leader")


class NodeFaults:
    """The faults of one cluster."""

    def __init__(self, nodes: Nodes, links: Machines) -> None:
        self._nodes: Final = nodes
        self._links: Final = links

    def other_than(self, node: Node) -> Node:
        """Return another node."""
        return next(each for each in self._nodes.all if each is not node)

    def make_leader(self, node: Node) -> None:
        """Transfer the leadership to a node."""
        make_leader(self._nodes, node)

    @contextmanager
    def applied(self, fault: str, victim: Node) -> Iterator[None]:
        """Apply a fault for the duration of the block. A node that is started again does not serve at once."""
        if fault == "freeze":
            victim.signal(signal.SIGSTOP)
            yield
            victim.signal(signal.SIGCONT)
        elif fault == "cut-off":
            for link in (link for link in self._links.all if self._nodes.all.index(victim) in link):
                self._links.set_state(link, "stalled")
            yield
            self._links.open()
        elif fault == RESTART_ALL:
            for node in self._nodes.all:
                node.signal(signal.SIGKILL)
            for node in self._nodes.all:
                node.wait()
                self._start(node)
            yield
        else:
            if fault == "remove":
                self._remove(victim)
            else:
                victim.signal(signal.SIGKILL if fault == "kill" else signal.SIGTERM)
            victim.wait()
            yield
            if fault == "remove":
                shutil.rmtree(victim.directory)
            self._start(victim)

    def _start(self, node: Node) -> None:
        node.run("--address", node.name, *node.endpoint.options, "--join", self.other_than(node).name)

    def _remove(self, victim: Node) -> None:
        other = self.other_than(victim)
        files = ("--tls", str(Path(other.endpoint.access["ssl_ca_certs"]).parent))
        command = (*other.program, "remove", other.name, _id_of(victim), *files)
        with running(command, victim.directory.with_name("remove.log"), ROOT) as process:
            process.wait()


def _id_of(node: Node) -> str:
    with node.endpoint.connect() as client:
        found = client.info("raft")["node"]
    return f"{found:04d}" if isinstance(found, int) else str(found)  # redis-py parses 0001 as a number
