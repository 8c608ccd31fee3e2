"""The gateway's counters for other threads, which cannot wait for a large command to end.

The gateway gets this object through its constructor, and alone calls `publish`. The values are live, so they cost
nothing per request. A reader must change nothing, and must not iterate over anything that it has not copied.
"""

from collections.abc import Callable

from kvstore.connections.auth import Users
from kvstore.connections.diagnostics.slow_log import SlowLog
from kvstore.gateway.stats import ClientStats


class GatewayReadings:
    """The gateway's clients and users. The store's thread also adds slow methods to `slow_log`."""

    stats: ClientStats
    users: Users
    slow_log: SlowLog
    is_drained: Callable[[], bool]
    """Returns True once a stopping node has closed the connections that it had."""

    def publish(self, stats: ClientStats, users: Users, slow_log: SlowLog, is_drained: Callable[[], bool]) -> None:
        """Show these objects from now on."""
        self.stats, self.users, self.slow_log, self.is_drained = stats, users, slow_log, is_drained
