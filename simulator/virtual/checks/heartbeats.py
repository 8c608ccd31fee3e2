"""The check that a leader keeps sending to every replica, regardless of network faults (Raft §5.2)."""

from typing import Final

from messages.ids import NodeId
from simulator.virtual.checks.membership import CommittedMembership
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

SHOWS_ITSELF: Final = "a leader goes on sending to every replica (Raft §5.2)"

_SLACK_S: Final = 0.3
"""Extra seconds allowed for the actors' work before they send."""


class HeartbeatCheck:
    """Periodically checks the time since each leader last sent a message to each peer.

    Unlike convergence, this must hold under message loss too, because lost messages are retransmitted. The check is
    suspended only while the leader's machine prevents sending: it is paused, its actors or timers are delayed, or its
    disk hangs, so that entries cannot be read.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world
        settings = world.settings
        slowest = 1 - settings.clock_error_percent / 100
        self.bound_s: Final = max(settings.heartbeat_ms, settings.probe_max_ms) / 1000 / slowest + _SLACK_S
        self._membership: Final = CommittedMembership(world)
        self._met: Final[dict[tuple[NodeId, NodeId], float]] = {}
        """The time at which each (leader, member) pair was first seen."""
        self._since: Final[dict[NodeId, float]] = {}
        """The time since which each leader has been leading with no fault that prevents it from sending."""

    def check(self) -> None:
        """Report each leader that has sent nothing to some peer for longer than `bound_s`."""
        now, monitor = self._world.now, self._world.monitor
        is_disturbed = now < self._world.disturbances.until
        for name, node in self._world.machines.nodes.items():
            hangs = node.disk is not None and node.disk.hangs
            if not monitor.replicas[name].is_leading or is_disturbed or hangs or node.is_dead or node.is_paused:
                self._since.pop(name, None)
            elif now - self._since.setdefault(name, now) > self.bound_s:
                self._check_node(node, now)

    def _check_node(self, node: Node, now: float) -> None:
        monitor = self._world.monitor
        for other in map(NodeId, self._world.run.cluster.replicas):
            if other == node.name or not self._membership.follows(node.name, other):
                continue
            since = 0.0 if self._world.operator is None else self._met.setdefault((node.name, other), now)
            silent_s = now - max(monitor.sent_at.get((node.name, other), 0.0), since)
            if silent_s > self.bound_s:
                sentence = f"{node.name} leads, and has sent {other} nothing for {silent_s:.1f} s"
                monitor.report(SHOWS_ITSELF, f"{sentence}; {self.bound_s:.1f} s are allowed", "liveness")
                return
