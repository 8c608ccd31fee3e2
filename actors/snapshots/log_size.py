"""Size accounting for the log, so that log compaction can limit the retained entries by bytes as well as by count."""

from bisect import bisect_left, bisect_right
from collections import deque
from operator import itemgetter
from typing import Final

from messages.entry import Entry, characters_in
from messages.ids import LogIndex

FIRST: Final = LogIndex(1)


class LogSize:
    """Tracks the size of the log entries that this process has appended.

    Entries found at startup are assumed to be of equal size and to fill the byte limit. Writing a tenth of the limit
    thus allows compaction of a tenth of them, so the log does not grow with every restart.
    """

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max: Final = bytes_max
        self._ends: Final[deque[tuple[LogIndex, int]]] = deque()
        """For each append, its last index and the cumulative size of all entries up to there."""
        self._dropped = 0
        """Cumulative size of the entries before those in `_ends`."""
        self._first = LogIndex(0)
        """The first index within the byte limit. Earlier entries are retained only for a follower."""
        self._found: range | None = None
        """The indexes of the entries that already existed at this process's first append."""

    def appended(self, after: LogIndex, entries: tuple[Entry, ...], first: LogIndex = FIRST) -> None:
        """Record `entries` appended after index `after`, replacing any later ones. The log starts at index `first`."""
        if self._found is None:
            self._found = range(first, after + 1)
        while self._ends and self._ends[0][0] < first:
            self._forget_oldest()
        while self._ends and self._ends[-1][0] > after:
            self._ends.pop()
        before = self._ends[-1][1] if self._ends else self._dropped
        self._ends.append((LogIndex(after + len(entries)), before + characters_in(entries)))

    def first_within(self, last: LogIndex) -> LogIndex:
        """Return the first index from which the entries up to `last` fit in the byte limit."""
        ends, held = self._ends, self._total_at(last)
        if held - self._total_at(self._first - 1) > self._bytes_max:
            self._first = LogIndex(ends[bisect_left(ends, held - self._bytes_max, key=itemgetter(1))][0] + 1)
        if self._first or not self._found:
            return self._first
        return LogIndex(self._found.start + len(self._found) * held // self._bytes_max)

    @property
    def found(self) -> range:
        """The indexes of the entries from before this process started, whose size is not known."""
        return self._found or range(0)

    def within_limit(self, first: LogIndex, last: LogIndex) -> int:
        """Return the same as `between`, without the entries that `first_within` has found to exceed the limit."""
        return self.between(max(first, self._first), last)

    def between(self, first: LogIndex, last: LogIndex) -> int:
        """Return the approximate size of the entries from `first` to `last` that this process has appended."""
        return max(0, self._total_at(last) - self._total_at(first - 1))

    def _total_at(self, index: int) -> int:
        position = bisect_right(self._ends, index, key=itemgetter(0))
        return self._ends[position - 1][1] if position else self._dropped

    def _forget_oldest(self) -> None:
        """Stop counting the oldest appended batch of entries towards the log's size."""
        index, self._dropped = self._ends.popleft()
        self._first = max(self._first, LogIndex(index + 1))
