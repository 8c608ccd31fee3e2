"""What replicas sent, small enough that all of it can be remembered."""

from array import array
from bisect import bisect_left, bisect_right
from typing import Final


class SentIndex:
    """What one replica sent, by its clock: where its record stands and a hash of what it says, some 30 bytes each."""

    def __init__(self) -> None:
        self._clocks: Final = array("q")
        self._hashes: Final = array("q")
        self._trails: Final = array("l")
        self._positions: Final = array("q")

    def add(self, clock: int, said: int, trail: int, position: int) -> None:
        """Nearly always the latest; a process that keeps nothing begins its clock anew."""
        is_latest = not self._clocks or clock >= self._clocks[-1]
        place = len(self._clocks) if is_latest else bisect_right(self._clocks, clock)
        self._clocks.insert(place, clock)
        self._hashes.insert(place, said)
        self._trails.insert(place, trail)
        self._positions.insert(place, position)

    def has(self, clock: int, said: int) -> bool:
        """Whether just that was sent at `clock`."""
        return any(self._hashes[place] == said for place in self._at(clock))

    def places(self, clock: int) -> list[tuple[int, int]]:
        """Where the records of what was sent at `clock` stand: in which trail, and at which position."""
        return [(self._trails[place], self._positions[place]) for place in self._at(clock)]

    def _at(self, clock: int) -> range:
        return range(bisect_left(self._clocks, clock), bisect_right(self._clocks, clock))
