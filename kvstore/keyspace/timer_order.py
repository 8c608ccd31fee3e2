"""The order of one object's timers, in which its calls from `call_on` can be found without a scan.

A call that has not been tried is always due. Its score only gives its place among the calls, and lies in the future
after cluster time has stepped back.
"""

import re
from collections.abc import Iterable
from typing import Final

from kvstore.keyspace.sorted_index import MAX_SUFFIX, SCORE_LENGTH, SortedIndex, encode_score

_CALL_ID: Final = re.compile("([0-9a-f]{11,12})-[^-]*-[^-]*")


def call_ms(sort_key: str) -> int:
    """Return the score of a call that has not been tried, or 0 for another timer. A call's ID starts with its score."""
    id_ms = int(found[1], 16) if (found := _CALL_ID.fullmatch(sort_key, SCORE_LENGTH)) else 0
    return id_ms if sort_key.startswith(encode_score(id_ms)) else 0


class TimerOrder(SortedIndex):
    """A sorted index that keeps a second index of the calls in it. It takes over the content of `order`."""

    __slots__ = ("calls",)

    def __init__(self, order: SortedIndex, calls: SortedIndex | None = None) -> None:
        self.count, self._chunks, self._lasts, self._own = order.count, order._chunks, order._lasts, order._own
        self.calls: Final = calls or SortedIndex.of([each for chunk in self._chunks for each in filter(call_ms, chunk)])

    def view(self) -> TimerOrder:
        """Return a copy-on-write copy of both indexes."""
        return TimerOrder(super().view(), self.calls.view())

    def update(self, removed: Iterable[str], added: list[str]) -> None:
        """Remove and insert timers one at a time, because a merge would bypass the index of calls."""
        for text in removed:
            self.remove(text)
        for text in added:
            self.add(text)

    def add(self, text: str) -> None:
        """Insert a timer."""
        super().add(text)
        if call_ms(text):
            self.calls.add(text)

    def remove(self, text: str) -> None:
        """Remove a timer."""
        super().remove(text)
        if call_ms(text):
            self.calls.remove(text)

    def forget(self, count: int) -> None:
        """Free at least `count` strings of each index."""
        super().forget(count)
        self.calls.forget(count)


def first_call(order: SortedIndex) -> str:
    """Return the sort key of an object's first call; empty if it has none."""
    return next(filter(call_ms, _candidates(order).ascending("", MAX_SUFFIX)), "")


def last_call(order: SortedIndex, low: str) -> str:
    """Return the sort key of an object's last call; empty if it has none from `low` on."""
    return next(filter(call_ms, _candidates(order).descending(low, MAX_SUFFIX)), "")


def _candidates(order: SortedIndex) -> SortedIndex:
    # A sorted set that the current batch has created has no index of calls yet.
    return order.calls if isinstance(order, TimerOrder) else order
