"""Time-ordered queue of a run's future tasks."""

import heapq
from collections.abc import Callable
from typing import TypeAlias

Task: TypeAlias = Callable[[float], None]
"""A scheduled callback; its argument is the time at which it runs, in seconds since the start of the run."""


class Scheduler:
    """Priority queue of tasks by due time; tasks with equal times run in the order they were scheduled."""

    def __init__(self) -> None:
        self._entries: list[tuple[float, int, Task]] = []
        self._entered = 0

    def at(self, time_s: float, task: Task) -> None:
        """Schedule `task` for `time_s`."""
        self._entered += 1
        heapq.heappush(self._entries, (time_s, self._entered, task))

    @property
    def next_time(self) -> float | None:
        """Due time of the earliest task; None if the queue is empty."""
        return self._entries[0][0] if self._entries else None

    def run_due(self, now: float) -> None:
        """Run all tasks due by `now`, including those that they schedule for `now` or earlier."""
        while self._entries and self._entries[0][0] <= now:
            _, _, task = heapq.heappop(self._entries)
            task(now)
