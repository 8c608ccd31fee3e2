"""Cluster membership as the checks see it, and the check of each replica's active configuration.

The members are those of the committed configuration, or all replicas if membership is fixed.
"""

from collections.abc import Mapping
from typing import Final

from audit.rules.model.membership import to_membership
from messages.ids import NodeId
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual.checks.reachability import has_connected_majority, restrict_to
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

COUNTS_BY_ITS_LOG: Final = "a replica counts by the latest members in its log, committed or not (thesis §4.1)"


class ActiveConfigurationCheck:
    """Compares each idle replica's active configuration with its log; when idle, all its decisions are in storage.

    Each replica must use the latest configuration in its own log (thesis §4.1).
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world

    def check(self) -> None:
        """Report each idle replica whose active configuration is not the latest one in its log."""
        if self._world.operator is not None:
            for node in self._world.machines.nodes.values():
                if not node.is_dead and not node.told("consensus") and not node.told("log_store"):
                    self._check_node(node)

    def _check_node(self, node: Node) -> None:
        assert self._world.operator is not None
        counted = self._world.operator.counted_by.get(node.name)
        latest = self._world.monitor.replicas[node.name].memberships.latest
        if counted is None or latest is None:
            return
        found, (index, due) = to_membership(counted), latest
        if found != due:
            voters = " ".join(sorted(found.voters)), " ".join(sorted(due.voters))
            sentence = f"{node.name} counts the votes of {voters[0]}, but entry {index} of its log names {voters[1]}"
            self._world.monitor.report(COUNTS_BY_ITS_LOG, sentence, "Raft's rules")


class CommittedMembership:
    """Queries on members and voters; nothing is cached, because membership changes during a run."""

    def __init__(self, world: World) -> None:
        self._world: Final = world

    @property
    def majority(self) -> int:
        """The quorum size: the smallest number of voters that is more than half."""
        configuration = self._world.monitor.configuration
        if configuration is None:
            return self._world.run.cluster.majority
        return sum(member.standing == "voter" for member in configuration.members) // 2 + 1

    def can_agree(self, reached: Mapping[RunId, frozenset[RunId]]) -> bool:
        """Return True if a majority is fully connected, in the committed configuration and in each uncommitted one."""
        shown, since = self._world.monitor.replicas, self._world.monitor.configured_at
        latest = (shown[NodeId(name)].memberships.latest for name in reached)
        return has_connected_majority(restrict_to(reached, self.votes), self.majority) and all(
            has_connected_majority(restrict_to(reached, roll.voters.__contains__), roll.majority)
            for roll in {each[1] for each in latest if each is not None and each[0] > since}
        )

    def belongs(self, name: str) -> bool:
        """Return True if the replica is a member, voting or not."""
        configuration = self._world.monitor.configuration
        return configuration is None or any(member.node == name for member in configuration.members)

    def votes(self, name: str) -> bool:
        """Return True if the replica is a voter."""
        configuration = self._world.monitor.configuration
        return configuration is None or any(
            member.node == name and member.standing == "voter" for member in configuration.members
        )

    def follows(self, leader: NodeId, name: NodeId) -> bool:
        """Return True if `leader` must replicate to `name`, by the latest configuration in its log, committed
        or not.
        """
        latest = self._world.monitor.replicas[leader].memberships.latest
        return latest is None or name in latest[1].names

    def unfinished(self, reached: frozenset[RunId]) -> str | None:
        """Describe a requested membership change that is not complete yet; return None if all are.

        Members that the leader cannot reach (not in `reached`) are not expected to catch up.
        """
        operator, configuration = self._world.operator, self._world.monitor.configuration
        if operator is None or configuration is None:
            return None
        if operator.is_waiting:
            return "a membership change is neither done nor refused"
        for member in configuration.members:
            if RunId(member.node) in reached and operator.counted_by.get(member.node) != configuration:
                return f"{member.node} does not use the committed configuration"
            if member.standing == "newcomer" and RunId(member.node) in reached:
                return f"{member.node} has not been promoted to voter"
            if member.replaces is not None and member.standing == "voter":
                return f"{member.replaces} was replaced by {member.node}, and has not been removed"
        return None
