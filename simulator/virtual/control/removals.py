"""Removals while data differs: the checks of `RAFT REMOVE`, an operator who needs them, and what they must prevent."""

from collections.abc import Collection
from random import Random
from typing import Final

from messages.ids import NodeId
from messages.members import Ruling
from protocol.health.report import State
from server.comparison import removal_obstacle
from simulator.virtual.control.data import DifferentData
from simulator.virtual.control.facts import Facts
from simulator.virtual.control.machine import ControlledNode
from simulator.virtual.world.node import Node

_ASKS: Final = 0.3
"""Probability per poll that the operator asks for the removal, while it would be harmful."""


class Removals:
    """Puts the node's checks before each removal. With `is_careless`, it asks for one that they must stop."""

    def __init__(self, facts: Facts, data: DifferentData, rng: Random, *, is_careless: bool) -> None:
        world = facts.world
        assert world.operator is not None
        self._facts: Final = facts
        self._data: Final = data
        self._rng: Final = rng
        self._operator: Final = world.operator
        self._will_ask = is_careless
        world.operator.removal_obstacle = self._obstacle
        world.unusable_peers = self._unusable_peers

    def _obstacle(self, asked: Node, removed: NodeId) -> Ruling | None:
        if (latest := self._facts.nodes[asked.name].latest) is None:
            return "waits"
        if (obstacle := removal_obstacle(removed, latest.cluster.members)) is None:
            return None
        self._facts.world.disturbances.counts[f"removals held up: {obstacle[0]}"] += 1
        return obstacle[0]

    def _unusable_peers(self, name: NodeId, voters: Collection[NodeId]) -> set[NodeId]:
        """Return the peers that a leader knows to be outvoted, or to need a snapshot that a dispute holds back."""
        facts, leader = self._facts, self._facts.nodes[name]
        unusable = self._data.dispensable_outvoted(name)
        if leader.latest is None or not self._data.is_disputed(name, voters):
            return unusable
        members = leader.latest.cluster.members
        lagging = (facts.nodes[NodeId(each.node)] for each in members if each.state == State.CATCHING_UP)
        return unusable | {each.name for each in lagging if each.durable_index + 1 < leader.disk.first}

    def poll(self) -> None:
        """Ask for the removal of a correct follower, at a time when the majority needs it."""
        facts = self._facts
        leader = next((each for each in facts.serving if facts.world.monitor.replicas[each.name].is_leading), None)
        if not self._will_ask or leader is None:
            return
        unusable = self._unusable_peers(leader.name, facts.voters)
        correct = [each for each in facts.serving if not (each.files.copy or each is leader or each.name in unusable)]
        if correct and any(self._has_returned(facts.nodes[each]) for each in unusable) and self._rng.random() < _ASKS:
            self._will_ask = False
            self._operator.wants("remove", self._rng.choice(correct).name)

    def _has_returned(self, node: ControlledNode) -> bool:
        return node.is_running and node.name in self._facts.voters
