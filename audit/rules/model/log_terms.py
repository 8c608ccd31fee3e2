"""Run-length encoded terms of a log's entries, for a log that may violate Raft's rules."""

from bisect import bisect_right


class LogTerms:
    """The terms of entries 1 to `last_index`. Unlike the replicas' own term index, it does not validate its input."""

    __slots__ = ("_firsts", "_terms", "last_index", "last_term")

    def __init__(self) -> None:
        self._firsts = [0]
        self._terms = [0]
        self.last_index = 0
        self.last_term = 0

    def term_at(self, index: int) -> int:
        """Return the term of the entry at `index`, or 0 if there is no such entry."""
        if not 0 < index <= self.last_index:
            return 0
        return self._terms[bisect_right(self._firsts, index) - 1]

    def append(self, term: int) -> None:
        """Append an entry of `term`."""
        self.last_index += 1
        if term != self.last_term:
            self._firsts.append(self.last_index)
            self._terms.append(term)
            self.last_term = term

    def runs(self, after: int, up_to: int) -> list[tuple[int, int]]:
        """Return (first index, term) for each term whose first entry is after `after` and at most `up_to`."""
        runs = zip(self._firsts, self._terms, strict=True)
        return [(first, term) for first, term in runs if after < first <= up_to]

    @classmethod
    def of(cls, last_index: int, runs: dict[int, int]) -> LogTerms:
        """Build a log of `last_index` entries; `runs` maps the first index of each term to that term."""
        made = cls()
        made.begin(last_index, runs)
        return made

    def begin(self, last_index: int, runs: dict[int, int]) -> None:
        """Reset to a log of `last_index` entries; `runs` maps the first index of each term to that term."""
        self._firsts, self._terms = [0], [0]
        for first, term in sorted(runs.items()):
            self._firsts.append(first)
            self._terms.append(term)
        self.last_index = last_index
        self.last_term = self._terms[-1]

    def truncate(self, after: int) -> None:
        """Remove the entries after index `after`, if there are any."""
        if 0 <= after < self.last_index:
            keep = bisect_right(self._firsts, after)
            del self._firsts[keep:], self._terms[keep:]
            self.last_index = after
            self.last_term = self._terms[-1]

    def copy(self) -> LogTerms:
        """Return an independent copy."""
        copied = LogTerms()
        copied._firsts, copied._terms = self._firsts.copy(), self._terms.copy()
        copied.last_index, copied.last_term = self.last_index, self.last_term
        return copied

    def first_difference(self, other: LogTerms, up_to: int) -> int | None:
        """Return the first index, at most `up_to`, where the logs differ in term or only one has an entry, or None."""
        ends = {self.last_index + 1, other.last_index + 1}
        candidates = sorted(ends.union(self._firsts, other._firsts))
        return next((i for i in candidates if 0 < i <= up_to and self.term_at(i) != other.term_at(i)), None)
