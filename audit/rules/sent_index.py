"""A compact in-memory index of all datagrams that a replica sent."""

from array import array
from bisect import bisect_left, bisect_right
from typing import Final


class SentIndex:
    """One replica's sends by logical clock: each record's location and a hash of its content, about 30 bytes each."""

    def __init__(self) -> None:
        self._clocks: Final = array("q")
        self._hashes: Final = array("q")
        self._trails: Final = array("l")
        self._positions: Final = array("q")

    def add(self, clock: int, said: int, trail: int, position: int) -> None:
        """Insert a send in clock order. This usually appends, but a replica without storage restarts its clock."""
        is_latest = not self._clocks or clock >= self._clocks[-1]
        place = len(self._clocks) if is_latest else bisect_right(self._clocks, clock)
        self._clocks.insert(place, clock)
        self._hashes.insert(place, said)
        self._trails.insert(place, trail)
        self._positions.insert(place, position)

    def has(self, clock: int, said: int) -> bool:
        """Return True if a datagram with the content hash `said` was sent at `clock`."""
        return any(self._hashes[place] == said for place in self._at(clock))

    def places(self, clock: int) -> list[tuple[int, int]]:
        """Return the trail number and record position of each send at `clock`."""
        return [(self._trails[place], self._positions[place]) for place in self._at(clock)]

    def _at(self, clock: int) -> range:
        return range(bisect_left(self._clocks, clock), bisect_right(self._clocks, clock))
