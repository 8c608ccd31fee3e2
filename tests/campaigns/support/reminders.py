"""A replicated class whose timers check their own runs, and leave no data behind."""

import time
from typing import Final, NamedTuple

from typed_raft import Map, Replicated, Timer, command, query

CLOCK_ERROR_S: Final = 0.1
"""The documented accuracy of cluster time."""


class Runs(NamedTuple):
    """The number of timers that have run, and the Unix time for which the latest of them was set."""

    total: int
    due_s: float


class Reminders(Replicated):
    """Numbered timers."""

    pending: Map[int, Timer]
    runs: Runs = Runs(0, 0.0)
    wrong_runs: int = 0
    """The number of runs that were early, repeated or after a cancellation."""

    @command
    def set(self, number: int, delay_s: int) -> None:
        """Set a timer."""
        due_ms = round(1000 * self.cluster_time.timestamp()) + 1000 * delay_s
        self.pending[number] = self.call_later(delay_s, self.ring, number, due_ms)

    @command
    def cancel(self, number: int) -> bool:
        """Cancel a timer, and return True if it was pending."""
        return number in self.pending and self.cancel_timer(self.pending.pop(number))

    @command
    def ring(self, number: int, due_ms: int) -> None:
        """Count a run."""
        is_early = round(1000 * self.cluster_time.timestamp()) < due_ms or time.time() < due_ms / 1000 - CLOCK_ERROR_S
        self.wrong_runs += self.pending.pop(number, None) is None or is_early
        self.runs = Runs(self.runs.total + 1, due_ms / 1000)

    @query
    def latest(self) -> Runs:
        """Return the runs so far."""
        return self.runs
