"""An index of the keys or members that a batch has added, so that a scan or a random pick need not visit them all."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable
from itertools import count
from typing import Final

from protocol.scan_cursor import scan_position

_SHIFT: Final = 20


class WrittenNames:
    """Names in the order of their addition, and in 4096 ranges of scan positions."""

    def __init__(self, names: Iterable[str]) -> None:
        self._ranges: Final[defaultdict[int, dict[str, tuple[int, int]]]] = defaultdict(dict)
        """The sequence number and the scan position of each name, by range."""
        self._numbers: Final = count()
        self._ordered: Final[list[tuple[int, str]]] = []
        for name in names:
            self.add(name)

    def add(self, name: str) -> None:
        """Add a name, unless it is there already."""
        position = scan_position(name)
        if name not in (names := self._ranges[position >> _SHIFT]):
            names[name] = (number := next(self._numbers)), position
            self._ordered.append((number, name))

    def discard(self, name: str) -> None:
        """Remove a name, if it is there."""
        if found := self._ranges[scan_position(name) >> _SHIFT].pop(name, None):
            del self._ordered[bisect_left(self._ordered, (found[0], name))]

    def at(self, number: int) -> str:
        """Return the name with this zero-based index in the order of addition."""
        return self._ordered[number][1]

    def between(self, start: int, end: int) -> list[str]:
        """Return the names whose positions are at least `start` and less than `end`, in the order of addition."""
        wanted = range(start >> _SHIFT, (end >> _SHIFT) + 1)
        ranges = filter(self._ranges.__contains__, wanted) if len(wanted) < len(self._ranges) else self._ranges.keys()
        found = [(n, name) for each in ranges for name, (n, at) in self._ranges[each].items() if start <= at < end]
        return [name for _, name in sorted(found)]
