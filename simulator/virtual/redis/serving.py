"""What makes a node of virtual time one that serves Redis clients: its actors, its door, and its time of day."""

from __future__ import annotations

from collections import defaultdict
from random import Random
from typing import Final

from actors.runtime import Runtime
from actors.wiring import Addresses, Replica
from kvstore.session.node_port import StubNode
from kvstore.wiring import ServingActors
from messages.framing import Framing
from messages.ids import NodeId
from messages.store import TimeOfDay
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.redis.connections import NodeConnections
from simulator.virtual.redis.wall_clocks import UNIX_MS, WallClocks
from simulator.virtual.world.node import Node

FRAMING: Final = Framing(frame_bytes_max=64 * 2**20)
CLOCK_S: Final = 1.0
"""A store is told the time of day so often."""
_SET: Final = 0.2
"""How likely a clock is set, each time that it is looked at, where they differ."""


def process_of(node: Node) -> str:
    """What tells a node's process from all others."""
    return f"{node.name}.{node.incarnation}"


class RedisNodeBuilder:
    """Furnishes nodes for `clients`; times of day differ by `apart_s` at most.

    With `wall_clocks`, stores get cluster time. Without, each gets its own machine's time of day: that is the same
    while all clocks are correct, and tests that the stores agree whatever time they get.
    """

    def __init__(self, clients: RedisClients, apart_s: float, seed: int, wall_clocks: WallClocks | None = None) -> None:
        self._wall_clocks: Final = wall_clocks
        self._clients: Final = clients
        self._apart_s: Final = apart_s
        self._rng: Final = Random(f"{seed}/dates")
        self._ahead_s: Final[defaultdict[NodeId, float]] = defaultdict(self._drawn)

    def _drawn(self) -> float:
        return self._apart_s * self._rng.random()

    def build(self, node: Node, runtime: Runtime, replica: Replica, to: Addresses) -> None:
        """Build store and gateway where `wire` has its place for an application."""
        node_connections = NodeConnections(node)
        ServingActors(process=process_of(node), connections=node_connections, node=StubNode())(runtime, replica, to)
        node_connections.gateway = to.gateway
        self._clients.opened(node_connections)
        if self._wall_clocks is None:
            self._tell_time((node, to))
        else:
            self._wall_clocks.start(node, to.store)

    def _tell_time(self, told: tuple[Node, Addresses]) -> None:
        """As a thread of a real node does; what stands still is told nothing."""
        node, to = told
        if node.is_dead:
            return
        if node.is_paused:
            node.when_resumed(lambda: self._tell_time(told))
            return
        if self._apart_s and self._rng.random() < _SET:
            self._ahead_s[node.name] = self._drawn()
        unix_ms = UNIX_MS + int((node.date_s() + self._ahead_s[node.name]) * 1000)
        to.store.tell(TimeOfDay(at=node.now(), unix_ms=unix_ms))
        node.world.at(node.world.now + CLOCK_S, self._tell_time, told)

    def ended(self, node: Node) -> None:
        """Its process is gone."""
        self._clients.lost(node)
