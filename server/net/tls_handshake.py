"""Server-side TLS handshakes for accepted connections, on their own thread to avoid delaying the core thread."""

import contextlib
import queue
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from actors.runtime.clock import now
from messages.ids import Instant
from server.net.hello import MAGIC, TLS_FIRST_BYTE, Refusal, encode_hello
from server.net.poller import READ, WRITE, poller
from server.net.streams import SLICE_BYTES, Waker, remote_address
from server.net.tls import describe_tls_error

HANDSHAKE_TIMEOUT_S: Final = 10.0
HANDSHAKES_MAX: Final = 1024
"""Maximum number of handshakes in progress. A further connection evicts the oldest."""

ONLY_TLS: Final = "this node speaks TLS only"
"""The error for a plaintext connection. Nodes and commands of earlier releases match it, so it must not change."""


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
        """Handshakes in progress by file descriptor, oldest first."""
        self._thread: Final = threading.Thread(target=self._run, name="handshakes", daemon=True)
        self._thread.start()

    def add(self, stream: socket.socket, at: Instant) -> None:
        """Queue an accepted connection for its handshake."""
        self._incoming.put(_PendingHandshake(stream=stream, origin=remote_address(stream), since=at))
        self._waker.wake()

    def finished(self) -> Iterator[socket.socket | FailedHandshake]:
        """Yield a socket for each handshake that has succeeded, and a `FailedHandshake` for each that has failed."""
        with contextlib.suppress(queue.Empty):
            while True:
                yield self._finished.get_nowait()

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
            for fd, _ in self._poller.poll(1.0):
                if fd == self._waker.fileno():
                    self._waker.drain()
                else:
                    self._advance(fd)
            self._expire(Instant(now() - HANDSHAKE_TIMEOUT_S))

    def _register_new(self) -> bool:
        """Start polling the queued connections; returns False once `close` has been called."""
        with contextlib.suppress(queue.Empty):
            while (pending := self._incoming.get_nowait()) is not None:
                fd = pending.stream.fileno()
                if len(self._open) >= HANDSHAKES_MAX:
                    self._remove(next(iter(self._open))).stream.close()
                self._open[fd] = pending
                self._poller.register(fd, READ)
            for fd in tuple(self._open):
                self._remove(fd).stream.close()
            return False
        return True

    def _remove(self, fd: int) -> _PendingHandshake:
        with contextlib.suppress(OSError):  # `wrap_socket` closes a connection that was reset, which unregisters it
            self._poller.unregister(fd)
        return self._open.pop(fd)

    def _expire(self, before: Instant) -> None:
        """Close the connections that were accepted before `before` and have not completed their handshake."""
        while self._open and (first := next(iter(self._open.items())))[1].since < before:
            self._remove(first[0]).stream.close()

    def _advance(self, fd: int) -> None:
        pending = self._open[fd]
        stream = pending.stream
        try:
            if not isinstance(stream, ssl.SSLSocket):
                begin = stream.recv(1, socket.MSG_PEEK)
                if begin and begin[0] != TLS_FIRST_BYTE:
                    self._refuse(fd, begin)
                    return
                stream = pending.stream = self._wrapped(stream)
            stream.do_handshake()
        except ssl.SSLWantReadError:
            self._poller.modify(fd, READ)
        except ssl.SSLWantWriteError:
            self._poller.modify(fd, WRITE)
        except ssl.SSLError as error:
            self._fail(fd, describe_tls_error(error))
        except OSError:
            self._remove(fd).stream.close()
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
        pending = self._remove(fd)
        self._finished.put(FailedHandshake(origin=pending.origin, reason=reason))
        pending.stream.close()
        self._wake()
