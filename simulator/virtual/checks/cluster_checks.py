"""All who look at a world as a whole: whether it settles, and how much of their logs replicas keep."""

from __future__ import annotations

from typing import Final

from simulator.virtual.checks.convergence import ConvergenceCheck
from simulator.virtual.checks.log_size import LogSizeCheck
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.world.world import World


class ClusterChecks:
    """Looks at `world` from now on; `redis` is who asks, where nodes serve Redis clients."""

    def __init__(self, world: World, redis: RedisClients | None = None) -> None:
        self.convergence: Final = ConvergenceCheck(world, redis)
        self._log_size: Final = LogSizeCheck(world)
        world.attach_check(self, self.convergence.events_until)

    @property
    def needs_more_time(self) -> bool:
        """Whether it is still to be seen if all settles, and stays quiet."""
        return self.convergence.needs_more_time

    def conclude(self) -> None:
        """Judge what is left."""
        self._log_size.conclude()
