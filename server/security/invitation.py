"""The invitations that a node has issued (`protocol.net.invitation`). Each admits one new node."""

import hashlib
import secrets
import threading
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from actors.runtime.clock import now
from protocol.net.errors import ClusterError
from protocol.net.invitation import HALF_BYTES

VALID_S: Final = 3600.0
REMEMBERED_MAX: Final = 1000
"""Maximum number of invitations remembered, including used and expired ones. A new one evicts the oldest."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Issued:
    until: float
    disk: str = ""
    """The disk id of the node that has used the invitation; empty while it is unused."""


class IssuedInvitations:
    """The invitations that this process has issued, by the digests of their secrets; thread-safe.

    They are kept in memory only, so a restart invalidates all of them.
    """

    def __init__(self, clock: Callable[[], float] = now) -> None:
        self._clock: Final = clock
        self._issued: Final[OrderedDict[str, _Issued]] = OrderedDict()
        self._lock: Final = threading.Lock()

    def make(self) -> str:
        """Issue an invitation, and return its secret."""
        secret = secrets.token_hex(HALF_BYTES)
        with self._lock:
            self._issued[_digest(secret)] = _Issued(until=self._clock() + VALID_S)
            if len(self._issued) > REMEMBERED_MAX:
                self._issued.popitem(last=False)
        return secret

    def use(self, secret: str, disk: str) -> None:
        """Redeem an invitation for the node with the id `disk`, which alone may use it again; raises ClusterError."""
        with self._lock:
            made = self._issued.get(_digest(secret))
            if made is None:
                raise ClusterError("unknown invitation: this node has restarted since, or did not issue it")
            if made.disk == disk:
                return
            if made.disk:
                raise ClusterError("the invitation was already used by another node; each is valid once")
            if self._clock() > made.until:
                raise ClusterError(f"the invitation has expired; each is valid for {VALID_S / 60:.0f} minutes")
            self._issued[_digest(secret)] = replace(made, disk=disk)


def _digest(secret: str) -> str:
    """Hash a secret for use as a lookup key, so that lookup timing reveals nothing about valid secrets."""
    return hashlib.sha256(secret.encode()).hexdigest()
