"""Warnings and backoff for requests that are retried."""

import math
from typing import Final

from typed_raft.client.failover import RETRY_PAUSE_S
from typed_raft.client.runtime import Runtime, log

RETRY_PAUSE_S_MAX: Final = 1.0
WARNING_INTERVAL_S: Final = 60.0


class Failures:
    """The consecutive failures of one activity: their warnings, and the growing pause and timeout of its retries."""

    def __init__(self, runtime: Runtime, activity: str) -> None:
        self._runtime: Final = runtime
        self._activity: Final = activity
        self._warned_at = -math.inf
        self.factor = 1
        """The factor for the pause and the timeout, which doubles with each failure."""

    def add(self, error: Exception) -> float:
        """Record a failure, and return the seconds to pause. The jitter keeps many clients from retrying together."""
        if (now := self._runtime.now()) >= self._warned_at + WARNING_INTERVAL_S:
            self._warned_at = now
            log.warning("An attempt to %s has failed: %s", self._activity, error)
        pause_s = min(RETRY_PAUSE_S * self.factor, RETRY_PAUSE_S_MAX)
        self.factor = min(2 * self.factor, 16)
        return pause_s * (1 - self._runtime.random() / 2)

    def clear(self) -> None:
        """Record a success."""
        self.factor, self._warned_at = 1, -math.inf
