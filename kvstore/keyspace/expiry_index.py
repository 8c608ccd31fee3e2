"""An index of keys by expiry time, so that active expiry finds expired keys without scanning the keyspace."""

import heapq
from itertools import islice
from typing import Final

_STALE_SECONDS_MAX: Final = 1000


class ExpiryIndex:
    """The record names of all keys with a TTL, in one bucket per second of expiry time.

    Within a bucket, the names added last are returned first. If keys were written in name order, the snapshot on disk
    thus deletes neighbouring rows together; and the deleted slots are at the end of the dictionary, where `popitem`
    reclaims them.
    """

    def __init__(self) -> None:
        self._names: dict[int, dict[str, None]] = {}
        self._seconds: list[int] = []
        """A min-heap of the seconds that have a bucket. It may also hold seconds whose bucket is gone."""
        self.count = 0
        self._total_ms = 0

    def average_ttl_ms(self, now_ms: int) -> int:
        """Return the mean time until expiry, or 0 if the index is empty."""
        return max(self._total_ms // (self.count or 1) - now_ms, 0)

    def add(self, name: str, expires_at_ms: int) -> None:
        """Add a record that is not in the index yet."""
        second = expires_at_ms // 1000
        names = self._names.get(second)
        if names is None:
            names = self._names[second] = {}
            self._push(second)
        names[name] = None
        self.count += 1
        self._total_ms += expires_at_ms

    def _push(self, second: int) -> None:
        """Push a second onto the heap; rebuild the heap if repeated TTL updates have left too many stale
        seconds in it.
        """
        if len(self._seconds) > 2 * len(self._names) + _STALE_SECONDS_MAX:
            self._seconds = list(self._names)
            heapq.heapify(self._seconds)
        else:
            heapq.heappush(self._seconds, second)

    def remove(self, name: str, expires_at_ms: int) -> None:
        """Remove a record that is in the index."""
        second = expires_at_ms // 1000
        names = self._names[second]
        del names[name]
        if not names:
            del self._names[second]
        self.count -= 1
        self._total_ms -= expires_at_ms

    def expired(self, now_ms: int, limit: int) -> list[str]:
        """Return up to `limit` record names from the seconds that have fully elapsed, oldest second first."""
        found: list[str] = []
        visited: list[int] = []
        while self._seconds and self._seconds[0] < now_ms // 1000 and len(found) < limit:
            second = heapq.heappop(self._seconds)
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
