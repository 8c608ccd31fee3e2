"""Disk fault checks: a leader that cannot persist must step down, and a replica must stop after a disk error."""

from typing import Final

from messages.ids import NodeId
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

GIVES_UP: Final = "a leader whose disk stands still gives up its leadership"
STOPS: Final = "a replica whose disk reports an error stops"

_SLACK_S: Final = 0.3


class StalledDiskCheck:
    """Periodically checks leaders that have writes pending on a full or hanging disk.

    A leader checks its own disk once per election timeout, so it is allowed twice the longest timeout to step down.
    """

    def __init__(self, world: World) -> None:
        self._world: Final = world
        settings = world.settings
        slowest = 1 - settings.clock_error_percent / 100
        self.bound_s: Final = 2 * settings.election_timeout_max_ms / 1000 / slowest + _SLACK_S
        self._since: Final[dict[NodeId, float]] = {}
        """The time since which each leader has been waiting for its disk."""

    def check(self) -> None:
        """Report each leader that has been stalled for too long, and each replica that runs on after a disk error."""
        if not self._world.machines.disks:
            return
        now = self._world.now
        is_disturbed = now < self._world.disturbances.until
        for name, node in self._world.machines.nodes.items():
            if node.disk is not None and node.disk.has_failed and not node.is_dead:
                self._world.monitor.report(STOPS, f"{name} is still running", "assertions")
            if is_disturbed or not self._waits(node):
                self._since.pop(name, None)
            elif now - self._since.setdefault(name, now) > self.bound_s:
                sentence = f"{name} leads, and has made nothing durable for {now - self._since[name]:.1f} s"
                self._world.monitor.report(GIVES_UP, f"{sentence}; {self.bound_s:.1f} s are allowed", "liveness")

    def _waits(self, node: Node) -> bool:
        """Return True if the node leads and a log or term write waits for its stalled disk; snapshots do not count."""
        if node.disk is None or node.is_dead or node.is_paused or not node.disk.stands_still:
            return False
        shown = self._world.monitor.replicas[node.name]
        is_behind = shown.durable_index < shown.log.last_index or shown.durable_state != shown.hard_state
        return (is_behind or node.has_hung_writes) and shown.is_leading
