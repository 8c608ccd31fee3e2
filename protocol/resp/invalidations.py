"""The invalidation messages of client-side caching, in the encodings of Redis."""

from collections.abc import Sequence
from typing import Final

from protocol.resp import replies
from protocol.resp.replies import Protocol

PUSH: Final = ">2\r\n$10\r\ninvalidate\r\n"
"""The start of an invalidation in RESP3. An array of keys follows, or null for all keys."""
MESSAGE: Final = "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"
"""The start of an invalidation for a subscribed RESP2 connection."""


def encode(keys: Sequence[str] | None, protocol: Protocol) -> str:
    """Return the message that invalidates these keys, or all keys for None."""
    value = replies.null(protocol) if keys is None else replies.array([replies.bulk(key) for key in keys])
    return (PUSH if protocol == 3 else MESSAGE) + value


def broken_redirect(client: int) -> str:
    """Return the RESP3 push which says that the client that gets the invalidations has disconnected."""
    return replies.push([replies.bulk("tracking-redir-broken"), replies.integer(client)], 3)
