"""Which keys end when, so that those that are overdue are found without looking at all the others."""

import heapq
from itertools import islice
from typing import Final

_IDLE_SECONDS_MAX: Final = 1000


class ExpiryIndex:
    """The names of records that have a deadline, together for each second, in the order in which they came.

    Those that came last are found first. So the disk, which keeps them by name, removes neighbours together where names
    were given in some order; and what was removed lies at the end of a dictionary, where `popitem` forgets it.
    """

    def __init__(self) -> None:
        self._names: dict[int, dict[str, None]] = {}
        self._seconds: list[int] = []
        """A heap of those that have names, and of some that had."""
        self.count = 0

    def add(self, name: str, expires_at_ms: int) -> None:
        """Take note of a record that is not noted yet."""
        second = expires_at_ms // 1000
        names = self._names.get(second)
        if names is None:
            names = self._names[second] = {}
            self._push(second)
        names[name] = None
        self.count += 1

    def _push(self, second: int) -> None:
        """Keys that are given a new deadline again and again would leave a second behind each time."""
        if len(self._seconds) > 2 * len(self._names) + _IDLE_SECONDS_MAX:
            self._seconds = list(self._names)
            heapq.heapify(self._seconds)
        else:
            heapq.heappush(self._seconds, second)

    def remove(self, name: str, expires_at_ms: int) -> None:
        """Forget a record that is noted."""
        second = expires_at_ms // 1000
        names = self._names[second]
        del names[name]
        if not names:
            del self._names[second]
        self.count -= 1

    def expired(self, now_ms: int, limit: int) -> list[str]:
        """Names whose second is over, the oldest seconds first."""
        found: list[str] = []
        looked_at: list[int] = []
        while self._seconds and self._seconds[0] < now_ms // 1000 and len(found) < limit:
            second = heapq.heappop(self._seconds)
            if second in self._names and second not in looked_at[-1:]:
                looked_at.append(second)
                found += self._last(second, limit - len(found))
        for second in looked_at:
            heapq.heappush(self._seconds, second)
        return found

    def _last(self, second: int, limit: int) -> list[str]:
        names = self._names[second]
        last, _ = names.popitem()
        names[last] = None
        return list(islice(reversed(names), limit))
