"""Who has given a wrong password, and hears of it later: so guessing takes long."""

from collections.abc import Mapping
from typing import Final

from kvstore.session.session import Session
from messages.ids import Instant

DELAY_S: Final = 0.5
DELAY_PER_CLIENT_S: Final = 0.1
"""For each other client that waits for it."""

DELAY_MAX_S: Final = 3.0
"""A client is answered within 4 s, whatever has happened."""


class AuthDelay:
    """By connection, until when nothing more is done for a client."""

    def __init__(self) -> None:
        self._until: Final[dict[int, Instant]] = {}

    def wait(self, connection: int, now: Instant) -> None:
        """This one has just guessed, or still waits for that."""
        if connection not in self._until:
            self._until[connection] = Instant(now + min(DELAY_S + DELAY_PER_CLIENT_S * len(self._until), DELAY_MAX_S))

    def expired(self, now: Instant, sessions: Mapping[int, Session]) -> list[int]:
        """Those who have waited long enough, and may go on; each once."""
        expired = [connection for connection, until in self._until.items() if until <= now]
        for connection in expired:
            del self._until[connection]
            if connection in sessions:
                sessions[connection].end_auth_delay()
        return expired

    def __bool__(self) -> bool:
        """Whether anybody waits."""
        return bool(self._until)
