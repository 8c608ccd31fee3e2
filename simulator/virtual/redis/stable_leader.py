"""Tracking of periods with a stable, reachable leader, during which no request may get UNKNOWN or UNAVAILABLE.

With membership changes, only voters are considered, and a request counts only if it was sent to a voter.
"""

import math
from typing import Final

from kvstore.store.actor import Store
from messages.ids import NodeId
from simulator.network.cluster import State
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

_POLL_INTERVAL_S: Final = 0.1
_OF_CLIENTS: Final = frozenset({"forward", "answers"})
"""Types of the messages that forward requests and replies; they are retransmitted, so some loss is tolerable."""
_LOST_MAX: Final = 0.05
"""Maximum loss rate of forwarded requests and replies at which a leader counts as reachable.

A node retries a request only a few times within the 4 s in which it must reply to the client.
"""
_LATE_MS_MAX: Final = 300
_HASTE_MAX: Final = 0.01
_EXECUTED_WITHIN_S: Final = 0.1
_HOPS_MAX: Final = 10
"""Without any fault, a request is executed and answered within that many seconds plus this many network latencies."""


def _serves(node: Node, leader: str, term: int) -> bool:
    """Return True if the node knows this leader and has applied an entry of its term, so that it forwards requests."""
    store = node.state_machine
    return isinstance(store, Store) and store.leads == (term, leader) and store.records.last_term == term


class StableLeader:
    """Polls the cluster to track since when the same leader has been reachable from all voters."""

    def __init__(self, world: World) -> None:
        self._world: Final = world
        self._leader: tuple[str, int] | None = None
        self._since = math.inf
        self._voting_since: dict[NodeId, float] = {}
        self._calm: Final[dict[float, float]] = {}
        """The end of each period with one leader and no fault at all, by its start."""
        self._calm_since: float | None = None
        world.at(_POLL_INTERVAL_S, self._poll, None)

    def was_there(self, at: float, asked: NodeId | None) -> bool:
        """Return True if the leader has been stable, and the node `asked` a voter, from shortly before `at`
        until now.
        """
        since = max(self._since, self._voting_since.get(asked, math.inf) if asked in self._voters() else math.inf)
        return since + _POLL_INTERVAL_S < at and self._faults_are_tolerable() and self._leading() == self._leader

    def executed_by(self, at: float) -> float:
        """Return the time by which a request sent at `at` must have been executed; infinity if a fault was near."""
        config = self._world.run.config
        due = at + _EXECUTED_WITHIN_S + _HOPS_MAX * (config.virtual.latency_ms[1] + config.virtual.tick_ms) / 1000
        was_calm = any(start <= at and due <= end for start, end in self._calm.items())
        had_event = any(at - _POLL_INTERVAL_S <= config.start_wait + each.time <= due for each in config.all_events)
        return due if was_calm and not had_event else math.inf

    def _poll(self, _: None) -> None:
        world = self._world
        world.at(world.now + _POLL_INTERVAL_S, self._poll, None)
        leader = self._leading() if self._faults_are_tolerable() else None
        if leader is None:
            self._since = math.inf
        elif leader != self._leader:
            self._since = world.now
        if leader is None or leader != self._leader or not self._is_faultless():
            self._calm_since = None
        else:
            self._calm_since = self._calm_since or world.now
            self._calm[self._calm_since] = world.now
        self._leader = leader
        self._voting_since = {name: self._voting_since.get(name, world.now) for name in self._voters()}

    def _voters(self) -> tuple[NodeId, ...]:
        """Return the voters of the committed configuration, or all nodes if membership is fixed."""
        nodes, configuration = self._world.machines.nodes, self._world.monitor.configuration
        if configuration is None:
            return tuple(nodes)
        return tuple(each.node for each in configuration.members if each.standing == "voter" and each.node in nodes)

    def _leading(self) -> tuple[str, int] | None:
        """Return the only leader and its term, if all voters know it and have applied an entry of that term."""
        shown = self._world.monitor.replicas.items()
        leaders = [(name, replica.leadership.term) for name, replica in shown if replica.is_leading]
        nodes = self._world.machines.nodes
        if len(leaders) != 1 or not all(_serves(nodes[name], *leaders[0]) for name in self._voters()):
            return None
        return leaders[0]

    def _is_faultless(self) -> bool:
        """Return True if not even a tolerable fault, a busy node or a change of members can delay a request."""
        config, faults = self._world.run.config, self._world.run.network.faults
        is_slow = config.virtual.haste or config.founders or (config.redis is not None and config.redis.work_ms)
        return not (is_slow or faults.drops or faults.delay)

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
