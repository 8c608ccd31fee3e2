"""Invitations: tokens with a member's address, the data to authenticate it, and a single-use secret valid for an hour.

```
db1:7001/0a09f575...8ddf50/xW3kq...9A
address  fingerprint       32 bytes in Base64 (RFC 4648 §5): the issuer's disk id, and the secret
```

The disk id is derived from the issuer's key (`server.security.ca`), so the new node can verify the issuer before it
sends the secret. The fingerprint is that of the CA certificate, like `openssl x509 -fingerprint -sha256` without
colons.
"""

import base64
import hashlib
import re
import secrets
import threading
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from actors.runtime.clock import now
from server.net.address import HostPort
from server.net.errors import ClusterError

VALID_S: Final = 3600.0
REMEMBERED_MAX: Final = 1000
"""Maximum number of invitations remembered, including used and expired ones. A new one evicts the oldest."""

_HALF_BYTES: Final = 16
_FORM: Final = re.compile(r"(?P<address>[^/]+)/(?P<authority>[0-9a-f]{64})/(?P<rest>[\w-]{43})", re.ASCII)


@dataclass(frozen=True, slots=True, kw_only=True)
class Invitation:
    """A parsed invitation. `authority` is the CA fingerprint, and `host` the issuer's disk id.

    Both are hexadecimal, as is `secret`.
    """

    address: HostPort
    authority: str
    host: str
    secret: str

    def __str__(self) -> str:
        rest = base64.urlsafe_b64encode(bytes.fromhex(self.host + self.secret)).rstrip(b"=").decode("ascii")
        return f"{self.address}/{self.authority}/{rest}"

    @classmethod
    def parse(cls, text: str) -> Invitation:
        """Parse the last word of `text`, so that the whole output of `typed-raft invite` works; raises ClusterError."""
        found = _FORM.fullmatch("".join(text.split()[-1:]))
        if found is None:
            raise ClusterError("Invalid invitation: pass the whole line that `typed-raft invite` has printed.")
        rest = base64.urlsafe_b64decode(found["rest"] + "=")
        return cls(
            address=HostPort.parse(found["address"]),
            authority=found["authority"],
            host=rest[:_HALF_BYTES].hex(),
            secret=rest[_HALF_BYTES:].hex(),
        )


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
        secret = secrets.token_hex(_HALF_BYTES)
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
