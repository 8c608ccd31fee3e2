"""The check that only the scenario's faults cost a cluster its majority, and no membership change does."""

from typing import Final

from messages.ids import NodeId
from messages.members import Configuration
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

KEEPS_MAJORITY: Final = "no membership change makes the majority depend on a node that is known to be lost"

_NOTICED_AFTER: Final = 3
"""Time after which a leader must know that a peer is down, in longest election timeouts."""


class MajorityCheck:
    """Judges each configuration at the moment at which a leader proposes it.

    Once the majority is lost, no liveness can be required any more. So this is the last moment to blame the leader.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world
        self._down_since: Final[dict[Node, float]] = {}
        if world.operator is not None:
            world.operator.on_proposal = self._check_proposal

    def poll(self) -> None:
        """Note which processes have ended."""
        for node in self._world.machines.nodes.values():
            if node.is_dead:
                self._down_since.setdefault(node, self._world.now)

    def _check_proposal(self, leader: Node, before: Configuration, after: Configuration) -> None:
        world = self._world
        known_by = world.now - _NOTICED_AFTER * world.settings.election_timeout_max_ms / 1000
        if max(leader.resumed_at, world.disturbances.until) > known_by:
            return  # it may have decided by an old time
        lost = {name for name, node in world.machines.nodes.items() if self._down_since.get(node, world.now) < known_by}
        lost |= world.unusable_peers(leader.name, _voters(after))
        if _has_majority(before, lost) and not _has_majority(after, lost):
            voters, names = " ".join(_voters(after)), " and ".join(sorted(lost.intersection(_voters(after))))
            sentence = f"{leader.name} proposes the voters {voters}, although it cannot count on {names}"
            world.monitor.report(KEEPS_MAJORITY, sentence, "liveness")


def _voters(configuration: Configuration) -> list[NodeId]:
    return [each.node for each in configuration.members if each.standing == "voter"]


def _has_majority(configuration: Configuration, lost: set[NodeId]) -> bool:
    voters = _voters(configuration)
    return 2 * sum(each not in lost for each in voters) > len(voters)
