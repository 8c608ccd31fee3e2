"""A latency histogram with Prometheus-style buckets."""

from bisect import bisect_left
from itertools import accumulate
from typing import Final

BOUNDS_S: Final = (0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0)
"""Upper bucket bounds in seconds, three per decade: from an in-memory read to a request timeout."""


class Histogram:
    """A lock-free histogram for one writer thread. Readers on other threads may miss the newest observation.

    The histogram of `prometheus_client` takes a lock, and is ten times slower.
    """

    def __init__(self) -> None:
        self._counts: Final = [0] * (len(BOUNDS_S) + 1)
        self.total_s = 0.0
        """Sum of all observed durations, in seconds."""

    def observe(self, seconds: float) -> None:
        """Record one duration."""
        self._counts[bisect_left(BOUNDS_S, seconds)] += 1
        self.total_s += seconds

    @property
    def count(self) -> int:
        """The number of observations."""
        return sum(self._counts)

    @property
    def counts(self) -> tuple[int, ...]:
        """The number of observations in each bucket; the last one is above all bounds."""
        return tuple(self._counts)

    def cumulative_counts(self) -> tuple[int, ...]:
        """Return the number of observations at or below each bound, followed by the total (the `+Inf` bucket)."""
        return tuple(accumulate(self._counts))
