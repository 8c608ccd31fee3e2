"""A replicated class that records when its timers run, for the tests, the campaign and the benchmark of timers."""

import time
from datetime import timedelta
from typing import NamedTuple

from typed_raft import Map, Replicated, Timer, command, query


class Run(NamedTuple):
    """The milliseconds by which one run of a timer was late, by cluster time and by the leader's wall clock."""

    late_ms: int
    wall_late_ms: float


class Ledger(Replicated):
    """Numbered timers and their runs."""

    timers: Map[int, Timer]
    runs: Map[int, list[Run]]

    def _now_ms(self) -> int:
        return round(self.cluster_time.timestamp() * 1000)

    @command
    def set(self, first: int, delays_ms: list[int]) -> None:
        """Set a timer for each delay, with the numbers from `first` on."""
        for number, delay_ms in enumerate(delays_ms, first):
            delay = timedelta(milliseconds=delay_ms)
            self.timers[number] = self.call_later(delay, self.ring, number, self._now_ms() + delay_ms)

    @command
    def cancel(self, number: int) -> bool:
        """Cancel a timer, and return True if it was pending."""
        return number in self.timers and self.cancel_timer(self.timers[number])

    @command
    def ring(self, number: int, due_ms: int) -> None:
        """Record a run."""
        self.runs.setdefault(number, []).append(Run(self._now_ms() - due_ms, time.time() * 1000 - due_ms))

    @query
    def is_idle(self) -> bool:
        """Return True if no timer is pending."""
        return not self.list_timers(limit=1)
