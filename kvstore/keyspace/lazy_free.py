"""Names of records that no client sees any more, in order: a disk removes neighbours in a fraction of the time."""

from collections.abc import Iterable, Iterator
from heapq import merge
from itertools import islice
from typing import Final

SORTED_AT_ONCE: Final = 4_000
"""To put so many in order takes a millisecond."""


class SortedDrain:
    """Takes many small dictionaries apart, in pieces: to put a million names in order at once takes long."""

    def __init__(self, parts: Iterable[dict[str, str]]) -> None:
        """They are emptied, and nobody else may need them."""
        self._parts: Final = iter(parts)
        self._sorted: Final[list[list[str]]] = []
        """Names of those that were emptied already, thousands in each, the last ones first."""
        self._names: Iterator[str] | None = None
        self.is_drained = False
        """Whether all were taken."""

    def take(self, limit: int) -> list[str]:
        """The next names, up to `limit`; none as long as not all are in order, which goes on by as many or more."""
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
    """Each is forgotten as soon as it is given out."""
    while names:
        yield names.pop()
