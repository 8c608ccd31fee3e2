"""Requests for one replica, so many at a time that all their answers find room at the simulator's end."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from typing import Final

from simulator.real.sockets import buffer_cost

_STALL_TIMEOUT_S: Final = 0.05
"""When none is answered for so long, one more is sent: whoever answers nothing fills no buffer."""


class PacedRequests:
    """First come, first sent; as many at a time as have answers of `buffer_bytes`."""

    def __init__(self, buffer_bytes: float) -> None:
        self._buffer_bytes: Final = buffer_bytes
        self._largest_bytes = 0
        """Of all requests, and so of all answers: what is read was written."""
        self._waiting: Final[deque[bytes]] = deque()
        self._open = 0
        self._changed_at = 0.0
        """When the number of open requests was another."""

    def __len__(self) -> int:
        """How many were not sent."""
        return len(self._waiting)

    def add(self, payload: bytes) -> None:
        """A client asks."""
        self._largest_bytes = max(self._largest_bytes, buffer_cost(payload))
        self._waiting.append(payload)

    def clear(self) -> None:
        """The replica is gone, and what waits for it is lost."""
        self._waiting.clear()

    def due(self, now: float, unanswered: int) -> Iterator[bytes]:
        """What is to be sent now; `unanswered` counts those that wait here, too."""
        while self._waiting:
            open_now = unanswered - len(self._waiting)
            if open_now != self._open:
                self._open, self._changed_at = open_now, now
            if self._is_enough(open_now) and now < self._changed_at + _STALL_TIMEOUT_S:
                return
            yield self._waiting.popleft()

    def _is_enough(self, unanswered: int) -> bool:
        return unanswered > 0 and unanswered * self._largest_bytes >= self._buffer_bytes
