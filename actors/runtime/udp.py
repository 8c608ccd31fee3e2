"""The Datagrams port over UDP. All messages go to one port on localhost, where the simulated network listens."""

import socket
from typing import TYPE_CHECKING, Final

from actors.runtime.clock import now
from actors.runtime.logical_clock import LogicalClock
from messages.codec import DATAGRAM_BYTES_MAX, encode, stamped
from messages.ids import Instant
from messages.wire import Hello, Outbound

if TYPE_CHECKING:  # `node.py` sends its hello before it imports structlog
    from structlog.typing import FilteringBoundLogger

RECEIVE_BUFFER_BYTES: Final = 4 * 1024 * 1024
SEND_BUFFER_BYTES: Final = 1024 * 1024
"""Requested send buffer size. Some systems limit a datagram to this size, with a default of only 9,216 bytes."""

_LOOPBACK: Final = "127.0.0.1"


def bound_socket() -> socket.socket:
    """Return a UDP socket bound to a free local port, with enlarged buffers."""
    bound = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    _enlarge(bound, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
    _enlarge(bound, socket.SO_SNDBUF, SEND_BUFFER_BYTES)
    bound.bind((local_address(), 0))
    return bound


def local_address() -> str:
    """Return the IP address of `localhost`, or 127.0.0.1 if the name does not resolve."""
    try:
        return socket.gethostbyname("localhost")
    except OSError:
        return _LOOPBACK


def _enlarge(bound: socket.socket, buffer: int, wanted: int) -> None:
    """Request a socket buffer of `wanted` bytes, halving the request while the system refuses it. Never shrink it.

    Linux does not refuse, but silently grants less.
    """
    while wanted > bound.getsockopt(socket.SOL_SOCKET, buffer):
        try:
            bound.setsockopt(socket.SOL_SOCKET, buffer, wanted)
        except OSError:
            wanted //= 2
        else:
            return


def note_small_buffers(bound: socket.socket, audit: "FilteringBoundLogger") -> None:
    """Audit a warning if the socket buffers are smaller than needed, since datagrams that overflow them are lost."""
    receive = bound.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
    send = bound.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF)
    if receive < RECEIVE_BUFFER_BYTES or send < DATAGRAM_BYTES_MAX:
        audit.warning("socket.has_little_room", receive_bytes=receive, send_bytes=send)


class UdpDatagrams:
    """Sends UDP datagrams on the calling actor's thread. A send error counts as packet loss.

    The socket is not connected, although that would save 10 microseconds per datagram, because a connected socket
    refuses datagrams that a simulator sends from another port.

    With `hello_sent_at`, the process has sent its hello ahead of the actors. The simulator gets no second one, and an
    event says how long before the recorded `send` the first one left.
    """

    def __init__(
        self,
        bound: socket.socket,
        port: int,
        clock: LogicalClock,
        audit: "FilteringBoundLogger",
        *,
        hello_sent_at: Instant | None = None,
    ) -> None:
        self._socket: Final = bound
        self._clock: Final = clock
        self._destination: Final = (bound.getsockname()[0], port)
        self._audit: Final = audit
        self._hello_sent_at: Final = hello_sent_at

    def send(self, message: Outbound, /) -> None:
        """Send one datagram, stamped with the time on the node's logical clock."""
        with self._clock.lock:
            stamp = self._clock.tick()
        self.transmit(message, stamp)

    def transmit(self, message: Outbound, stamp: int) -> None:
        """Send one datagram with the given logical timestamp."""
        if self._hello_sent_at is not None and isinstance(message, Hello):
            self._audit.info("hello.sent_earlier", earlier_s=round(now() - self._hello_sent_at, 6))
            return
        try:
            self._socket.sendto(stamped(encode(message), stamp), self._destination)
        except OSError as error:
            self._audit.warning("datagram.unsent", type=message.type, dst=message.dst, error=str(error))
