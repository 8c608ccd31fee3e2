"""Models of how redis-py and ioredis send requests again, with their default settings, as clients of a proxy.

Each call is a generator that yields the time until which it waits. Data or the end of its connection wakes it earlier.
"""

import math
import re
from collections import deque
from collections.abc import Callable, Generator, Sequence
from random import Random
from typing import Final

from client_failover.frames import ReplySplitter, encode
from tests.conversations.busy import SEND_S, Connection, Episode
from typed_raft.proxy.keepalive import PUSH

MARGIN_S: Final = 3.0
"""The seconds by which a client's timeout exceeds that of the proxy. The manual asks for 5 s."""
BLOCK_S: Final = 1
_RETRIES: Final = 5
_BUFFER_BYTES: Final = 6000
_SEGMENT_BYTES: Final = 1448
_LIMIT: Final = re.compile(rb"no node was available for ([\d.]+) s")


class CallError(Exception):
    """An exception that the application gets instead of replies. The requests may have executed."""


class Library:
    """One connection at a time, to the newest proxy. `report` takes a finding."""

    def __init__(self, episode: Episode, rng: Random, db: int, timeout_s: float, report: Callable[[str], None]) -> None:
        self._episode, self._rng, self.db, self._report = episode, rng, db, report
        self._cluster, self._timeout_s = episode.stage.cluster, timeout_s
        self.connection: Connection | None = None
        self.replies_missed = 0
        """The number of replies that were on their way when the client timed out, which no proxy can know."""
        self._program, self._waits = iter(()), 0
        self._pushed_at = -math.inf
        self._was_reached = False
        """True if the proxy knew its cluster when the pipeline began, and was repeating no earlier error."""
        self.is_done = False

    def run(self, program: Generator) -> None:
        self._program = program
        self._wake()

    def _wake(self, wait: int | None = None) -> None:
        if wait in {None, self._waits}:
            self._waits += 1
            until = next(self._program, None)
            self.is_done = until is None
            if until is not None:
                self._cluster.at(until, self._wake, self._waits)

    def sleep(self, seconds: float) -> Generator:
        until = self._cluster.now + seconds
        while self._cluster.now < until:
            yield until

    def _connect(self) -> None:
        splitter, self._frames = ReplySplitter(), deque[bytes | None]()

        def on_data(data: bytes | None) -> None:
            frames = [None] if data is None else splitter.feed(data)
            self._frames.extend(each for each in frames if each != PUSH)
            self._pushed_at = self._cluster.now if PUSH in frames else self._pushed_at
            self._wake()

        self.connection = Connection(self._episode.proxies[-1], on_data, lambda: on_data(None))

    def disconnect(self) -> None:
        if self.connection is not None:
            self.connection.send(None)
            self.connection = None

    def _send(self, requests: Sequence[Sequence[str]], pause_s: float = 0.0) -> Generator:
        """Send a pipeline. A request that overflows the write buffer is a piece of its own, which TCP may split."""
        proxy, pieces = self.connection.proxy, [b""]
        self._was_reached = bool(proxy.nodes.cluster.id) and not proxy.clients.refusing
        for data in map(encode, requests):
            if max(len(data), len(pieces[-1])) > _BUFFER_BYTES:
                pieces.append(b"")
            pieces[-1] += data
        for number, piece in enumerate(filter(None, pieces)):
            yield from self.sleep(pause_s if number else 0.0)
            if len(piece) > _BUFFER_BYTES and self._rng.random() < 0.5:
                self.connection.send(piece[:_SEGMENT_BYTES])
                self.connection.send(piece[_SEGMENT_BYTES:])
            else:
                self.connection.send(piece)

    def _read(self, request: Sequence[str], *, has_timeout: bool) -> Generator:
        """Return the next reply; None after the end of the connection or a timeout. Only a pop may take that long."""
        began_at, is_pop = self._cluster.now, "POP" in request[0]
        until = began_at + self._timeout_s + BLOCK_S * request[0].startswith("B")
        cluster, was_reached = self.connection.proxy.nodes.cluster, self._was_reached
        while not self._frames:
            until = max(until, self._pushed_at + self._timeout_s)
            if self._cluster.now >= until and not is_pop and self._timeout_s > self._episode.timeout_s:
                self._report(f"{request[0]} had no reply within {self._timeout_s:g} s")
            if self._cluster.now >= until and has_timeout:
                self._episode.counts["libraries: timeouts"] += 1
                self._cluster.at(until + 1.5 * SEND_S, self._note_missed, self.connection, began_at)
                return None
            yield until if self._cluster.now < until else self._cluster.now + 1000
        if (reply := self._frames.popleft()) and reply[:1] == b"-":
            self._episode.counts[f"libraries: {reply[1:].split()[0].decode()}"] += 1
            if (limit := _LIMIT.search(reply)) and was_reached == bool(cluster.id):
                self._check_limit(float(limit[1]), was_reached=was_reached)
        return reply

    def _check_limit(self, limit_s: float, *, was_reached: bool) -> None:
        episode = self._episode
        self._episode.counts["libraries: errors before the first contact"] += not was_reached
        if limit_s != (expected_s := episode.timeout_s if was_reached else episode.first_timeout_s):
            self._report(f"the proxy gave up after {limit_s:g} s, not {expected_s:g} s")

    def _note_missed(self, connection: Connection, began_at: float) -> None:
        self.replies_missed += connection.replied_at > began_at


class RedisPy(Library):
    """It sends a whole pipeline again after a timeout, a closed connection or `LOADING`, unless it watches keys."""

    handshake: Sequence[Sequence[str]] = (("CLIENT", "ID"),)

    def call(self, *requests: Sequence[str], is_watching: bool = False) -> Generator:
        for attempt in range(1 if is_watching else _RETRIES):
            if self.connection is not None and self._frames and not is_watching:
                self.disconnect()  # the pool has noticed that it is closed
            if self.connection is None:
                self._connect()
                is_ready = yield from self._exchange([("SELECT", str(self.db))] if self.db else self.handshake)
            else:
                is_ready = True
            if is_ready and (replies := (yield from self._exchange(requests))):
                return replies
            self.disconnect()
            yield from self.sleep(0.02 * 2**attempt)
        raise CallError

    def _exchange(self, requests: Sequence[Sequence[str]]) -> Generator:
        yield from self._send(requests, self._rng.choice((0.0, 0.01, 0.3, 0.49)))
        replies = []
        for request in requests:
            replies.append(reply := (yield from self._read(request, has_timeout=True)))
            if reply is None or reply.startswith(b"-LOADING") or (request[0] == "SELECT" and reply[:1] == b"-"):
                return None
        return replies


class Huey(RedisPy):
    """redis-py 8 with its default timeout, which a keepalive restarts. It reads before it runs a job."""

    TIMEOUT_S = 5.0
    handshake = (("HELLO", "3"), ("CLIENT", "SETINFO", "LIB-NAME", "redis-py"), ("CLIENT", "SETINFO", "LIB-VER", "8.2"))

    def check_job(self) -> Generator:
        """Read on the open connection, for a job that was popped. A timeout would drop that job."""
        began_at = self._cluster.now
        if (yield from self._exchange([("HGET", "revoked", "job")])) is None:
            if self._cluster.now >= max(began_at, self._pushed_at) + self._timeout_s:
                self._report("a worker has timed out with a job that it had popped")
            self.disconnect()


class Celery(Huey):
    """redis-py 8 with Celery's timeout. It reads before it stores a result, without a pop on that connection."""

    TIMEOUT_S = 120.0


class Ioredis(Library):
    """It has no timeout, and reports each error. After a closed connection, it sends a call without any reply again.

    It does not know of a WATCH or an open MULTI on the earlier connection.
    """

    def call(self, *requests: Sequence[str], is_watching: bool = False) -> Generator:  # as above
        while True:
            if self.connection is not None and self._frames:
                self.disconnect()
            if self.connection is None and not (yield from self._check_ready()):
                continue
            yield from self._send(requests)
            replies = []
            while len(replies) < len(requests) and None not in replies:
                replies.append((yield from self._read(requests[len(replies)], has_timeout=False)))
            if None not in replies:
                return replies
            self.disconnect()
            if len(replies) > 1:
                raise CallError

    def _check_ready(self) -> Generator:
        """Connect, and return False if that connection ends. It ignores an error for SELECT."""
        yield from self.sleep(0.05)
        self._connect()
        for request in [("SELECT", str(self.db))] * bool(self.db) + [("PING",)]:
            yield from self._send([request])
            if (reply := (yield from self._read(request, has_timeout=False))) is None:
                self.disconnect()
                return False
        if reply[:1] == b"-":
            self.disconnect()
            raise CallError
        return True
