"""A leader shows itself: whatever the network does, it lets no replica go long without a message (Raft §5.2)."""

from __future__ import annotations

from typing import Final

from messages.ids import NodeId
from simulator.virtual.checks.membership import CommittedMembership
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

SHOWS_ITSELF: Final = "a leader goes on sending to every replica (Raft §5.2)"

_SLACK_S: Final = 0.3
"""Actors have work to do before they send."""


class HeartbeatCheck:
    """Looks from time to time at how long ago each leader sent something to each of the others.

    Other than liveness, this holds while messages get lost, too: what was lost is sent again. Only where a leader's
    machine keeps it from sending, because it stands still, lets actors wait or timers ring late, or its disk hangs and
    does not give it what it has to send, nothing is asked.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world
        settings = world.settings
        slowest = 1 - settings.clock_error_percent / 100
        self.bound_s: Final = max(settings.heartbeat_ms, settings.probe_max_ms) / 1000 / slowest + _SLACK_S
        self._membership: Final = CommittedMembership(world)
        self._met: Final[dict[tuple[NodeId, NodeId], float]] = {}
        """Since when a leader is known to have a member."""
        self._since: Final[dict[NodeId, float]] = {}
        """From when on each leader was seen to lead, with nothing to keep it from sending."""

    def check(self) -> None:
        """Report every leader that has been silent towards somebody for too long."""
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
