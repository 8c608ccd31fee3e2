"""Lazy freeing of deleted records, in name order because the disk deletes neighbouring rows much faster."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from heapq import heappop, heappush, merge
from itertools import count, islice
from typing import Final, Protocol

SORTED_AT_ONCE: Final = 4_000
"""The number of names sorted in one step, which takes about a millisecond."""

_SMALL_BYTES: Final = 1024
"""Average record size below which garbage is freed in arrival order."""


class Garbage(Protocol):
    """Deleted data that clients no longer see. It is freed in steps, because freeing it at once would stall the
    node.
    """

    def take(self, limit: int) -> list[str]:
        """Free up to `limit` records and return their names; return none while the names are still being sorted."""

    @property
    def is_drained(self) -> bool:
        """True once all record names have been taken."""


@dataclass(order=True, slots=True)
class _Queued:
    """Garbage in the queue, with the number of its records that are left and their size in bytes."""

    priority: tuple[int, int]
    garbage: Garbage = field(compare=False)
    records: int = field(compare=False)
    bytes: int = field(compare=False)


class GarbageQueue:
    """The garbage that waits to be freed, largest records first.

    A step frees a limited number of records. In arrival order, large values would pile up behind one collection of many
    small members.
    """

    def __init__(self) -> None:
        self.records = 0
        self.bytes = 0
        """Estimated size in bytes of the records that are left."""
        self._heap: Final[list[_Queued]] = []
        self._arrivals: Final = count()

    def add(self, garbage: Garbage, records: int, size: int) -> None:
        """Queue `garbage`, which holds this number of records in `size` bytes."""
        size_class = (size // max(records, 1) // _SMALL_BYTES).bit_length()
        heappush(self._heap, _Queued((-size_class, next(self._arrivals)), garbage, records, size))
        self.records += records
        self.bytes += size

    def take(self, limit: int, bytes_max: int) -> list[str]:
        """Free up to `limit` records, of about `bytes_max` bytes at most, and return their names."""
        taken: list[str] = []
        least = self.bytes - bytes_max
        while self._heap and len(taken) < limit and self.bytes > least:
            first = self._heap[0]
            average = max(first.bytes // max(first.records, 1), 1)
            names = first.garbage.take(min(limit - len(taken), (self.bytes - least) // average + 1))
            taken += names
            if not first.garbage.is_drained:
                self._release(first, len(names), min(len(names) * average, first.bytes))
                break
            self._release(heappop(self._heap), first.records, first.bytes)
        return taken

    def _release(self, queued: _Queued, records: int, size: int) -> None:
        queued.records -= records
        queued.bytes -= size
        self.records -= records
        self.bytes -= size


class StaleNames:
    """Sorted names of records to delete: a loaded snapshot still held them, although their database was flushed."""

    def __init__(self, names: list[str]) -> None:
        self._names: Final = names[::-1]

    def take(self, limit: int) -> list[str]:
        """Return the next names, up to `limit`."""
        return list(islice(_taken_from(self._names), limit))

    @property
    def is_drained(self) -> bool:
        """True once all names have been taken."""
        return not self._names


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
        for _ in range(1 + 3 * limit // SORTED_AT_ONCE):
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
