"""Helpers for non-blocking TCP and TLS sockets: length-prefixed frames, output buffers, and waking a poll."""

import socket
import ssl
from collections import deque
from typing import Final

from protocol.net.address import HostPort

WOULD_BLOCK: Final = (BlockingIOError, InterruptedError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
SLICE_BYTES: Final = 256 * 1024
"""Maximum bytes per read or write, so that one busy connection cannot starve the others."""

LENGTH_BYTES: Final = 4


def frame(payload: bytes) -> bytes:
    """Prefix `payload` with its length, as four big-endian bytes."""
    return len(payload).to_bytes(LENGTH_BYTES, "big") + payload


def address_text(host: str, port: int) -> str:
    """Return `host:port` for an end of a connection. A socket of both families reports an IPv4 address as IPv6."""
    return str(HostPort(host=host.removeprefix("::ffff:"), port=port))


def remote_address(sock: socket.socket) -> str:
    """Return the remote `host:port` of a connection, or a placeholder if it is no longer connected."""
    try:
        host, port, *_ = sock.getpeername()
    except OSError:
        return "an unknown address"
    return address_text(host, port)


def local_address(sock: socket.socket) -> str:
    """Return the local `host:port` of an open socket."""
    host, port, *_ = sock.getsockname()
    return address_text(host, port)


class FrameError(Exception):
    """A frame's length prefix exceeds the allowed maximum."""


class FrameReader:
    """Splits received bytes into length-prefixed frames. Only received bytes use memory, not announced ones."""

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max: Final = bytes_max
        self._pieces: Final[list[bytes]] = []
        self._missing = 0
        """Number of bytes that must still arrive before the buffered data is parsed again."""

    def receive(self, data: bytes) -> list[bytes]:
        """Add `data`, and return the payloads of the frames that it completes; raises FrameError."""
        if self._pieces:
            self._pieces.append(data)
            self._missing -= len(data)
            if self._missing > 0:
                return []
            data = b"".join(self._pieces)
            self._pieces.clear()
        found: list[bytes] = []
        begin, size = 0, len(data)
        while begin < size and (end := self._end(data, begin)) <= size:
            found.append(data[begin + LENGTH_BYTES : end])
            begin = end
        if begin < size:
            self._pieces.append(data[begin:])
            self._missing = end - size
        return found

    def _end(self, data: bytes, begin: int) -> int:
        """Return the end offset of the frame at `begin`, or that of its length prefix if the prefix is incomplete."""
        body = begin + LENGTH_BYTES
        if body > len(data):
            return body
        length = int.from_bytes(data[begin:body], "big")
        if length > self._bytes_max:
            raise FrameError(f"a frame of {length} bytes exceeds the limit of {self._bytes_max}")
        return body + length


class Outbox:
    """The output buffer of one connection: a queue of bytes that the socket has not accepted yet."""

    __slots__ = ("_chunks", "_sent", "size")

    def __init__(self) -> None:
        self._chunks: Final[deque[bytes]] = deque()
        self._sent = 0
        """Number of bytes of the first chunk that have already been sent."""
        self.size = 0

    @property
    def chunk_count(self) -> int:
        """The number of pieces in the buffer."""
        return len(self._chunks)

    def put(self, data: bytes) -> None:
        """Append `data` to the end of the buffer."""
        self._chunks.append(data)
        self.size += len(data)

    def flush(self, sock: socket.socket) -> int:
        """Send at most `SLICE_BYTES` without blocking, and return the count; raises OSError if the connection is lost.

        After a send that would block, the next call passes the same bytes, as TLS requires.
        """
        chunk = self._chunks[0]
        try:
            sent = sock.send(memoryview(chunk)[self._sent : self._sent + SLICE_BYTES])
        except WOULD_BLOCK:
            return 0
        self.size -= sent
        self._sent += sent
        if self._sent == len(chunk):
            self._chunks.popleft()
            self._sent = 0
        return sent


class Waker:
    """A socket pair that interrupts another thread's poll (the self-pipe technique)."""

    def __init__(self) -> None:
        self._reader, self._writer = socket.socketpair()
        self._reader.setblocking(False)
        self._writer.setblocking(False)

    def fileno(self) -> int:
        """Return the descriptor to poll, which becomes readable after `wake`."""
        return self._reader.fileno()

    def wake(self) -> None:
        """Interrupt the poll, from any thread. A full socket buffer is harmless: a wake-up is then pending anyway."""
        try:
            self._writer.send(b"\0")
        except OSError:
            return

    def drain(self) -> None:
        """Consume pending wake-ups, so that the next poll blocks again."""
        try:
            self._reader.recv(4096)
        except OSError:
            return

    def close(self) -> None:
        """Close both sockets of the pair."""
        self._reader.close()
        self._writer.close()
