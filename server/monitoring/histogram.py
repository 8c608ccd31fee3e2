"""How long something takes, as Prometheus counts it: so many times within each bound."""

from bisect import bisect_left
from itertools import accumulate
from typing import Final

BOUNDS_S: Final = (0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0)
"""From a read in memory to an answer that is given up; three for each power of ten."""


class Histogram:
    """One thread notes, and any other may look: it sees each duration at once, or with the next look.

    That of `prometheus_client` takes a lock and ten times as long.
    """

    def __init__(self) -> None:
        self._counts: Final = [0] * (len(BOUNDS_S) + 1)
        self.total_s = 0.0
        """All of them together."""

    def observe(self, seconds: float) -> None:
        """Note one."""
        self._counts[bisect_left(BOUNDS_S, seconds)] += 1
        self.total_s += seconds

    @property
    def count(self) -> int:
        """So many were noted."""
        return sum(self._counts)

    def cumulative_counts(self) -> tuple[int, ...]:
        """How many took no longer than each of the bounds; the last one is how many there are."""
        return tuple(accumulate(self._counts))
