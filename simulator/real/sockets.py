"""The simulator's UDP socket for one replica, with user-space queues that prevent buffer overflows in both
directions.
"""

import contextlib
import errno
import socket
import sys
import time
from collections import deque
from pathlib import Path
from typing import Final, TypeAlias

SocketAddress: TypeAlias = tuple[str, int]

_BUFFER_BYTES: Final = 4 * 1024 * 1024
_KEPT_BYTES_MAX: Final = 4 * _BUFFER_BYTES
_DATAGRAM_BYTES: Final = 65_536
_OVERHEAD_BYTES: Final = 1024
"""Maximum fixed overhead in bytes that the OS charges per datagram, on top of up to twice its payload."""
_READ_BYTES_PER_S: Final = 25_000_000
"""Assumed minimum read rate of a busy replica on a busy machine, used if the OS does not report its queue length."""
_SHARE_TAKEN: Final = 1 / 8
"""Maximum fraction of a replica's receive buffer that the simulator fills."""
_SHARE_ANSWERED: Final = 1 / 4
"""Maximum fraction of the simulator's receive buffer for client replies; the rest is for traffic between replicas."""
_LOOPBACK: Final = "127.0.0.1"
_BUFFER_FULL: Final = frozenset({errno.EAGAIN, errno.EWOULDBLOCK, errno.ENOBUFS, errno.EMSGSIZE})
"""Error numbers with which operating systems reject a datagram that does not fit their buffers."""

_UDP_SOCKETS: Final = Path("/proc/self/net/udp")
_LOCAL_ADDRESS: Final = 1
_QUEUES: Final = 4
"""Column indexes in /proc/self/net/udp: 'ADDRESS:PORT', and 'TX:RX' queue bytes, all in hexadecimal."""


def open_socket() -> socket.socket:
    """Open a non-blocking UDP socket on a free `localhost` port, with the largest buffers that the OS allows."""
    opened = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    for buffer in (socket.SO_RCVBUF, socket.SO_SNDBUF):
        _enlarge(opened, buffer)
    opened.setblocking(False)
    opened.bind((_local_address(), 0))
    return opened


class HubSocket:
    """UDP socket that loses no datagrams even if OS buffers hold only a few hundred, at either end.

    Inbound: a busy caller calls `collect` regularly, which queues datagrams until `take`. Outbound: datagrams that do
    not fit the replica's buffer are queued; call `send_waiting` repeatedly while `is_behind`.
    """

    def __init__(self) -> None:
        self.socket: Final = open_socket()
        self._buffer_bytes: Final = self.socket.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF)
        self._kept: Final[deque[tuple[bytes, SocketAddress]]] = deque()
        self._kept_bytes = 0
        self._unsent: Final[deque[tuple[bytes, SocketAddress]]] = deque()
        self._unsent_bytes = 0
        self._unread_bytes = 0.0
        """Upper bound on the unread bytes in the replica's receive buffer; last measured at `_measured_at`."""
        self._measured_at = 0.0

    @property
    def port(self) -> int:
        """Local port to which the replica sends its datagrams."""
        _, port = self.socket.getsockname()
        return int(port)

    @property
    def small_buffer_warning(self) -> str:
        """Warning text if the OS granted a smaller receive buffer than requested; otherwise empty."""
        if self._buffer_bytes >= _BUFFER_BYTES:
            return ""
        return (
            f"UDP socket buffers are limited to {self._buffer_bytes:,} bytes, so a burst of requests may be lost; "
            f"allow {_BUFFER_BYTES:,} (net.core.rmem_max on Linux, kern.ipc.maxsockbuf on BSD and macOS)."
        )

    @property
    def reply_buffer_bytes(self) -> float | None:
        """Buffer budget in bytes for client replies if a burst could overflow the buffer; None if it is large
        enough.
        """
        return self._buffer_bytes * _SHARE_ANSWERED if self.small_buffer_warning else None

    @property
    def has_collected(self) -> bool:
        """True if datagrams have been collected but not yet taken."""
        return bool(self._kept)

    def collect(self) -> None:
        """Move pending datagrams from the OS buffer to the user-space queue."""
        with contextlib.suppress(BlockingIOError):
            while self._kept_bytes < _KEPT_BYTES_MAX:
                payload, address = self.socket.recvfrom(_DATAGRAM_BYTES)
                self._kept.append((payload, address))
                self._kept_bytes += len(payload)

    def take(self) -> tuple[bytes, SocketAddress] | None:
        """Return the next datagram and its source address; None if there is none."""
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
        """True if outbound datagrams are queued until the replica has read earlier ones."""
        return bool(self._unsent)

    def send(self, payload: bytes, address: SocketAddress) -> None:
        """Send a datagram once it fits the replica's buffer; drop it if the outbound queue is full."""
        unread_bytes = self._unread_bytes + buffer_cost(payload)
        if unread_bytes <= self._buffer_bytes * _SHARE_TAKEN and not self._unsent:
            self._transmit(payload, address, unread_bytes)
        elif self._unsent_bytes + len(payload) <= _KEPT_BYTES_MAX:
            self._unsent.append((payload, address))
            self._unsent_bytes += len(payload)
            self.send_waiting()

    def send_waiting(self) -> None:
        """Send queued datagrams while they fit the replica's buffer."""
        while self._unsent and self._fits(*self._unsent[0]):
            payload, address = self._unsent.popleft()
            self._unsent_bytes -= len(payload)
            self._transmit(payload, address, self._unread_bytes + buffer_cost(payload))

    def _transmit(self, payload: bytes, address: SocketAddress, unread_bytes: float) -> None:
        """Send a datagram, and set the estimate of the replica's unread bytes to `unread_bytes`."""
        self._unread_bytes = unread_bytes
        try:
            self.socket.sendto(payload, address)
        except OSError as error:
            if error.errno not in _BUFFER_FULL:
                raise

    def look_ahead(self, address: SocketAddress) -> None:
        """Measure the replica's unread bytes during idle time, if the estimate is past half its limit."""
        if self._unread_bytes > self._buffer_bytes * _SHARE_TAKEN / 2:
            self._measure_unread(address)

    def forget_waiting(self) -> None:
        """Discard queued outbound datagrams after the replica has exited."""
        self._unsent.clear()
        self._unsent_bytes = 0

    def _fits(self, payload: bytes, address: SocketAddress) -> bool:
        """Return True if the datagram fits in the allowed share of the replica's buffer, or that buffer is empty.

        The share is small so that replies also arrive a few at a time, since the simulator's buffer may be just as
        small.
        """
        room = max(self._buffer_bytes * _SHARE_TAKEN - buffer_cost(payload), 0.0)
        if self._unread_bytes > room:
            self._measure_unread(address)
        return self._unread_bytes <= room

    def _measure_unread(self, address: SocketAddress) -> None:
        """Update the count of the replica's unread bytes from the OS, or estimate it from the elapsed time."""
        measured_at, self._measured_at = self._measured_at, time.monotonic()
        waiting = waiting_bytes(*address)
        if waiting is None:
            read = (self._measured_at - measured_at) * _READ_BYTES_PER_S
            self._unread_bytes = max(self._unread_bytes - read, 0.0)
        else:
            self._unread_bytes = waiting

    def close(self) -> None:
        """Close the socket and release its port."""
        self.socket.close()


def buffer_cost(payload: bytes) -> int:
    """Return an upper bound on the socket buffer bytes that a datagram occupies."""
    return 2 * len(payload) + _OVERHEAD_BYTES


def _enlarge(opened: socket.socket, buffer: int) -> None:
    """Request a large socket buffer, halving the size after each refusal while it still exceeds the current size."""
    wanted = _BUFFER_BYTES
    while wanted > opened.getsockopt(socket.SOL_SOCKET, buffer):
        try:
            opened.setsockopt(socket.SOL_SOCKET, buffer, wanted)
        except OSError:
            wanted //= 2
        else:
            return


def _local_address() -> str:
    """Return the address of `localhost`, or 127.0.0.1 if the name does not resolve."""
    try:
        return socket.gethostbyname("localhost")
    except OSError:
        return _LOOPBACK


def waiting_bytes(host: str, port: int) -> int | None:
    """Return the bytes used in a UDP socket's receive buffer, as the kernel counts them.

    Returns 0 if there is no such socket, and None if the OS does not report it.
    """
    try:
        rows = _UDP_SOCKETS.read_text("ascii").splitlines()[1:]
    except OSError:
        return None
    wanted = f"{int.from_bytes(socket.inet_aton(host), sys.byteorder):08X}:{port:04X}"
    for row in rows:
        columns = row.split()
        if columns[_LOCAL_ADDRESS] == wanted:
            return int(columns[_QUEUES].partition(":")[2], 16)
    return 0
