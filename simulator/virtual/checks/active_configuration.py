"""The check that each replica uses the latest membership configuration in its own log (thesis §4.1)."""

from __future__ import annotations

from typing import Final

from audit.rules.model.membership import to_membership
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

COUNTS_BY_ITS_LOG: Final = "a replica counts by the latest members in its log, committed or not (thesis §4.1)"


class ActiveConfigurationCheck:
    """Compares each idle replica's active configuration with its log; when idle, all its decisions are in storage."""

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
