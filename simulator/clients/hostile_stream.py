"""Sending of malformed datagrams to every replica at a fixed rate."""

from collections.abc import Callable
from typing import Final

from simulator.clients.hostile import HostileSource
from simulator.network.cluster import Cluster
from simulator.network.scheduler import Scheduler
from simulator.scenarios.ids import NodeId

_CATCH_UP_S: Final = 0.05
"""Maximum lag in seconds that the stream makes up for; datagrams due earlier than that are skipped."""


class HostileStream:
    """A fixed-rate stream of malformed datagrams to all live replicas, switched on by a scenario event."""

    def __init__(
        self, source: HostileSource, cluster: Cluster, scheduler: Scheduler, deliver: Callable[[NodeId, bytes], None]
    ) -> None:
        self._source = source
        self._cluster = cluster
        self._scheduler = scheduler
        self._deliver = deliver
        self._per_s = 0.0
        self._epoch = 0
        self.sent = 0

    @property
    def is_on(self) -> bool:
        """True while malformed datagrams are being sent."""
        return bool(self._per_s)

    def set(self, now: float, per_second: float) -> None:
        """Set the rate in datagrams per second and replica; 0 stops the stream."""
        self._per_s = per_second
        self._epoch += 1
        self._send(now, now, self._epoch)

    def capture(self, payload: bytes) -> None:
        """Keep a message between replicas as a template for malformed copies, if the stream is on."""
        if self._per_s:
            self._source.capture(payload)

    def _send(self, now: float, due: float, epoch: int) -> None:
        """Send each live replica the datagram due at `due` and schedule the next, unless the rate has been set
        since.
        """
        if epoch != self._epoch or not self._per_s:
            return
        for name in self._cluster.living():
            self.sent += 1
            self._deliver(name, self._source.make(name))
        following = max(due + 1 / self._per_s, now - _CATCH_UP_S)
        self._scheduler.at(following, lambda then: self._send(then, following, epoch))
