"""Merging of the records of all replicas into causal order, in which every cause precedes its effects.

Every replica has a logical clock (Lamport 1978). A datagram carries the sender's clock, and receiving it advances the
receiver's clock past that value. Sorting by this clock therefore does not depend on the machines' physical clocks.

Each datagram starts with its sender's `clock`, so `src` and `clock` together identify it. Its next field is a checksum
(`messages/codec.py`); after a mismatch, the receiver records `datagram.rejected`.

A replica without a disk restarts its clock at 0, so the first records of a new incarnation may sort too early.
"""

import heapq
from collections.abc import Iterable, Iterator
from typing import Final, TypeAlias

from audit.reading.files import trail_file
from audit.reading.records import Located
from audit.reading.trails import NodeTrail, Trails


def merged(trails: Trails) -> list[Located]:
    """Return all records in causal order, as a list in memory."""
    return list(in_order(trails))


def in_order(trails: Trails) -> Iterator[Located]:
    """Iterate over all records by logical clock, with ties broken by replica, incarnation and position."""
    in_turn = sorted(trails.nodes, key=lambda trail: (trail.node, trail.incarnation))
    ranked = (_ranked(trail, turn) for turn, trail in enumerate(in_turn))
    return (located for _, _, _, located in heapq.merge(*ranked))


def _ranked(trail: NodeTrail, turn: int) -> Iterator[tuple[int, int, int, Located]]:
    """Yield each record of a trail, prefixed with its unique sort key: logical clock, trail number and position."""
    for clock, located in with_clocks(trail):
        yield clock, turn, located.position, located


def with_clocks(trail: NodeTrail) -> Iterator[tuple[int, Located]]:
    """Yield each record with the highest logical clock so far, since threads can write clock values out of order.

    The clock of a damaged record may be arbitrary and is ignored.
    """
    highest = 0
    for located in trail.records:
        clock = located.record.clock
        if clock > highest and located.position not in trail.damaged:
            highest = clock
        yield highest, located


_Rank: TypeAlias = tuple[int, str, int, int]
"""Sort key of a record: logical clock, replica, incarnation, position."""


class ReorderBuffer:
    """Buffer that sorts the records of a live run into causal order.

    Replicas flush their trails with different delays. Each batch is therefore held until the next one arrives, so that
    a cause that was flushed slightly after its effect is still emitted first.
    """

    def __init__(self) -> None:
        self._clocks: Final[dict[tuple[str, int], int]] = {}
        self._waiting: list[tuple[_Rank, Located]] = []

    def add(self, batch: Iterable[Located]) -> list[Located]:
        """Buffer a batch of new records, and return those that can now be emitted, in causal order.

        These are the records held from earlier batches, and the new ones that sort before the last of them.
        """
        settled = max((rank for rank, _ in self._waiting), default=None)
        for located in batch:
            heapq.heappush(self._waiting, (self._rank(located), located))
        given: list[Located] = []
        while settled is not None and self._waiting and self._waiting[0][0] <= settled:
            given.append(heapq.heappop(self._waiting)[1])
        return given

    def rest(self) -> list[Located]:
        """Drain the buffer in order, at the end of the input."""
        rest = [located for _, located in sorted(self._waiting, key=lambda each: each[0])]
        self._waiting.clear()
        return rest

    def _rank(self, located: Located) -> _Rank:
        file = trail_file(located.file)
        whose = (located.record.node, 0) if file is None else (file.node, file.incarnation)
        clock = self._clocks[whose] = max(located.record.clock, self._clocks.get(whose, 0))
        return clock, *whose, located.position
