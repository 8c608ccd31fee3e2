"""The cluster's secret, by which nodes prove that they are members, and the seeds from which it starts.

A new data directory has a random *seed*, and its disk id is the seed's hash. Disk ids are public, so only the seed
proves ownership of a directory. The initial members derive the secret from their seeds. A member sends the secret to a
peer that presents the seed of a member's directory: a node that has just joined, or a slow initial member.

The secret is independent of the password, and is kept in `node.json` alone. From data version `PROVEN_LINKS` on, both
ends of a link sign the other's nonce with it. A cluster that identifies nodes by their keys needs none of this.
"""

import hashlib
import hmac
import secrets
from collections.abc import Iterable

import msgspec

from protocol.net.hello import LinkRequest, Refusal, Welcome


def new_secret() -> str:
    """Return a random secret or seed."""
    return secrets.token_hex(32)


def new_nonce() -> str:
    """Return a random nonce, for one handshake."""
    return secrets.token_hex(16)


def disk_of(seed: str) -> str:
    """Return the disk id of the data directory that has this seed."""
    return _signature(seed, "disk")[:32]


def secret_from(seeds: Iterable[str]) -> str:
    """Return the secret of a cluster whose initial members have these seeds."""
    return _signature("".join(sorted(seeds)), "cluster")


def request_proof(secret: str, request: LinkRequest, challenge: str) -> str:
    """Return the proof of a link's dialer. It names the receiver, so that it opens no link to another node."""
    sender = request.sender
    return _signature(secret, "request", challenge, sender.node, sender.address, request.to, request.lane)


def reply_proof(secret: str, request: LinkRequest, reply: Welcome | Refusal) -> str:
    """Return the proof of a reply to `request`. It covers what the dialer acts on."""
    said: tuple[str, ...]
    if isinstance(reply, Welcome):
        said = ("welcome", reply.sender.node, reply.sender.process)
    else:
        said = ("refusal", str(reply.is_final), reply.original)
    return _signature(secret, *said, request.nonce, request.sender.node, request.sender.process)


def is_same(given: str, expected: str) -> bool:
    """Compare two proofs or passwords in constant time."""
    return hmac.compare_digest(given.encode(), expected.encode())


def _signature(key: str, *parts: str) -> str:
    return hmac.new(key.encode(), msgspec.json.encode(parts), hashlib.sha256).hexdigest()
