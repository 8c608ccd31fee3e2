"""Since when one node leads, and nothing keeps the others from it: then no client may hear that its request is lost.

Where members come and go, the others are those that vote, and a client is judged by that of them which it has asked.
"""

from __future__ import annotations

import math
from typing import Final

from kvstore.store.actor import Store
from messages.ids import NodeId
from simulator.network.cluster import State
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

_POLL_INTERVAL_S: Final = 0.1
_OF_CLIENTS: Final = frozenset({"forward", "answers"})
"""What nodes say to one another for clients is said again until it arrives."""
_LOST_MAX: Final = 0.05
"""If no more than this share is lost, something arrives in time: a node asks again only a few times in 4 s."""
_LATE_MS_MAX: Final = 300
_HASTE_MAX: Final = 0.01


def _serves(node: Node, leader: str, term: int) -> bool:
    """Whether a node passes on to this leader what its clients ask."""
    store = node.state_machine
    return isinstance(store, Store) and store.leads == (term, leader) and store.records.last_term == term


class StableLeader:
    """Looks at a world from time to time."""

    def __init__(self, world: World) -> None:
        self._world: Final = world
        self._leader: tuple[str, int] | None = None
        self._since = math.inf
        self._voting_since: dict[NodeId, float] = {}
        world.at(_POLL_INTERVAL_S, self._poll, None)

    def was_there(self, at: float, asked: NodeId | None) -> bool:
        """Whether it has been so since then, and for a moment before, and still is, for who has `asked` that node."""
        since = max(self._since, self._voting_since.get(asked, math.inf) if asked in self._voters() else math.inf)
        return since + _POLL_INTERVAL_S < at and self._faults_are_tolerable() and self._leading() == self._leader

    def _poll(self, _: None) -> None:
        world = self._world
        world.at(world.now + _POLL_INTERVAL_S, self._poll, None)
        leader = self._leading() if self._faults_are_tolerable() else None
        if leader is None:
            self._since = math.inf
        elif leader != self._leader:
            self._since = world.now
        self._leader = leader
        self._voting_since = {name: self._voting_since.get(name, world.now) for name in self._voters()}

    def _voters(self) -> tuple[NodeId, ...]:
        """All nodes, but where members come and go."""
        nodes, configuration = self._world.machines.nodes, self._world.monitor.configuration
        if configuration is None:
            return tuple(nodes)
        return tuple(each.node for each in configuration.members if each.standing == "voter" and each.node in nodes)

    def _leading(self) -> tuple[str, int] | None:
        """The only leader, and its term, when all nodes have heard of it, and applied an entry of that term."""
        shown = self._world.monitor.replicas.items()
        leaders = [(name, replica.leadership.term) for name, replica in shown if replica.is_leading]
        nodes = self._world.machines.nodes
        if len(leaders) != 1 or not all(_serves(nodes[name], *leaders[0]) for name in self._voters()):
            return None
        return leaders[0]

    def _faults_are_tolerable(self) -> bool:
        world, network = self._world, self._world.run.network
        faults = network.faults
        is_told = not faults.drops or (faults.drops_only in _OF_CLIENTS and faults.drops <= _LOST_MAX)
        is_prompt = faults.delay is None or (faults.delay.only in _OF_CLIENTS and faults.delay.max_ms <= _LATE_MS_MAX)
        is_whole = faults.reorder is None and faults.corrupt is None
        return (
            is_told
            and is_prompt
            and is_whole
            and not network.partition.active
            and world.run.config.virtual.haste <= _HASTE_MAX
            and world.now >= world.disturbances.until
            and not world.machines.have_bad_disks
            and all(replica.state is State.UP for replica in world.run.cluster.replicas.values())
        )
