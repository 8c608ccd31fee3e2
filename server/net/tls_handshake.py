"""TLS with those who come, before they say anything else: on a thread of its own, for it takes long."""

import contextlib
import queue
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from actors.clock import now
from messages.ids import Instant
from server.net.hello import MAGIC, TLS_FIRST_BYTE, Refusal, encode_hello
from server.net.poller import READ, WRITE, poller
from server.net.streams import SLICE_BYTES, Waker, remote_address
from server.net.tls import describe_tls_error

HANDSHAKE_TIMEOUT_S: Final = 10.0
HANDSHAKES_MAX: Final = 1024
"""So many may be under way; when one more comes, the oldest is given up."""

ONLY_TLS: Final = "this node speaks TLS only"


@dataclass(frozen=True, slots=True, kw_only=True)
class FailedHandshake:
    """Somebody with whom there can be no TLS."""

    origin: str
    reason: str


@dataclass(slots=True, kw_only=True)
class _PendingHandshake:
    """Somebody who is not done yet."""

    stream: socket.socket
    origin: str
    """Asked for at once: nobody can tell any more when the other side has closed."""

    since: Instant


class TlsHandshaker:
    """`take` and `done` are for the core's thread, which is woken by `wake`."""

    def __init__(self, context: ssl.SSLContext, wake: Callable[[], None]) -> None:
        self._context: Final = context
        self._wake: Final = wake
        self._coming: Final[queue.SimpleQueue[_PendingHandshake | None]] = queue.SimpleQueue()
        self._done: Final[queue.SimpleQueue[socket.socket | FailedHandshake]] = queue.SimpleQueue()
        self._waker: Final = Waker()
        self._poller: Final = poller()
        self._poller.register(self._waker.fileno(), READ)
        self._open: Final[dict[int, _PendingHandshake]] = {}
        """By descriptor, in the order in which they came."""
        self._thread: Final = threading.Thread(target=self._run, name="handshakes", daemon=True)
        self._thread.start()

    def take(self, stream: socket.socket, at: Instant) -> None:
        """Begin with a connection that has come."""
        self._coming.put(_PendingHandshake(stream=stream, origin=remote_address(stream), since=at))
        self._waker.wake()

    def done(self) -> Iterator[socket.socket | FailedHandshake]:
        """Whoever is ready to speak now, and who never will be."""
        with contextlib.suppress(queue.Empty):
            while True:
                yield self._done.get_nowait()

    def close(self) -> None:
        """End the thread, and all that it has."""
        self._coming.put(None)
        self._waker.wake()
        self._thread.join()
        for stream in self.done():
            if isinstance(stream, socket.socket):
                stream.close()
        self._waker.close()
        self._poller.close()

    def _run(self) -> None:
        while self._enter():
            for fd, _ in self._poller.poll(1.0):
                if fd == self._waker.fileno():
                    self._waker.rest()
                else:
                    self._go_on(fd)
            self._give_up(Instant(now() - HANDSHAKE_TIMEOUT_S))

    def _enter(self) -> bool:
        """Take those who have come; False when it is over."""
        with contextlib.suppress(queue.Empty):
            while (coming := self._coming.get_nowait()) is not None:
                fd = coming.stream.fileno()
                if len(self._open) >= HANDSHAKES_MAX:
                    self._leave(next(iter(self._open))).stream.close()
                self._open[fd] = coming
                self._poller.register(fd, READ)
            for fd in tuple(self._open):
                self._leave(fd).stream.close()
            return False
        return True

    def _leave(self, fd: int) -> _PendingHandshake:
        with contextlib.suppress(OSError):  # `wrap_socket` closes a connection that was reset, which unregisters it
            self._poller.unregister(fd)
        return self._open.pop(fd)

    def _give_up(self, before: Instant) -> None:
        """Those who came longest ago stand first."""
        while self._open and (first := next(iter(self._open.items())))[1].since < before:
            self._leave(first[0]).stream.close()

    def _go_on(self, fd: int) -> None:
        coming = self._open[fd]
        stream = coming.stream
        try:
            if not isinstance(stream, ssl.SSLSocket):
                begin = stream.recv(1, socket.MSG_PEEK)
                if begin and begin[0] != TLS_FIRST_BYTE:
                    self._refuse(fd, begin)
                    return
                stream = coming.stream = self._wrapped(stream)
            stream.do_handshake()
        except ssl.SSLWantReadError:
            self._poller.modify(fd, READ)
        except ssl.SSLWantWriteError:
            self._poller.modify(fd, WRITE)
        except ssl.SSLError as error:
            self._end(fd, describe_tls_error(error))
        except OSError:
            self._leave(fd).stream.close()
        else:
            self._done.put(self._leave(fd).stream)
            self._wake()

    def _wrapped(self, stream: socket.socket) -> ssl.SSLSocket:
        return self._context.wrap_socket(stream, server_side=True, do_handshake_on_connect=False)

    def _refuse(self, fd: int, begin: bytes) -> None:
        """Answer in clear who speaks in clear; what he has said is read, or the answer would be lost with it."""
        stream = self._open[fd].stream
        stream.recv(SLICE_BYTES)
        is_node = begin[0] == MAGIC[0]
        stream.send(encode_hello(Refusal(reason=ONLY_TLS)) if is_node else f"-ERR {ONLY_TLS}\r\n".encode())
        self._end(fd, "it speaks no TLS, and this node speaks nothing else")

    def _end(self, fd: int, reason: str) -> None:
        coming = self._leave(fd)
        self._done.put(FailedHandshake(origin=coming.origin, reason=reason))
        coming.stream.close()
        self._wake()
