"""HTTP Basic authentication for the metrics endpoint, with throttling of password guessing."""

import base64
import binascii
import hashlib
import threading
import time
from collections.abc import Callable
from typing import Final, TypeAlias

AUTH_DELAY_S: Final = 1.0
"""Delay in seconds before a wrong password is rejected."""

ATTEMPTS_MAX: Final = 8
"""Maximum number of concurrent attempts with new credentials. At the limit, only previously accepted ones are
checked.
"""

KNOWN_MAX: Final = 100

Admit: TypeAlias = Callable[[str, str], bool]
"""Predicate that takes a user name and a password, and returns True if they match. Raises NotPermittedError."""


class NotPermittedError(Exception):
    """The password is right, but its user may not read the metrics. The message says what is missing."""


class TooManyAttemptsError(Exception):
    """Too many failed logins are being delayed for another attempt to be checked."""


class BasicAuth:
    """Thread-safe credential check. A flood of guesses cannot lock out a client that logged in before, like
    Prometheus.
    """

    def __init__(self, admit: Admit) -> None:
        self._admit: Final = admit
        self._slots: Final = threading.Semaphore(ATTEMPTS_MAX)
        self._known: Final[set[bytes]] = set()

    def admits(self, authorization: str) -> bool:
        """Check an `Authorization` header. A wrong password returns False after a delay. Raises
        TooManyAttemptsError or NotPermittedError.
        """
        given = credentials_in(authorization)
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


def credentials_in(authorization: str) -> tuple[str, str] | None:
    """Parse the user name and password from a Basic `Authorization` header (RFC 7617); None if it is malformed."""
    scheme, _, given = authorization.partition(" ")
    if scheme.lower() != "basic":
        return None
    try:
        user, _, password = base64.b64decode(given, validate=True).decode().partition(":")
    except binascii.Error, UnicodeDecodeError:
        return None
    return user, password
