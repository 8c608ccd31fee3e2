"""Who may look at a node's figures: who knows a user's password, and not who guesses at them."""

import base64
import binascii
import hashlib
import threading
import time
from collections.abc import Callable
from typing import Final, TypeAlias

AUTH_DELAY_S: Final = 1.0
"""Who gives a wrong password waits for so long until he hears of it."""

ATTEMPTS_MAX: Final = 8
"""So many may wait for that; meanwhile only passwords are looked at that were right before."""

KNOWN_MAX: Final = 100

Admit: TypeAlias = Callable[[str, str], bool]
"""Whether somebody with that name and password may look."""


class TooManyAttemptsError(Exception):
    """Too many guess at passwords for another one to be looked at."""


class BasicAuth:
    """Any thread may ask. Who guesses fast keeps nobody out who was let in before, such as Prometheus."""

    def __init__(self, admit: Admit) -> None:
        self._admit: Final = admit
        self._slots: Final = threading.Semaphore(ATTEMPTS_MAX)
        self._known: Final[set[bytes]] = set()

    def admits(self, authorization: str) -> bool:
        """Whether that header of a request names a user who may look; late, when it does not. Raises CrowdedError."""
        given = _credentials(authorization)
        if given is None:
            return False
        digest = hashlib.sha256(authorization.encode()).digest()
        if digest in self._known and self._admit(*given):
            return True
        if not self._slots.acquire(blocking=False):
            raise TooManyAttemptsError
        try:
            if not self._admit(*given):
                self._known.discard(digest)
                time.sleep(AUTH_DELAY_S)
                return False
        finally:
            self._slots.release()
        if len(self._known) >= KNOWN_MAX:
            self._known.clear()
        self._known.add(digest)
        return True


def _credentials(authorization: str) -> tuple[str, str] | None:
    """Name and password, as HTTP has them (RFC 7617)."""
    scheme, _, given = authorization.partition(" ")
    if scheme.lower() != "basic":
        return None
    try:
        user, _, password = base64.b64decode(given, validate=True).decode().partition(":")
    except (binascii.Error, UnicodeDecodeError):
        return None
    return user, password
