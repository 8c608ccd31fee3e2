"""Backpressure for one client connection: bounds its requests in flight, its queued requests and its unread output."""

from dataclasses import dataclass
from typing import Final

IN_FLIGHT_MAX: Final = 10_000
"""Default for the maximum number of requests that one connection has in flight."""

UNREAD_MAX: Final = 8 * 1024 * 1024
"""Backpressure threshold in bytes: with this much unread output, the client's next requests wait until it drains."""

SHORT_REPLY_MAX: Final = 64 * 1024
"""Maximum size of a reply, in bytes, that lets the window of requests in flight grow; a longer one resets it to 1."""

QUEUED_REQUESTS_MAX: Final = 100_000
"""Number of queued requests at which reading pauses even if the client is blocked."""

_DOUBLINGS_MAX: Final = 16
"""Maximum number of times that the reply to one batch of requests doubles the window."""


@dataclass(slots=True, kw_only=True)
class Backpressure:
    """The flow control state of one connection.

    A connection starts a request only while fewer than `window` are in flight and `unread_bytes` is below `UNREAD_MAX`.
    The size of a reply is not known in advance, so the window doubles with each short reply and drops to 1 after a
    long one. The connection compares the fields directly, which saves a method call per request.
    """

    window: int
    """The current limit on requests in flight, at most `window_max`."""
    window_max: int
    unread_bytes: int = 0
    """Bytes sent to the client since its output buffer was last reported as drained."""

    def grow(self, replies: int) -> None:
        """Double the window once for each of `replies` short replies, up to `window_max`."""
        self.window = min(self.window << min(replies, _DOUBLINGS_MAX), self.window_max)

    def shrink(self) -> None:
        """Allow only one request in flight, after a long reply or a rejected batch."""
        self.window = 1

    def should_pause_reading(self, queued: int, *, is_blocking: bool) -> bool:
        """Return True if the socket should not be read while `queued` requests, at least one, wait to start.

        A blocked client is read up to `QUEUED_REQUESTS_MAX`, to notice a disconnect. A client that sends a whole
        pipeline before it reads causes no deadlock: `server.net.clients` keeps its input unparsed during the pause.
        """
        return not is_blocking or queued >= QUEUED_REQUESTS_MAX
