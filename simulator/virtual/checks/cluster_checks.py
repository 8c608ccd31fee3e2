"""The set of cluster-wide checks of a virtual run: convergence and log compaction."""

from __future__ import annotations

from typing import Final

from simulator.virtual.checks.convergence import ConvergenceCheck
from simulator.virtual.checks.log_size import LogSizeCheck
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.world.world import World


class ClusterChecks:
    """Attaches all cluster-wide checks to `world`; `redis` holds the clients if nodes serve the Redis protocol."""

    def __init__(self, world: World, redis: RedisClients | None = None) -> None:
        self.convergence: Final = ConvergenceCheck(world, redis)
        self._log_size: Final = LogSizeCheck(world)
        world.attach_check(self, self.convergence.events_until)

    @property
    def needs_more_time(self) -> bool:
        """True if the run should continue until it is decided whether the cluster converges and stays idle."""
        return self.convergence.needs_more_time

    def conclude(self) -> None:
        """Run the end-of-run check of log sizes."""
        self._log_size.conclude()
