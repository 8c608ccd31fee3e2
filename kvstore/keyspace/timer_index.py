"""An index of the replicated objects that have timers, so that the leader finds due ones without scanning.

Every node derives it from the objects' sorted sets. So it is right whichever command, snapshot or restore wrote them.
"""

import math
import sys
from collections.abc import Container, Iterator, Mapping
from typing import Final, NamedTuple

from kvstore.keyspace.collection import CommittedCollection
from kvstore.keyspace.records import SORTED_SET
from kvstore.keyspace.sorted_index import MAX_SUFFIX, SCORE_LENGTH, SortedIndex, count_up_to, encode_score
from kvstore.objects import DUE, MAP_SEPARATOR, OBJECT_KEY

DUE_SUFFIX: Final = MAP_SEPARATOR + DUE


class _Entry(NamedTuple):
    class_name: str
    key: str
    next_ms: float
    pending: int
    failed: int


class TimerIndex:
    """The objects of one database by class, each in the order of its next timer."""

    def __init__(self) -> None:
        self.changed: Final[dict[str, None]] = {}
        """The IDs of the collections that `refresh` must look at."""
        self.entries: Final[dict[str, _Entry]] = {}
        """The objects with timers, by the collection ID of their sorted set."""
        self.pending = self.failed = 0
        self.earliest_ms = math.inf
        """The result of `next_ms()`, for monitoring on another thread."""
        self._orders: Final[dict[str, SortedIndex]] = {}

    def refresh(self, collections: Mapping[str, CommittedCollection]) -> None:
        """Update the entries of the `changed` collections, some of which may be gone or have another key now."""
        for collection_id in self.changed:
            if (old := self.entries.pop(collection_id, None)) is not None:
                self.pending, self.failed = self.pending - old.pending, self.failed - old.failed
                self._orders[old.class_name].remove(encode_score(old.next_ms) + collection_id)
                if not self._orders[old.class_name].count:
                    del self._orders[old.class_name]
            if (new := _entry_of(collection_id, collections.get(collection_id))) is not None:
                self.entries[collection_id] = new
                self.pending, self.failed = self.pending + new.pending, self.failed + new.failed
                self._orders.setdefault(new.class_name, SortedIndex()).add(encode_score(new.next_ms) + collection_id)
        self.changed.clear()
        self.earliest_ms = self.next_ms()

    def next_ms(self, skipped: Container[str] = ()) -> float:
        """Return the time of the next timer, or infinity. The objects of the classes `skipped` are left out."""
        firsts = (order.between(0, 1)[0] for name, order in self._orders.items() if name not in skipped)
        return min((self.entries[each[SCORE_LENGTH:]].next_ms for each in firsts), default=math.inf)

    def due(self, now_ms: int, skipped: Container[str]) -> Iterator[Iterator[str]]:
        """Yield for each class the keys of its objects with a due timer, earliest first."""
        for name, order in self._orders.items():
            if name not in skipped:
                found = order.ascending("", encode_score(now_ms) + MAX_SUFFIX)
                yield (self.entries[each[SCORE_LENGTH:]].key for each in found)


def _entry_of(collection_id: str, members: CommittedCollection | None) -> _Entry | None:
    if members is None or not members.count or collection_id[0] != SORTED_SET:
        return None
    key = members.key_name.split("/", 2)[2]
    if not key.endswith(DUE_SUFFIX) or (parts := OBJECT_KEY.fullmatch(key.removesuffix(DUE_SUFFIX))) is None:
        return None
    first = members.get(members.order.between(0, 1)[0][SCORE_LENGTH:]) or "0"
    pending = count_up_to(members.order, sys.float_info.max)
    return _Entry(parts[1], parts[0], max(float(first), 0.0), pending, members.count - pending)
