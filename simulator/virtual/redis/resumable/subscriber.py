"""A subscriber on a resumable connection, which must receive every message once, or have its connection closed."""

import math
from typing import Final

import hiredis
from msgspec import UNSET

from simulator.virtual.redis.resumable.application_socket import ApplicationSocket
from simulator.virtual.redis.resumable.availability import POLL_INTERVAL_S
from simulator.virtual.redis.resumable.pool import ResumablePool
from simulator.virtual.redis.workloads.random_ordered import CHANNEL

EVERY_MESSAGE: Final = "a resumable subscriber gets each message once and in order, until its connection is closed"

_CHANGES_PER_POLL: Final = 0.1
"""Probability per poll that the subscriber adds or removes a second subscription, to a pattern."""
_PATTERN: Final = f"{CHANNEL[0]}*"


class ResumableSubscriber:
    """Compares each message with the committed log as it arrives. After a closed connection, it subscribes again."""

    def __init__(self, name: str, pool: ResumablePool) -> None:
        self._name: Final = name
        self._pool: Final = pool
        self._published: Final[list[str]] = []
        self._entries_read = 0
        self._socket: ApplicationSocket | None = None
        self._reader = hiredis.Reader()
        self._next: Final[dict[bool, tuple[int, bool]]] = {}
        """For the channel (False) and the pattern (True): the index of the next message, and whether that is exact.

        It is not exact before the first message, which may be an earlier one, because the node may lag.
        """
        self._has_pattern = False
        self._caught_up_at = 0.0
        self.subscribed_at = math.inf
        """The time since which the application has been subscribed to the channel without a break."""
        pool.clients.later(pool.world.run.config.start_wait, self._poll)

    @property
    def is_behind(self) -> bool:
        """True if a committed message has yet to arrive."""
        self._read_log()
        return any(index < len(self._published) for index, _ in self._next.values())

    def _read_log(self) -> None:
        entries = self._pool.world.monitor.entries
        for entry in entries[self._entries_read :]:
            for name, text in () if entry.batch is UNSET else entry.batch.changes:
                if name.startswith("p/") and name.endswith(f"/{CHANNEL}"):
                    self._published.append(text or "")
        self._entries_read = len(entries)

    def _poll(self) -> None:
        pool, now = self._pool, self._pool.clients.now
        pool.clients.later(POLL_INTERVAL_S, self._poll)
        if not self.is_behind:
            self._caught_up_at = now
        elif self._socket is not None:
            self._socket.check_wait(self._caught_up_at, "a message")
        if now >= pool.until:
            return
        if self._socket is None:
            self._socket, self._reader, self._has_pattern = (
                pool.open(self._name, self._on_data),
                hiredis.Reader(),
                False,
            )
            self._socket.send(f"HELLO {pool.rng.choice((2, 3))}\r\nSUBSCRIBE {CHANNEL}\r\n".encode())
        elif pool.rng.random() < _CHANGES_PER_POLL and not self._socket.core.requests:
            self._has_pattern = not self._has_pattern
            self._socket.send(f"{'PSUBSCRIBE' if self._has_pattern else 'PUNSUBSCRIBE'} {_PATTERN}\r\n".encode())

    def _on_data(self, piece: bytes | None) -> None:
        if piece is None:
            self._socket, self.subscribed_at = None, math.inf
            self._next.clear()
            return
        self._read_log()
        self._reader.feed(piece)
        while (reply := self._reader.gets()) is not False:
            match reply:
                case [b"subscribe" | b"psubscribe" as kind, *_]:
                    self._next[kind == b"psubscribe"] = len(self._published), False
                    self.subscribed_at = min(self.subscribed_at, self._pool.clients.now)
                case [b"punsubscribe", *_]:
                    del self._next[True]
                case [b"message" | b"pmessage" as kind, *_, bytes(text)]:
                    self._on_message(text.decode(), is_pattern=kind == b"pmessage")
                case _:
                    pass

    def _on_message(self, text: str, *, is_pattern: bool) -> None:
        index = self._published.index(text) if text in self._published else None
        due, is_exact = self._next.get(is_pattern, (-1, True))
        if index is None or index > due or (is_exact and index < due):
            sentence = f"{self._name} gets {text!r:.20}, which is message {index} of the log; message {due} was due"
            self._pool.report(EVERY_MESSAGE, sentence)
        else:
            self._next[is_pattern] = index + 1, True
