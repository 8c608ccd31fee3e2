"""An index of keys by expiry time, so that active expiry finds expired keys without scanning the keyspace."""

import heapq
from itertools import islice
from typing import Final

_STALE_SECONDS_MAX: Final = 1000
_SPAN_S: Final = 256
"""Seconds in a span. Python shares the integers up to 256, so an offset within a span takes no memory."""
_SPAN_NAMES_MAX: Final = 4096
"""Maximum number of names in a span. Splitting that many takes about a millisecond."""


class ExpiryIndex:
    """The record names of all keys with a TTL, by the second of their expiry, as in a hierarchical timing wheel.

    A bucket for one second takes more memory than a small key. So names first share a *span* of minutes, which is split
    into buckets when it is full or due. A second that has a bucket has no names in a span.

    Within a bucket, the names added last are returned first. If keys were written in name order, the snapshot on disk
    thus deletes neighbouring rows together; and the deleted slots are at the end of the dictionary, where `popitem`
    reclaims them.
    """

    def __init__(self) -> None:
        self._names: dict[int, dict[str, None]] = {}
        self._spans: dict[int, dict[str, int]] = {}
        """The spans by their first second. Each maps a name to the offset of its second."""
        self._seconds: list[int] = []
        """A min-heap of the seconds at which a bucket or span begins. It may also hold those of former ones."""
        self.count = 0
        self._total_ms = 0

    def average_ttl_ms(self, now_ms: int) -> int:
        """Return the mean time until expiry, or 0 if the index is empty."""
        return max(self._total_ms // (self.count or 1) - now_ms, 0)

    def add(self, name: str, expires_at_ms: int) -> None:
        """Add a record that is not in the index yet."""
        second = expires_at_ms // 1000
        if second in self._names:
            self._names[second][name] = None
        else:
            start = second - second % _SPAN_S
            span = self._spans.get(start)
            if span is None:
                span = self._spans[start] = {}
                self._push(start)
            span[name] = second - start
            if len(span) >= _SPAN_NAMES_MAX:
                self._split(start)
        self.count += 1
        self._total_ms += expires_at_ms

    def _split(self, start: int) -> None:
        for name, offset in self._spans.pop(start).items():
            second = start + offset
            if second not in self._names:
                self._names[second] = {}
                heapq.heappush(self._seconds, second)
            self._names[second][name] = None

    def _push(self, second: int) -> None:
        """Push a second onto the heap; rebuild the heap if repeated TTL updates have left too many stale
        seconds in it.
        """
        if len(self._seconds) > 2 * (len(self._names) + len(self._spans)) + _STALE_SECONDS_MAX:
            self._seconds = [*self._names, *self._spans]
            heapq.heapify(self._seconds)
        else:
            heapq.heappush(self._seconds, second)

    def remove(self, name: str, expires_at_ms: int) -> None:
        """Remove a record that is in the index."""
        second = expires_at_ms // 1000
        table = self._names if second in self._names else self._spans
        start = second if table is self._names else second - second % _SPAN_S
        del table[start][name]
        if not table[start]:
            del table[start]
        self.count -= 1
        self._total_ms -= expires_at_ms

    def expired(self, now_ms: int, limit: int) -> list[str]:
        """Return up to `limit` record names from the seconds that have fully elapsed, oldest second first."""
        found: list[str] = []
        visited: list[int] = []
        while self._seconds and self._seconds[0] < now_ms // 1000 and len(found) < limit:
            second = heapq.heappop(self._seconds)
            if second in self._spans:
                self._split(second)
            if second in self._names and second not in visited[-1:]:
                visited.append(second)
                found += self._last(second, limit - len(found))
        for second in visited:
            heapq.heappush(self._seconds, second)
        return found

    def _last(self, second: int, limit: int) -> list[str]:
        names = self._names[second]
        last, _ = names.popitem()
        names[last] = None
        return list(islice(reversed(names), limit))
