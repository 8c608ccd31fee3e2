"""Server-side TLS handshakes for accepted connections, on their own thread to avoid delaying the core thread.

When many clients connect at once, their handshakes start in order of arrival, and those in progress go first. So the
first clients are served while the others wait, and no connection is closed to make room for another.
"""

import contextlib
import queue
import select
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import islice
from typing import Final

from actors.runtime.clock import now
from messages.ids import Instant
from protocol.net.hello import MAGIC, TLS_FIRST_BYTE, Refusal, encode_hello
from protocol.net.sockets import SLICE_BYTES, Waker, remote_address
from protocol.net.tls import describe_tls_error
from protocol.resp.errors import ONLY_TLS
from server.net.poller import READ, WRITE, poller

HANDSHAKE_TIMEOUT_S: Final = 60.0
"""Seconds that a client has to begin its handshake, and again to finish it; the wait for its turn does not count. It is
long because a process that opens thousands of connections at once is slow on each of them.
"""

FULL_TIMEOUT_S: Final = 2.0
"""The same while the node can accept no more connections, so that stalled ones do not keep peers out for long."""

STARTS_PER_POLL: Final = 8
"""Maximum number of handshakes that start before those in progress are continued."""

_HANGUP: Final[int] = getattr(select, "EPOLLRDHUP", 0)
"""The event of a connection that the client has closed; it cannot be polled for without epoll."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FailedHandshake:
    """The remote address and the cause of a failed TLS handshake, for the log."""

    origin: str
    reason: str


@dataclass(slots=True, kw_only=True)
class _PendingHandshake:
    """An accepted connection whose TLS handshake is still in progress."""

    stream: socket.socket
    origin: str
    """The remote address, recorded on accept because it is unavailable once the peer has closed."""

    since: Instant


class TlsHandshaker:
    """A thread that performs TLS handshakes. The core thread calls `add`, and collects `finished` after a `wake`."""

    def __init__(self, context: ssl.SSLContext, wake: Callable[[], None]) -> None:
        self._context: Final = context
        self._wake: Final = wake
        self._incoming: Final[queue.SimpleQueue[_PendingHandshake | None]] = queue.SimpleQueue()
        self._finished: Final[queue.SimpleQueue[socket.socket | FailedHandshake]] = queue.SimpleQueue()
        self._waker: Final = Waker()
        self._poller: Final = poller()
        self._poller.register(self._waker.fileno(), READ)
        self._open: Final[dict[int, _PendingHandshake]] = {}
        """The handshakes that wait for the client, by file descriptor, oldest first."""
        self._queued: Final[dict[int, _PendingHandshake]] = {}
        """The handshakes that the client has begun and that wait for their turn, by file descriptor, oldest first."""
        self._added = self._collected = self._closed = 0
        """Numbers of connections so far. The core thread writes the first two, and the handshake thread the last."""
        self.is_full = False
        """Set by the core thread while it accepts no connections for lack of file descriptors."""
        self._thread: Final = threading.Thread(target=self._run, name="handshakes", daemon=True)
        self._thread.start()

    @property
    def pending(self) -> int:
        """Number of connections that were added, and are neither collected nor closed."""
        return self._added - self._collected - self._closed

    def add(self, stream: socket.socket, at: Instant) -> None:
        """Queue an accepted connection for its handshake."""
        self._added += 1
        self._incoming.put(_PendingHandshake(stream=stream, origin=remote_address(stream), since=at))
        self._waker.wake()

    def finished(self) -> Iterator[socket.socket | FailedHandshake]:
        """Yield a socket for each handshake that has succeeded, and a `FailedHandshake` for each that has failed."""
        with contextlib.suppress(queue.Empty):
            while True:
                result = self._finished.get_nowait()
                self._collected += isinstance(result, socket.socket)
                yield result

    def close(self) -> None:
        """Stop the thread, and close all connections that have not been collected."""
        self._incoming.put(None)
        self._waker.wake()
        self._thread.join()
        for stream in self.finished():
            if isinstance(stream, socket.socket):
                stream.close()
        self._waker.close()
        self._poller.close()

    def _run(self) -> None:
        while self._register_new():
            for fd, _ in self._poller.poll(0 if self._queued else 1.0):
                self._on_ready(fd)
            self._expire(Instant(now() - (FULL_TIMEOUT_S if self.is_full else HANDSHAKE_TIMEOUT_S)))
            for fd in tuple(islice(self._queued, STARTS_PER_POLL)):
                pending = self._open[fd] = self._queued.pop(fd)
                pending.since = now()
                self._advance(fd)

    def _on_ready(self, fd: int) -> None:
        if fd == self._waker.fileno():
            self._waker.drain()
        elif fd in self._queued:  # the client has given up
            self._open[fd] = self._queued.pop(fd)
            self._close(fd)
        elif isinstance(self._open[fd].stream, ssl.SSLSocket):
            self._advance(fd)
        else:
            self._classify(fd)

    def _classify(self, fd: int) -> None:
        """Queue a connection whose first bytes have arrived, or refuse it if they do not begin a TLS handshake."""
        try:
            begin = self._open[fd].stream.recv(1, socket.MSG_PEEK)
            if not begin:
                self._close(fd)
            elif begin[0] != TLS_FIRST_BYTE:
                self._refuse(fd, begin)
            else:
                self._poller.modify(fd, _HANGUP)
                self._queued[fd] = self._open.pop(fd)
        except OSError:
            self._close(fd)

    def _register_new(self) -> bool:
        """Start polling the queued connections; returns False once `close` has been called."""
        with contextlib.suppress(queue.Empty):
            while (pending := self._incoming.get_nowait()) is not None:
                fd = pending.stream.fileno()
                self._open[fd] = pending
                self._poller.register(fd, READ)
            for each in (*self._open.values(), *self._queued.values()):
                each.stream.close()
            return False
        return True

    def _remove(self, fd: int) -> _PendingHandshake:
        with contextlib.suppress(OSError):  # `wrap_socket` closes a connection that was reset, which unregisters it
            self._poller.unregister(fd)
        return self._open.pop(fd)

    def _close(self, fd: int) -> None:
        self._remove(fd).stream.close()
        self._closed += 1
        if self.is_full:
            self._wake()

    def _expire(self, before: Instant) -> None:
        """Close the connections that have been waiting for their clients since before `before`."""
        while self._open and (first := next(iter(self._open.items())))[1].since < before:
            self._close(first[0])

    def _advance(self, fd: int) -> None:
        pending = self._open[fd]
        stream = pending.stream
        try:
            if not isinstance(stream, ssl.SSLSocket):
                stream = pending.stream = self._wrapped(stream)
            stream.do_handshake()
        except ssl.SSLWantReadError:
            self._poller.modify(fd, READ)
        except ssl.SSLWantWriteError:
            self._poller.modify(fd, WRITE)
        except ssl.SSLEOFError, ssl.SSLZeroReturnError:  # the client has given up, without an alert
            self._close(fd)
        except ssl.SSLError as error:
            self._fail(fd, describe_tls_error(error))
        except OSError:
            self._close(fd)
        else:
            self._finished.put(self._remove(fd).stream)
            self._wake()

    def _wrapped(self, stream: socket.socket) -> ssl.SSLSocket:
        return self._context.wrap_socket(stream, server_side=True, do_handshake_on_connect=False)

    def _refuse(self, fd: int, begin: bytes) -> None:
        """Send a plaintext error to a non-TLS connection. Input is read first, or a reset would lose the reply."""
        stream = self._open[fd].stream
        stream.recv(SLICE_BYTES)
        is_node = begin[0] == MAGIC[0]
        stream.send(encode_hello(Refusal(reason=ONLY_TLS)) if is_node else f"-ERR {ONLY_TLS}\r\n".encode())
        self._fail(fd, "the peer does not use TLS, but this node requires it")

    def _fail(self, fd: int, reason: str) -> None:
        self._finished.put(FailedHandshake(origin=self._open[fd].origin, reason=reason))
        self._close(fd)
        self._wake()
