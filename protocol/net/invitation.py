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
import re
from dataclasses import dataclass
from typing import Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError

HALF_BYTES: Final = 16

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
            host=rest[:HALF_BYTES].hex(),
            secret=rest[HALF_BYTES:].hex(),
        )
