"""The bound on the staleness of clients' caches: a check that this node applies committed entries in time."""

from collections import deque
from typing import Final

from kvstore.gateway.pending import NO_OP, PendingRequest
from kvstore.gateway.stale_reads import GATEWAY_CONNECTION
from messages.ids import Instant, LogIndex

LAG_MAX_S: Final = 0.8
"""Maximum seconds by which a node may lag behind the leader before its clients must drop their caches."""
PROBE_INTERVAL_S: Final = 0.15
"""Minimum seconds between two queries for the leader's applied index, while any client is tracking."""


class Freshness:
    """The latest time up to which this node is known to have applied every acknowledged write.

    The proof is a linearizable read, as for `StaleReads`. A heartbeat is no proof: its sender may have been deposed,
    and a node with a stalled disk hears heartbeats without applying entries.
    """

    def __init__(self, now: Instant, wait_scale: float) -> None:
        self._lag_max_s: Final = LAG_MAX_S * wait_scale
        self._current_at = self._probed_at = now
        self._probe: PendingRequest | None = None
        self._unapplied: Final[deque[tuple[LogIndex, Instant]]] = deque(maxlen=64)
        """The latest results that this node has yet to apply: the leader's index, and the time of the query."""

    def is_fresh(self, now: Instant, applied: LogIndex) -> bool:
        """Return True if the log up to `applied` has all writes that were acknowledged `LAG_MAX_S` before `now`."""
        while self._unapplied and self._unapplied[0][0] <= applied:
            self._current_at = self._unapplied.popleft()[1]
        return now - self._current_at <= self._lag_max_s

    def probes(self, now: Instant, due: Instant) -> tuple[PendingRequest, ...]:
        """Return the query to send to the leader, if one is due."""
        if (self._probe is not None and self._probe.is_awaited) or now < self._probed_at + PROBE_INTERVAL_S:
            return ()
        self._probed_at = now
        self._probe = PendingRequest(connection=GATEWAY_CONNECTION, position=0, call=NO_OP, arrived_at=now, due=due)
        return (self._probe,)

    def on_probe_reply(self, request: PendingRequest, reply: str, applied: LogIndex) -> None:
        """Record the leader's index. The leader also confirms its leadership before it sends an ACL error."""
        if request is self._probe and reply.startswith(("*", "-NOPERM", "-NOAUTH")):
            self._unapplied.append((applied, self._probed_at))
