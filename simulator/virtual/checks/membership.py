"""Who belongs to the cluster, and whose votes count: all replicas, or those that the committed log names."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from messages.ids import NodeId
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.checks.reachability import has_connected_majority, restrict_to
from simulator.virtual.world.world import World


class CommittedMembership:
    """Looks it up whenever it is asked: members come and go."""

    def __init__(self, world: World) -> None:
        self._world: Final = world

    @property
    def majority(self) -> int:
        """How many voters are more than half."""
        configuration = self._world.monitor.configuration
        if configuration is None:
            return self._world.run.cluster.majority
        return sum(member.standing == "voter" for member in configuration.members) // 2 + 1

    def can_agree(self, reached: Mapping[RunId, frozenset[RunId]]) -> bool:
        """Whether a majority can talk to one another: also of those who count by an entry that is not committed yet."""
        shown, since = self._world.monitor.replicas, self._world.monitor.configured_at
        latest = (shown[NodeId(name)].memberships.latest for name in reached)
        return has_connected_majority(restrict_to(reached, self.votes), self.majority) and all(
            has_connected_majority(restrict_to(reached, roll.voters.__contains__), roll.majority)
            for roll in {each[1] for each in latest if each is not None and each[0] > since}
        )

    def belongs(self, name: str) -> bool:
        """Whether a replica is a member, whatever its standing."""
        configuration = self._world.monitor.configuration
        return configuration is None or any(member.node == name for member in configuration.members)

    def votes(self, name: str) -> bool:
        """Whether its vote counts."""
        configuration = self._world.monitor.configuration
        return configuration is None or any(
            member.node == name and member.standing == "voter" for member in configuration.members
        )

    def follows(self, leader: NodeId, name: NodeId) -> bool:
        """Whether a leader has to send anything to a replica: it counts by the latest entry, committed or not."""
        latest = self._world.monitor.replicas[leader].memberships.latest
        return latest is None or name in latest[1].names

    def unfinished(self, reached: frozenset[RunId]) -> str | None:
        """What is still to come of the changes that were asked for, in words; None when all is done.

        Who is not `reached` by the leader cannot keep up with it.
        """
        operator, configuration = self._world.operator, self._world.monitor.configuration
        if operator is None or configuration is None:
            return None
        if operator.is_waiting:
            return "a change of members is neither done nor refused"
        for member in configuration.members:
            if RunId(member.node) in reached and operator.counted_by.get(member.node) != configuration:
                return f"{member.node} counts by other members than the log says"
            if member.standing == "newcomer" and RunId(member.node) in reached:
                return f"{member.node} has not been given its vote"
            if member.replaces is not None and member.standing == "voter":
                return f"{member.replaces} was replaced by {member.node}, and has not been removed"
        return None
