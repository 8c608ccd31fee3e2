"""The simulator's end of a replica's way to the network: a UDP socket, and what came while there was much to do."""

from __future__ import annotations

import contextlib
import errno
import socket
import time
from collections import deque
from typing import Final, TypeAlias

from simulator.real.receive_queue import waiting_bytes

Address: TypeAlias = tuple[str, int]

_BUFFER_BYTES: Final = 4 * 1024 * 1024
_KEPT_BYTES_MAX: Final = 4 * _BUFFER_BYTES
_DATAGRAM_BYTES: Final = 65_536
_OVERHEAD_BYTES: Final = 1024
"""A system counts a datagram for up to twice what it holds, and up to that much more."""
_READ_BYTES_PER_S: Final = 25_000_000
"""Where the system does not tell: a replica that has much to do, on a machine that has, too, still reads so fast."""
_SHARE_TAKEN: Final = 1 / 8
"""Of a replica's buffer."""
_SHARE_ANSWERED: Final = 1 / 4
"""Of the buffer at this end; replicas speak to one another, too."""
_LOOPBACK: Final = "127.0.0.1"
_BUFFER_FULL: Final = frozenset({errno.EAGAIN, errno.EWOULDBLOCK, errno.ENOBUFS, errno.EMSGSIZE})
"""What systems say of a datagram that their buffers do not hold."""


def open_socket() -> socket.socket:
    """A UDP socket on a free port of `localhost` that never waits, with as large buffers as the system allows."""
    opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    for buffer in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        _enlarge(opened, buffer)
    opened.setblocking(False)
    opened.bind((_local_address(), 0))
    return opened


class HubSocket:
    """Loses nothing where the system has room for a few hundred datagrams only, here and at the replica's socket.

    So whoever has much to do calls `collect` now and then, and what was there is kept until it is taken; and what the
    replica has no room for waits here until it has read: call `send_waiting` again and again while `is_behind`.
    """

    def __init__(self) -> None:
        self.socket: Final = open_socket()
        self._buffer_bytes: Final = self.socket.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
        self._kept: Final[deque[tuple[bytes, Address]]] = deque()
        self._kept_bytes = 0
        self._unsent: Final[deque[tuple[bytes, Address]]] = deque()
        self._unsent_bytes = 0
        self._unread_bytes = 0.0
        """What the replica has not read, at most; as it was at `_measured_at`."""
        self._measured_at = 0.0

    @property
    def port(self) -> int:
        """Where a replica finds it."""
        _, port = self.socket.getsockname()
        return int(port)

    @property
    def small_buffer_warning(self) -> str:
        """A sentence, when the system has given less room than was asked for; empty when it has not."""
        if self._buffer_bytes >= _BUFFER_BYTES:
            return ""
        return (
            f"UDP socket buffers are limited to {self._buffer_bytes:,} bytes, so a burst of requests may be lost; "
            f"allow {_BUFFER_BYTES:,} (net.core.rmem_max on Linux, kern.ipc.maxsockbuf on BSD and macOS)."
        )

    @property
    def reply_buffer_bytes(self) -> float | None:
        """In bytes, where a burst of them might be lost; None where there is room enough."""
        return self._buffer_bytes * _SHARE_ANSWERED if self.small_buffer_warning else None

    @property
    def has_collected(self) -> bool:
        """Whether anything was collected that nobody has taken."""
        return bool(self._kept)

    def collect(self) -> None:
        """Make room in the system's buffer."""
        with contextlib.suppress(BlockingIOError):
            while self._kept_bytes < _KEPT_BYTES_MAX:
                payload, address = self.socket.recvfrom(_DATAGRAM_BYTES)
                self._kept.append((payload, address))
                self._kept_bytes += len(payload)

    def take(self) -> tuple[bytes, Address] | None:
        """The next datagram, and where it came from; None when there is none."""
        if not self._kept:
            try:
                return self.socket.recvfrom(_DATAGRAM_BYTES)
            except BlockingIOError:
                return None
        payload, address = self._kept.popleft()
        self._kept_bytes -= len(payload)
        return payload, address

    @property
    def is_behind(self) -> bool:
        """Whether anything waits until the replica has read what it was sent."""
        return bool(self._unsent)

    def send(self, payload: bytes, address: Address) -> None:
        """Send a datagram, as soon as the replica has room for it; as on any network, what never finds room is lost."""
        unread_bytes = self._unread_bytes + buffer_cost(payload)
        if unread_bytes <= self._buffer_bytes * _SHARE_TAKEN and not self._unsent:
            self._transmit(payload, address, unread_bytes)
        elif self._unsent_bytes + len(payload) <= _KEPT_BYTES_MAX:
            self._unsent.append((payload, address))
            self._unsent_bytes += len(payload)
            self.send_waiting()

    def send_waiting(self) -> None:
        """Send what the replica has room for by now."""
        while self._unsent and self._fits(*self._unsent[0]):
            payload, address = self._unsent.popleft()
            self._unsent_bytes -= len(payload)
            self._transmit(payload, address, self._unread_bytes + buffer_cost(payload))

    def _transmit(self, payload: bytes, address: Address, unread_bytes: float) -> None:
        """Send a datagram, after which the replica has not read so much."""
        self._unread_bytes = unread_bytes
        try:
            self.socket.sendto(payload, address)
        except OSError as error:
            if error.errno not in _BUFFER_FULL:
                raise

    def look_ahead(self, address: Address) -> None:
        """Find out now, while there is time, what the replica has read, if that would soon have to be known."""
        if self._unread_bytes > self._buffer_bytes * _SHARE_TAKEN / 2:
            self._measure_unread(address)

    def forget_waiting(self) -> None:
        """The replica is gone, and what waits for it is lost."""
        self._unsent.clear()
        self._unsent_bytes = 0

    def _fits(self, payload: bytes, address: Address) -> bool:
        """Whether little of the replica's buffer is taken afterwards, or all of it was free.

        Little, so that answers come a few at a time, too: this end may have as little room.
        """
        room = max(self._buffer_bytes * _SHARE_TAKEN - buffer_cost(payload), 0.0)
        if self._unread_bytes > room:
            self._measure_unread(address)
        return self._unread_bytes <= room

    def _measure_unread(self, address: Address) -> None:
        """Find out what the replica has not read, or guess where the system does not tell."""
        measured_at, self._measured_at = self._measured_at, time.monotonic()
        waiting = waiting_bytes(*address)
        if waiting is None:
            read = (self._measured_at - measured_at) * _READ_BYTES_PER_S
            self._unread_bytes = max(self._unread_bytes - read, 0.0)
        else:
            self._unread_bytes = waiting

    def close(self) -> None:
        """Let the port go."""
        self.socket.close()


def buffer_cost(payload: bytes) -> int:
    """What a datagram takes of a buffer, at most."""
    return 2 * len(payload) + _OVERHEAD_BYTES


def _enlarge(opened: socket.socket, buffer: int) -> None:
    """Ask for much, and for half of that where it is refused, as long as it is more than there is."""
    wanted = _BUFFER_BYTES
    while wanted > opened.getsockopt(socket.SOL_SOCKET, buffer):
        try:
            opened.setsockopt(socket.SOL_SOCKET, buffer, wanted)
        except OSError:
            wanted //= 2
        else:
            return


def _local_address() -> str:
    """What `localhost` stands for; the address that every machine has, where the name is not known."""
    try:
        return socket.gethostbyname("localhost")
    except OSError:
        return _LOOPBACK
