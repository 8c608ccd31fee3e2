"""The gateway's counters for other threads, which cannot wait for a large command to end.

The gateway gets this object through its constructor, and alone calls `publish`. The values are live, so they cost
nothing per request. A reader must change nothing, and must not iterate over anything that it has not copied.
"""

from kvstore.connections.auth import Users
from kvstore.connections.diagnostics.recorder import Diagnostics
from kvstore.gateway.failover import ClientFailover
from kvstore.gateway.socket_clients import SocketClients
from kvstore.gateway.stale_reads import StaleReads
from kvstore.gateway.stats import ClientStats
from messages.ids import LogIndex


class GatewayReadings:
    """The gateway's clients and users."""

    def publish(
        self,
        *,
        stats: ClientStats,
        sockets: SocketClients,
        users: Users,
        diagnostics: Diagnostics,
        stale_reads: StaleReads,
        failover: ClientFailover,
    ) -> None:
        """Show these objects from now on."""
        self.stats, self.sockets, self.users = stats, sockets, users
        self._diagnostics, self._stale_reads, self._failover = diagnostics, stale_reads, failover

    def slow_threshold_s(self) -> float:
        """Return the duration in seconds from which a command belongs in the slow log."""
        return self._diagnostics.slow_log.threshold_s

    def internal_errors(self) -> int:
        """Return the number of times that a bug has cost a client its reply."""
        return self._diagnostics.internal_errors

    def newest_index(self) -> LogIndex:
        """Return the leader's applied index at its latest reply, which covers all that it has shown to the clients."""
        return self._stale_reads.newest

    def is_drained(self) -> bool:
        """Return True once a stopping node has closed the connections that it had."""
        return self._failover.is_drained
