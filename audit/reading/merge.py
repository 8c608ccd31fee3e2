"""One order for the records of all replicas, in which no effect stands before its cause.

Every replica has a logical clock (Lamport 1978): a datagram carries the sender's, and what is received moves the
receiver's beyond it. So a record is behind everything that can have caused it, whatever the machines' clocks say.
"""

import heapq
from collections.abc import Iterable, Iterator
from typing import Final, TypeAlias

from audit.reading.files import trail_file
from audit.reading.records import Located
from audit.reading.trails import NodeTrail, Trails


def merged(trails: Trails) -> list[Located]:
    """All records in that order, in memory."""
    return list(in_order(trails))


def in_order(trails: Trails) -> Iterator[Located]:
    """All records, by logical clock; where these are equal, by replica, incarnation and position."""
    in_turn = sorted(trails.nodes, key=lambda trail: (trail.node, trail.incarnation))
    ranked = (_ranked(trail, turn) for turn, trail in enumerate(in_turn))
    return (located for _, _, _, located in heapq.merge(*ranked))


def _ranked(trail: NodeTrail, turn: int) -> Iterator[tuple[int, int, int, Located]]:
    """Each record behind what tells it from all others."""
    for clock, located in with_clocks(trail):
        yield clock, turn, located.position, located


def with_clocks(trail: NodeTrail) -> Iterator[tuple[int, Located]]:
    """How far the replica's logical clock had come at each record: another thread may have moved it on in between.

    What a damaged record says of it may be far off, and is not believed.
    """
    highest = 0
    for located in trail.records:
        clock = located.record.clock
        if clock > highest and located.position not in trail.damaged:
            highest = clock
        yield highest, located


_Rank: TypeAlias = tuple[int, str, int, int]
"""Where a record stands: logical clock, replica, incarnation, position."""


class ReorderBuffer:
    """Puts the records of a run that goes on into one order.

    Replicas write their files a moment after what they did, each at its own pace. So what has come is held back until
    the next lot is there: a cause that was written a little later than its effect still goes ahead of it.
    """

    def __init__(self) -> None:
        self._clocks: Final[dict[tuple[str, int], int]] = {}
        self._waiting: list[tuple[_Rank, Located]] = []

    def add(self, batch: Iterable[Located]) -> list[Located]:
        """Take what is new; what is settled by that, in order."""
        settled = max((rank for rank, _ in self._waiting), default=None)
        for located in batch:
            heapq.heappush(self._waiting, (self._rank(located), located))
        given: list[Located] = []
        while settled is not None and self._waiting and self._waiting[0][0] <= settled:
            given.append(heapq.heappop(self._waiting)[1])
        return given

    def rest(self) -> list[Located]:
        """What is still waiting, in order: nothing more will come."""
        rest = [located for _, located in sorted(self._waiting, key=lambda each: each[0])]
        self._waiting.clear()
        return rest

    def _rank(self, located: Located) -> _Rank:
        file = trail_file(located.file)
        whose = (located.record.node, 0) if file is None else (file.node, file.incarnation)
        clock = self._clocks[whose] = max(located.record.clock, self._clocks.get(whose, 0))
        return clock, *whose, located.position
