"""What comes to a node from outside, for the thread of its core; here, from a UDP socket."""

import contextlib
import socket
from collections.abc import Callable
from typing import Final, Protocol

from actors.clock import now
from actors.logical_clock import LogicalClock
from messages.codec import DATAGRAM_BYTES_MAX, stamp_of
from messages.socket_reader import Datagrams

DATAGRAMS_AT_ONCE: Final = 4096
"""The socket reader takes at most so many datagrams in one message: under a flood, replicas' among them come first."""

_TAKEN_BYTES_MAX: Final = 4 * 1024 * 1024


class Intake(Protocol):
    """A transport's way in. It owns framing, checksums and buffers; what it has taken, its readers are told by it.

    `read` is the one that is told what other replicas say.
    """

    read: Callable[[Datagrams], object] | None

    def look(self) -> bool:
        """Take what has come, up to a bound, and do not wait; whether there was anything."""

    def wait(self) -> bool:
        """Wait until something is there, or somebody calls `wake`; whether anything was taken."""

    def deliver(self) -> None:
        """Tell the readers what was taken."""

    def wake(self) -> None:
        """End a `wait`, from another thread."""


class UdpIntake:
    """All that a UDP socket holds, in one batch; or the next datagram, without losing time with it.

    What is taken at once and the socket's buffer bound what comes: what does not fit, the kernel drops, as networks do.
    Each checksum is verified here, once: it says whether the sender's logical clock in front of it can be believed.
    """

    def __init__(self, bound: socket.socket, clock: LogicalClock) -> None:
        self.read: Callable[[Datagrams], object] | None = None
        self._clock: Final = clock
        self._socket: Final = bound
        self._address: Final = bound.getsockname()
        self._buffer: Final = bytearray(DATAGRAM_BYTES_MAX + 1)
        self._view: Final = memoryview(self._buffer)
        self._taken: Final[list[bytes]] = []
        self._taken_bytes = 0

    def look(self) -> bool:
        """All that the socket holds, beside what was taken before, up to a bound; empty datagrams are only wake-ups."""
        with contextlib.suppress(BlockingIOError):
            while len(self._taken) < DATAGRAMS_AT_ONCE and self._taken_bytes < _TAKEN_BYTES_MAX:
                self._take(socket.MSG_DONTWAIT)
        return bool(self._taken)

    def wait(self) -> bool:
        """The next datagram, or a wake-up."""
        self._take(0)
        return bool(self._taken)

    def deliver(self) -> None:
        """Hand the reader what was taken, behind a clock that has heard it."""
        assert self.read is not None, "the core has a reader"
        payloads = tuple(self._taken)
        self._taken.clear()
        self._taken_bytes = 0
        stamps = tuple(map(stamp_of, payloads))
        self._clock.heard(stamps)
        self.read(Datagrams(payloads=payloads, at=now(), stamps=stamps))

    def wake(self) -> None:
        """Send oneself an empty datagram."""
        self._socket.sendto(b"", self._address)

    def _take(self, flags: int) -> None:
        size = self._socket.recv_into(self._buffer, 0, flags)
        if size:
            self._taken.append(bytes(self._view[:size]))
            self._taken_bytes += size
