"""The clock of a run with real processes, which compensates for a slow start on an overloaded machine."""

import math
import time
from collections.abc import Callable
from typing import Final

from simulator.run.run import Run

_HOLD_MAX_S: Final = 60.0
_OWED: Final = 2.0
"""Maximum postponement of the first request, as a multiple of the longest time that a process waited for a CPU.

The delay counts twice: the other replicas wait for the delayed one, which then waits for them.
"""


class RunClock:
    """Measures the seconds of a run, and delays the first request if CPU contention has slowed the replicas' start.

    The clock stops just before the first request until all replicas are up and a leader is known. The pause is bounded
    by the measured scheduling delay, so a replica that is slow by itself gets no extra time.
    """

    def __init__(self, run: Run, clock: Callable[[], float] = time.monotonic) -> None:
        self._run: Final = run
        self._clock: Final = clock
        self._began: Final = clock()
        self._held_s = 0.0
        self.is_held = False
        self._has_begun = False

    def now(self) -> float:
        """Return the seconds since the run began, excluding the pause before the first request."""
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
