"""The store's port `clock`: cluster time in microseconds, with which each script, transaction and method begins.

A relative TTL counts from a reading too. Other commands execute at the latest time that the leader knows.
"""

from collections import deque
from collections.abc import Callable, Iterable
from typing import Final

from msgspec import Struct

from messages.kvstore.store import TimeOfDay

_ROUNDING_US: Final = 1000
"""The precision of `TimeOfDay`, which is rounded down. A smaller step back is only a difference in that rounding."""

_LOOKS_MAX: Final = 100
"""The looks at the clock that may wait for its next microsecond. A virtual clock stands still."""


class ClockRead(Struct, frozen=True):
    """The trail's record of a reading, in microseconds since 1970."""

    unix_us: int


class RequestClock:
    """Cluster time as it passes on the monotonic clock `now`. Readings ascend strictly, except after a correction.

    A request that comes within the same microsecond waits for the next one. `record` writes to the trail.
    """

    def __init__(
        self, now: Callable[[], float] = float, record: Callable[[str, str, object], None] | None = None
    ) -> None:
        self._now: Final = now
        self._record: Final = record
        self._offset_us = 0
        self.latest_us = 0
        """The latest reading; 0 if there has been none since the last correction."""

    def follow(self, time: TimeOfDay, *, is_correction: bool) -> None:
        """Count from this cluster time. Only a correction lets the readings go back."""
        offset_us = time.unix_ms * 1000 - round(time.at * 1e6)
        if not 0 < self._offset_us - offset_us < _ROUNDING_US:
            self._offset_us = offset_us
        if is_correction:
            self.latest_us = 0

    def peek(self, least_us: int) -> int:
        """Return the time, or `least_us` if that is later. The store may decide by it only after `take`."""
        least_us, looks = max(self.latest_us + 1, least_us), 1
        while (unix_us := int(self._now() * 1e6) + self._offset_us) == least_us - 1 and looks < _LOOKS_MAX:
            looks += 1
        return max(unix_us, least_us)

    def take(self, unix_us: int) -> int:
        """Make a result of `peek` the next reading, and return that."""
        self.latest_us = unix_us
        if self._record is not None:
            self._record("clock", "read", ClockRead(unix_us))
        return unix_us


class ReplayedClock(RequestClock):
    """A clock whose readings are the recorded ones, as long as the trail has any."""

    def __init__(self, recorded: Iterable[ClockRead], record: Callable[[str, str, object], None]) -> None:
        super().__init__(record=record)
        self._recorded: Final = deque(recorded)

    def take(self, unix_us: int) -> int:
        """Return the next recorded reading."""
        return super().take(self._recorded.popleft().unix_us if self._recorded else unix_us)
