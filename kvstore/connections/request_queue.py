"""The input of one client connection: its parser, and the requests that have not started yet."""

from collections import deque
from enum import Enum, auto
from typing import Final

from protocol.resp.parser import Limits, ProtocolError, Request, RequestParser


class Attempt(Enum):
    """The reason why a request starts. Monitors see only its first attempt."""

    FIRST = auto()
    AFTER_AUTH_DELAY = auto()
    """Its password was wrong. The users may have changed since; if not, it gets the error now."""
    WITH_RESOLVED_IDS = auto()
    """It is an XREAD whose `$` the leader has replaced by stream IDs."""


class RequestQueue:
    """The parsed requests of one connection, up to its first protocol error."""

    def __init__(self) -> None:
        self._parser: Final = RequestParser()
        self.queued: Final[deque[Request]] = deque()
        """Requests that were parsed and have not started yet."""
        self.attempt = Attempt.FIRST
        """That of the next request."""
        self.unbatched = 0
        """Number of requests to send one by one, because they form no batch, or were rejected as one."""
        self.received = 0
        """Total number of requests parsed on this connection."""
        self.protocol_error: str | None = None
        """The protocol error in the bytes after the last valid request, if any."""

    @property
    def position(self) -> int:
        """The position on the connection, counted from 1, of the request that is being started."""
        return self.received - len(self.queued)

    def receive(self, data: bytes, limits: Limits) -> None:
        """Parse bytes from the client, split at any point. Everything after a protocol error is ignored."""
        if self.protocol_error is not None:
            return
        try:
            found = self._parser.receive(data, limits)
        except ProtocolError as error:
            found, self.protocol_error = error.found, str(error)
        self.queued.extend(found)
        self.received += len(found)
