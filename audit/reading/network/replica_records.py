"""Lazy access to one replica's records in a network trail that is too large for memory."""

from collections import deque
from collections.abc import Iterator
from itertools import islice
from typing import Final

from audit.reading.lazy_records import LazyRecords
from audit.reading.network.trail import NetworkTrail
from audit.reading.records import Located

_LAST: Final = 100


class ReplicaRecords(LazyRecords):
    """A read-only sequence of the records of `node`. The first and the last 100 are cached; others are read from disk.

    It is built by calling `append` for each record, in order.
    """

    def __init__(self, network: NetworkTrail, node: str) -> None:
        self._network: Final = network
        self._node: Final = node
        self._first: Located | None = None
        self._last: Final[deque[Located]] = deque(maxlen=_LAST)
        self._count = 0

    def append(self, located: Located) -> None:
        """Register the replica's next record."""
        self._first = self._first or located
        self._last.append(located)
        self._count += 1

    def __len__(self) -> int:
        return self._count

    def _at(self, place: int) -> Located:
        return self._first if place == 0 and self._first is not None else next(self._from(place))

    def _from(self, start: int) -> Iterator[Located]:
        behind = start - (self._count - len(self._last))
        if behind >= 0:
            return islice(self._last, behind, None)
        mine = (located for located in self._network.records() if located.record.node == self._node)
        return islice(mine, start, None)
