"""Lazy freeing of deleted records in name order, because the disk deletes neighbouring rows much faster."""

from collections.abc import Iterable, Iterator
from heapq import merge
from itertools import islice
from typing import Final

SORTED_AT_ONCE: Final = 4_000
"""The number of names sorted in one step, which takes about a millisecond."""


class SortedDrain:
    """An incremental merge sort that empties many small dictionaries: sorting a million names at once would stall."""

    def __init__(self, parts: Iterable[dict[str, str]]) -> None:
        """Take ownership of `parts`: the dictionaries are emptied, so nothing else may use them."""
        self._parts: Final = iter(parts)
        self._sorted: Final[list[list[str]]] = []
        """Sorted runs of a few thousand names each, in descending order, from the dictionaries emptied so far."""
        self._names: Iterator[str] | None = None
        self.is_drained = False
        """True once all names have been taken."""

    def take(self, limit: int) -> list[str]:
        """Return the next names in order, up to `limit`. Until all are sorted, sort at least `limit` more and return
        none.
        """
        for _ in range(1 + limit // SORTED_AT_ONCE):
            if self._names is None:
                self._sort_some()
        if self._names is None:
            return []
        taken = list(islice(self._names, limit))
        self.is_drained = len(taken) < limit
        return taken

    def _sort_some(self) -> None:
        some: list[str] = []
        for part in self._parts:
            some += part
            part.clear()
            if len(some) >= SORTED_AT_ONCE:
                break
        some.sort(reverse=True)
        self._sorted.append(some)
        if len(some) < SORTED_AT_ONCE:
            self._names = merge(*map(_taken_from, self._sorted))


def _taken_from(names: list[str]) -> Iterator[str]:
    """Yield the names from the end of the list, removing each so that its memory is freed at once."""
    while names:
        yield names.pop()
