"""The delay of the reply to a failed authentication, which slows down password guessing."""

from collections.abc import Mapping
from typing import Final

from kvstore.connections.client_connection import ClientConnection
from messages.ids import Instant

DELAY_S: Final = 0.5
DELAY_PER_CLIENT_S: Final = 0.1
"""Additional delay for each other client that is being delayed, in seconds."""

DELAY_MAX_S: Final = 3.0
"""Maximum delay in seconds, so that every client gets a reply within 4 s."""


class AuthDelay:
    """The connections that are paused after a failed authentication, each with the time at which it resumes."""

    def __init__(self) -> None:
        self._until: Final[dict[int, Instant]] = {}

    def wait(self, connection: int, now: Instant) -> None:
        """Start the delay for a connection, unless it is already delayed."""
        if connection not in self._until:
            self._until[connection] = Instant(now + min(DELAY_S + DELAY_PER_CLIENT_S * len(self._until), DELAY_MAX_S))

    def expired(self, now: Instant, clients: Mapping[int, ClientConnection]) -> list[int]:
        """Resume the clients whose delay has passed, and return their connections."""
        expired = [connection for connection, until in self._until.items() if until <= now]
        for connection in expired:
            del self._until[connection]
            if connection in clients:
                clients[connection].end_auth_delay()
        return expired

    def __bool__(self) -> bool:
        """Return True if any connection is delayed."""
        return bool(self._until)
