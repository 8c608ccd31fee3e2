"""The time of a run with real processes."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from typing import Final

from simulator.run.run import Run

_HOLD_MAX_S: Final = 60.0
_OWED: Final = 2.0
"""What one replica lacks others wait for, and then it for them."""


class RunClock:
    """Counts the seconds of a run, and stands still before the first request while a late machine owes replicas time.

    It waits until all of them are there and one leads, and no longer than the machine has kept them waiting: a replica
    that is late by itself is late.
    """

    def __init__(self, run: Run, clock: Callable[[], float] = time.monotonic) -> None:
        self._run: Final = run
        self._clock: Final = clock
        self._began: Final = clock()
        self._held_s = 0.0
        self.is_held = False
        self._has_begun = False

    def now(self) -> float:
        """Seconds since the run began."""
        now = self._clock() - self._began - self._held_s
        first = self._run.config.start_wait
        if self._has_begun or now < first:
            return now
        self._held_s += now - first
        owed_s = min(_OWED * self._run.scheduling_delay.worst[1], _HOLD_MAX_S)
        self.is_held = not self._run.is_prepared and self._held_s < owed_s
        if self.is_held:
            return math.nextafter(first, 0.0)
        self._has_begun = True
        if self._held_s > 0.1:
            text = f"the first request waited {self._held_s:.1f} s, for the machine kept replicas waiting"
            self._run.journal.add(first, text)
        return first
