"""Simulated watchdog threads, which detect slow or stuck actors and tell peers that a node is busy rather than down."""

from collections.abc import Collection, Mapping
from random import Random
from typing import Final, NamedTuple

from actors.wiring import Addresses
from kvstore.activity import Activity
from messages.ids import NodeId
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.world.threaded_node import LIMITS, ThreadedNode

_REPORT_EVERY_S: Final = 0.1


class _Process(NamedTuple):
    node: ThreadedNode
    activity: Activity


class _Report(NamedTuple):
    node: NodeId
    hears: Mapping[NodeId, Collection[NodeId]]
    is_working: bool
    may_pause: bool


class Watchdogs:
    """Runs a watchdog for each process, with the `Activity` that tracks which nodes are busy, as a real node does.

    A busy node's reports to its peers have the network's latency and do not cross partitions. They are sent even while
    its main loop is blocked, but are read only when the receiver's loop is free.
    """

    def __init__(self, seed: int) -> None:
        self._rng: Final = Random(f"{seed}/watchdogs")
        self._processes: Final[dict[NodeId, _Process]] = {}

    def start(self, node: ThreadedNode, to: Addresses) -> None:
        """Start the watchdog ticks and the activity reports of a process that has just started."""
        activity = Activity(
            node.name,
            lambda: {name: not peer.node.is_dead for name, peer in self._processes.items()},
            lambda: node.leader,
            to.gateway.tell,
            lambda message: node.consensus.tell(message),  # noqa: PLW0108  # not spawned yet
        )
        process = self._processes[node.name] = _Process(node, activity)
        node.world.at(node.world.now + LIMITS.tick_s, self._tick, process)
        self._report(process)

    def _tick(self, process: _Process) -> None:
        node, activity = process
        if node.is_dead:
            return
        if not node.is_paused:
            activity.tick(node.watch(), node.now())
        node.world.at(node.world.now + LIMITS.tick_s, self._tick, process)

    def _report(self, process: _Process) -> None:
        (node, activity), world = process, process.node.world
        if node.is_dead:
            return
        world.at(world.now + _REPORT_EVERY_S, self._report, process)
        if node.is_paused or not (activity.is_working or activity.may_pause):
            return
        cuts = world.run.network.partition.cuts
        heard = [name for name in self._processes if not cuts(RunId(name), RunId(node.name))]
        report = _Report(node.name, {node.name: heard}, activity.is_working, activity.may_pause)
        for name, peer in self._processes.items():
            if name != node.name and not cuts(RunId(node.name), RunId(name)):
                latency_s = self._rng.uniform(*world.run.config.virtual.latency_ms) / 1000
                world.at(world.now + latency_s, self._receive, (peer, report))

    def _receive(self, delivery: tuple[_Process, _Report]) -> None:
        (node, activity), report = delivery
        if node.is_paused:
            node.when_resumed(lambda: self._receive(delivery))
        elif node.loop_free_at > node.world.now:
            node.world.at(node.loop_free_at, self._receive, delivery)
        elif not node.is_dead:
            activity.reported(report, node.now())
