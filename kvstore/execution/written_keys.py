"""The keys that a batch has written, by scan position, so that a script's `SCAN` need not visit all its writes."""

from collections import defaultdict
from collections.abc import Iterable
from itertools import count
from typing import Final

from kvstore.keyspace.scan_cursor import scan_position

_SHIFT: Final = 20


class WrittenKeys:
    """Record names in 4096 ranges of scan positions. Names are never removed."""

    def __init__(self, names: Iterable[str]) -> None:
        self._ranges: Final[defaultdict[int, dict[str, tuple[int, int]]]] = defaultdict(dict)
        """The sequence number and the scan position of each name, by range."""
        self._numbers: Final = count()
        for name in names:
            self.add(name)

    def add(self, name: str) -> None:
        """Add a name, unless it is there already."""
        position = scan_position(name)
        self._ranges[position >> _SHIFT].setdefault(name, (next(self._numbers), position))

    def between(self, start: int, end: int) -> list[str]:
        """Return the names whose positions are at least `start` and less than `end`, in the order of addition."""
        wanted = range(start >> _SHIFT, (end >> _SHIFT) + 1)
        ranges = self._ranges.keys() & wanted if len(wanted) < len(self._ranges) else self._ranges.keys()
        found = [(n, name) for each in ranges for name, (n, at) in self._ranges[each].items() if start <= at < end]
        return [name for _, name in sorted(found)]
