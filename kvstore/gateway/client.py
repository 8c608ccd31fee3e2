"""The gateway's state for one client, which goes away with the connection."""

from collections.abc import Sequence

from kvstore.connections.client_connection import ClientConnection
from kvstore.gateway.pending import PendingRequest
from messages.ids import Instant, LogIndex


class Client(ClientConnection):
    """A client's connection, and the progress of its requests."""

    last_executed = -1
    """The position of the latest request that is known to have run before an earlier one had its reply.

    That one cannot be retried.
    """
    blocks_from = 0.0
    """The time from which the latest blocking request's timeout counts, also for its repeats."""
    timed_out_at: Instant | None = None
    """The time at which the client timed out, if its script then waited for the confirmation of its login."""
    local_reads: Sequence[PendingRequest] = ()
    """The stale reads that this node's store is executing. No other request starts meanwhile."""
    shown_index: LogIndex | None = None
    """Once the client has used stale reads: the leader's applied index at its latest reply to this client."""

    def begin_blocking(self, now: Instant, lag_s: float, *, is_repeat: bool) -> float:
        """Note the start of a blocking request, and return the seconds from `now` until its timeout begins to count."""
        late_s = self.blocks_from - now if is_repeat else lag_s
        self.blocks_from = now + late_s
        return late_s

    def take_local_reads(self) -> Sequence[PendingRequest]:
        """Return the stale reads to which the store has replied, and let other requests start."""
        requests, self.local_reads = self.local_reads, ()
        return requests
