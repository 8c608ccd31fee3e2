"""The cache of a tracking client in a conversation."""

from client_failover.tracking import PUSH, keys_in


class Cache:
    """The keys that a client has been told to drop since it last had the reply to a read of one.

    Invalidations are not compared with those of the healthy node, because a failure causes further ones.
    """

    def __init__(self) -> None:
        self._dropped: set[bytes | None] = set()
        self._replies_left = 0

    def expect_read(self, replies: int) -> None:
        """Note that the last of the next `replies` replies is the one that the client caches."""
        self._replies_left = replies

    def take(self, frames: list[bytes]) -> list[bytes]:
        """Apply the invalidations among received frames, and return the others."""
        for frame in frames:
            if frame.startswith(PUSH):
                self._dropped.update(keys_in(frame) or [None])
            elif self._replies_left:
                self._replies_left -= 1
                self._dropped.clear()
        return [frame for frame in frames if not frame.startswith(PUSH)]

    def has_dropped(self, key: str) -> bool:
        return not self._dropped.isdisjoint({None, key.encode()})
