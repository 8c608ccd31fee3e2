"""An in-memory index of the log's terms, with one item per run of entries of the same term."""

from bisect import bisect_right
from collections.abc import Iterable

from messages.ids import LogIndex, Term


class TermIndex:
    """Looks up the term of any log entry without reading the database, and tracks the last index."""

    def __init__(self, runs: Iterable[tuple[int, int]], last: LogIndex) -> None:
        """`runs` are the (first index, term) pairs of the log, in order. `last` is its last index."""
        self._starts: list[int] = []
        self._terms: list[int] = []
        for start, term in runs:
            self._begin(start, term)
        self.last = last

    def append(self, terms: Iterable[Term]) -> None:
        """Append one entry for each of `terms`."""
        for term in terms:
            if not self._terms or term != self._terms[-1]:
                self._begin(self.last + 1, term)
            self.last = LogIndex(self.last + 1)

    def truncate(self, after: LogIndex) -> None:
        """Delete the entries after index `after`."""
        if after >= self.last:
            return
        kept = bisect_right(self._starts, after)
        del self._starts[kept:]
        del self._terms[kept:]
        self.last = after

    def drop(self, first: LogIndex) -> None:
        """Forget the runs that end before index `first`, after log compaction."""
        dropped = max(bisect_right(self._starts, first) - 1, 0)
        del self._starts[:dropped]
        del self._terms[:dropped]

    def at(self, index: LogIndex) -> Term:
        """Return the term of the entry at `index`."""
        if index > self.last:
            raise AssertionError("the term of an index beyond the log was requested")
        return Term(self._terms[bisect_right(self._starts, index) - 1])

    def _begin(self, start: int, term: int) -> None:
        if self._terms and term <= self._terms[-1]:
            raise AssertionError("terms are out of order in the log")
        self._starts.append(start)
        self._terms.append(term)
