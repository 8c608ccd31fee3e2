"""The inbound side of a transport, as a runtime uses it, and its UDP implementation."""

import contextlib
import select
import socket
from collections.abc import Callable
from typing import Final, Protocol, runtime_checkable

from actors.runtime.clock import now
from actors.runtime.logical_clock import LogicalClock
from messages.codec import DATAGRAM_BYTES_MAX, stamp_of
from messages.socket_reader import Datagrams

DATAGRAMS_AT_ONCE: Final = 4096
"""Maximum number of datagrams in one batch. Within a batch, peer messages are handled before client requests."""

_TAKEN_BYTES_MAX: Final = 4 * 1024 * 1024


class Intake(Protocol):
    """The inbound side of a transport: handles framing, checksums and buffering, and passes input to its readers.

    `read` is the callback that receives messages from other replicas.
    """

    read: Callable[[Datagrams], object] | None

    def look(self) -> bool:
        """Read pending input, up to a limit, without blocking. Return True if there is input to deliver."""

    def wait(self) -> bool:
        """Block until input arrives or `wake` is called. Return True if there is input to deliver."""

    def deliver(self) -> None:
        """Pass the input read so far to the readers."""

    def wake(self) -> None:
        """Interrupt a blocked `wait` from another thread."""


@runtime_checkable
class TimedIntake(Intake, Protocol):
    """An intake whose wait can have a timeout at no extra cost, so that the core loop needs no timer thread."""

    def wait_at_most(self, timeout_s: float, /) -> bool:
        """Do as `wait`, but for at most `timeout_s`, which may be negative or infinite."""


class UdpIntake:
    """Reads datagrams from a UDP socket: all pending ones as a batch, or the next one as soon as it arrives.

    The batch limit and the socket buffer bound the input; the kernel drops the excess. Each checksum is verified here,
    once, to decide whether the sender's logical timestamp can be trusted.
    """

    def __init__(self, bound: socket.socket, clock: LogicalClock) -> None:
        self.read: Callable[[Datagrams], object] | None = None
        self._clock: Final = clock
        self._socket: Final = bound
        self._readable: Final = select.poll()
        self._readable.register(bound, select.POLLIN)
        self._address: Final = bound.getsockname()
        self._buffer: Final = bytearray(DATAGRAM_BYTES_MAX + 1)
        self._view: Final = memoryview(self._buffer)
        self._taken: Final[list[bytes]] = []
        self._taken_bytes = 0

    @property
    def has_datagrams(self) -> bool:
        """True if datagrams have been read and not yet delivered."""
        return bool(self._taken)

    def look(self) -> bool:
        """Add the socket's pending datagrams to the batch, up to its limit. Empty datagrams only wake the thread."""
        if self._readable.poll(0):  # cheaper than the exception of an empty socket, which every reply would wait for
            with contextlib.suppress(BlockingIOError):
                while len(self._taken) < DATAGRAMS_AT_ONCE and self._taken_bytes < _TAKEN_BYTES_MAX:
                    self._take(socket.MSG_DONTWAIT)
        return bool(self._taken)

    def wait(self) -> bool:
        """Block for the next datagram or wake-up. Return True if there is input to deliver."""
        self._take(0)
        return bool(self._taken)

    def deliver(self) -> None:
        """Advance the logical clock past the batch's timestamps, then pass the batch to the reader."""
        assert self.read is not None, "a message arrived before the socket reader was started"
        payloads = tuple(self._taken)
        self._taken.clear()
        self._taken_bytes = 0
        stamps = tuple(map(stamp_of, payloads))
        self._clock.heard(stamps)
        self.read(Datagrams(payloads=payloads, at=now(), stamps=stamps))

    def wake(self) -> None:
        """Interrupt `wait` by sending an empty datagram to this socket."""
        self._socket.sendto(b"", self._address)

    def _take(self, flags: int) -> None:
        size = self._socket.recv_into(self._buffer, 0, flags)
        if size:
            self._taken.append(bytes(self._view[:size]))
            self._taken_bytes += size
