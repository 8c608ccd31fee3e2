"""Wrong wall clocks for a minority of nodes, and the clock reports by which all nodes agree on a time for key
expiry.
"""

from random import Random
from typing import Final, NamedTuple

from kvstore.cluster_clock import ClusterClock
from messages.address import Address
from messages.ids import NodeId
from messages.kvstore.store import TimeOfDay
from simulator.scenarios.ids import NodeId as RunId
from simulator.scenarios.ids import replica_ids
from simulator.virtual.world.node import Node

UNIX_MS: Final = 1_767_225_600_000
"""The true Unix time at the start of a run, in milliseconds."""

_REPORT_EVERY_S: Final = 0.1
_SET: Final = 0.05
"""Probability that a faulty wall clock jumps to a new offset, each time its node reports its time to the peers."""


class _Process(NamedTuple):
    node: Node
    clock: ClusterClock
    store: Address[TimeOfDay]


class WallClocks:
    """Simulates each node's wall clock, and runs its `ClusterClock`, which derives the agreed time from peers' reports.

    As many nodes as still form a minority have faulty clocks. These jump between being correct and being ahead or
    behind by 50 to 100% of `wrong_s` seconds. Reports have the network's latency, and do not cross partitions.
    """

    def __init__(self, replicas: int, wrong_s: float, seed: int) -> None:
        self._voters: Final = [NodeId(name) for name in replica_ids(replicas)]
        self._wrong_s: Final = wrong_s
        self._rng: Final = Random(f"{seed}/wall clocks")
        self._errors_s: Final = {name: self._error_s() for name in self._rng.sample(self._voters, (replicas - 1) // 2)}
        self._processes: Final[dict[NodeId, _Process]] = {}
        self.was_uncertain = False
        """True if a store was without an agreed time while clients ran: keys may expire late then, but not early."""

    def _error_s(self) -> float:
        return self._rng.choice((-1, 0, 1)) * self._wrong_s * self._rng.uniform(0.5, 1)

    def start(self, node: Node, store: Address[TimeOfDay]) -> None:
        """Create the cluster clock of a process that has just started, and begin its periodic reports to the peers."""
        process = self._processes[node.name] = _Process(node, ClusterClock(node.name, self._voters), store)
        self._report(process)

    def _report(self, process: _Process) -> None:
        node, world = process.node, process.node.world
        if node.is_dead:
            return
        if node.is_paused:
            node.when_resumed(lambda: self._report(process))
            return
        if node.name in self._errors_s and self._rng.random() < _SET:
            self._errors_s[node.name] = self._error_s()
        report = node.name, self._update(process), process.clock.cluster_ms(node.now())
        for name, peer in self._processes.items():
            if name != node.name and not world.run.network.partition.cuts(RunId(node.name), RunId(name)):
                latency_s = self._rng.uniform(*world.run.config.virtual.latency_ms) / 1000
                world.at(world.now + latency_s, self._receive, (peer, *report))
        world.at(world.now + _REPORT_EVERY_S, self._report, process)

    def _receive(self, report: tuple[_Process, NodeId, int, int]) -> None:
        process, sender, wall_ms, cluster_ms = report
        if process.node.is_paused:
            process.node.when_resumed(lambda: self._receive(report))
        elif not process.node.is_dead:
            process.clock.receive(sender, wall_ms=wall_ms, cluster_ms=cluster_ms, at=process.node.now())
            self._update(process)

    def _update(self, process: _Process) -> int:
        """Update the node's cluster clock and its store, and return its wall-clock reading in milliseconds."""
        node = process.node
        wall_ms = UNIX_MS + int((node.date_s() + self._errors_s.get(node.name, 0.0)) * 1000)
        if (time := process.clock.update(wall_ms=wall_ms, at=node.now())) is not None:
            process.store.tell(time)
            if time.uncertainty_ms and time.has_majority and node.world.now >= node.world.run.config.start_wait:
                self.was_uncertain = True
        return wall_ms
