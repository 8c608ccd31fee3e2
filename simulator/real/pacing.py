"""Flow control for client requests to one replica, so that its replies fit in the simulator's socket buffer."""

from collections import deque
from collections.abc import Iterator
from typing import Final

from simulator.real.sockets import buffer_cost

_STALL_TIMEOUT_S: Final = 0.05
"""Seconds without a reply after which one more request is sent anyway: a replica that never replies fills no buffer."""


class PacedRequests:
    """FIFO queue that limits requests in flight so that their replies take about `buffer_bytes` at most."""

    def __init__(self, buffer_bytes: float) -> None:
        self._buffer_bytes: Final = buffer_bytes
        self._largest_bytes = 0
        """Buffer cost of the largest request. It also bounds replies, since a get only returns what a put wrote."""
        self._waiting: Final[deque[bytes]] = deque()
        self._open = 0
        self._changed_at = 0.0
        """Time at which the number of requests in flight last changed."""

    def __len__(self) -> int:
        """Return the number of queued requests that have not been sent."""
        return len(self._waiting)

    def add(self, payload: bytes) -> None:
        """Queue a client request."""
        self._largest_bytes = max(self._largest_bytes, buffer_cost(payload))
        self._waiting.append(payload)

    def clear(self) -> None:
        """Discard all queued requests after the replica has exited."""
        self._waiting.clear()

    def due(self, now: float, unanswered: int) -> Iterator[bytes]:
        """Yield the requests that may be sent now; `unanswered` includes those still in this queue."""
        while self._waiting:
            open_now = unanswered - len(self._waiting)
            if open_now != self._open:
                self._open, self._changed_at = open_now, now
            if self._is_enough(open_now) and now < self._changed_at + _STALL_TIMEOUT_S:
                return
            yield self._waiting.popleft()

    def _is_enough(self, unanswered: int) -> bool:
        return unanswered > 0 and unanswered * self._largest_bytes >= self._buffer_bytes
