"""An invitation: whom to ask, how to know that it is he, and a secret that is good once, for an hour.

```
db1:7001/0a09f575...8ddf50/xW3kq...9A
address  fingerprint       32 bytes in Base64 (RFC 4648 §5): the name of the directory that has made it, and the secret
```

That name follows from the key of whoever has made it (`server.security.ca`), so a newcomer says the secret to nobody
else. The fingerprint is that of the authority, as `openssl x509 -fingerprint -sha256` has it, without colons.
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

from actors.clock import now
from server.net.address import Address
from server.net.errors import ClusterError

VALID_S: Final = 3600.0
REMEMBERED_MAX: Final = 1000
"""So many are known, good or not; when one more is made, the oldest is forgotten."""

_HALF_BYTES: Final = 16
_FORM: Final = re.compile(r"(?P<address>[^/]+)/(?P<authority>[0-9a-f]{64})/(?P<rest>[\w-]{43})", re.ASCII)


@dataclass(frozen=True, slots=True, kw_only=True)
class Invitation:
    """`authority` is the fingerprint, `host` the directory of who has made it; both are hexadecimal, as the secret."""

    address: Address
    authority: str
    host: str
    secret: str

    def __str__(self) -> str:
        rest = base64.urlsafe_b64encode(bytes.fromhex(self.host + self.secret)).rstrip(b"=").decode("ascii")
        return f"{self.address}/{self.authority}/{rest}"

    @classmethod
    def parse(cls, text: str) -> "Invitation":
        """The last word of a text, so that all that `typed-raft invite` prints will do; raises ClusterError."""
        found = _FORM.fullmatch("".join(text.split()[-1:]))
        if found is None:
            raise ClusterError("This is no invitation: give all of the line that `typed-raft invite` has printed.")
        rest = base64.urlsafe_b64decode(found["rest"] + "=")
        return cls(
            address=Address.parse(found["address"]),
            authority=found["authority"],
            host=rest[:_HALF_BYTES].hex(),
            secret=rest[_HALF_BYTES:].hex(),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class _Issued:
    until: float
    guest: str = ""
    """The directory that has used it."""


class IssuedInvitations:
    """Those that this process has made, by the digests of their secrets; any thread may use them.

    They are nowhere else: when the process ends, none of them is good any more.
    """

    def __init__(self, clock: Callable[[], float] = now) -> None:
        self._clock: Final = clock
        self._made: Final[OrderedDict[str, _Issued]] = OrderedDict()
        self._lock: Final = threading.Lock()

    def make(self) -> str:
        """The secret of a new one."""
        secret = secrets.token_hex(_HALF_BYTES)
        with self._lock:
            self._made[_digest(secret)] = _Issued(until=self._clock() + VALID_S)
            if len(self._made) > REMEMBERED_MAX:
                self._made.popitem(last=False)
        return secret

    def use(self, secret: str, guest: str) -> None:
        """Let the directory `guest` come, as often as it likes, and nobody else ever; raises ClusterError."""
        with self._lock:
            made = self._made.get(_digest(secret))
            if made is None:
                raise ClusterError(
                    "the invitation is not known here: this node was started again since, or never made it"
                )
            if made.guest == guest:
                return
            if made.guest:
                raise ClusterError("the invitation was used already, by another node; each is good once")
            if self._clock() > made.until:
                raise ClusterError(f"the invitation has expired; each is good for {VALID_S / 60:.0f} minutes")
            self._made[_digest(secret)] = replace(made, guest=guest)


def _digest(secret: str) -> str:
    """So nobody can learn a secret by how long it takes to look for it."""
    return hashlib.sha256(secret.encode()).hexdigest()
