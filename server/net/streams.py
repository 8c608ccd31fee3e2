"""Bytes on a connection that does not block: what TLS and plain TCP have in common."""

import contextlib
import socket
import ssl
from collections import deque
from typing import Final

from server.net.address import Address

WOULD_BLOCK: Final = (BlockingIOError, InterruptedError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
SLICE_BYTES: Final = 256 * 1024
"""So much is read or written at once: whoever has more lets others take their turn."""

LENGTH_BYTES: Final = 4


def frame(payload: bytes) -> bytes:
    """`payload` behind its length, in four bytes, the highest first."""
    return len(payload).to_bytes(LENGTH_BYTES, "big") + payload


def remote_address(stream: socket.socket) -> str:
    """Where a connection comes from."""
    try:
        host, port, *_ = stream.getpeername()
    except OSError:
        return "an unknown address"
    return str(Address(host=host.removeprefix("::ffff:"), port=port))


class FrameError(Exception):
    """A frame is announced that is longer than any may be."""


class FrameReader:
    """What a stream is cut into; it keeps what has come, and allocates nothing for what was only announced."""

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max: Final = bytes_max
        self._pieces: Final[list[bytes]] = []
        self._missing = 0
        """How many bytes must come before it is worth looking again."""

    def receive(self, data: bytes) -> list[bytes]:
        """The payloads that `data` completes; raises FrameError."""
        if self._pieces:
            self._pieces.append(data)
            self._missing -= len(data)
            if self._missing > 0:
                return []
            data = b"".join(self._pieces)
            self._pieces.clear()
        found: list[bytes] = []
        begin, size = 0, len(data)
        while (end := self._end(data, begin)) <= size:
            found.append(data[begin + LENGTH_BYTES : end])
            begin = end
        if begin < size:
            self._pieces.append(data[begin:])
            self._missing = end - size
        return found

    def _end(self, data: bytes, begin: int) -> int:
        """Where the frame ends that begins at `begin`; as long as that is unknown, where its length does."""
        body = begin + LENGTH_BYTES
        if body > len(data):
            return body
        length = int.from_bytes(data[begin:body], "big")
        if length > self._bytes_max:
            raise FrameError(f"a frame of {length} bytes is announced, and {self._bytes_max} are allowed")
        return body + length


class Outbox:
    """What is still to be sent on one connection, in order."""

    __slots__ = ("_chunks", "_sent", "size")

    def __init__(self) -> None:
        self._chunks: Final[deque[bytes]] = deque()
        self._sent = 0
        """So much of the first chunk has left."""
        self.size = 0

    def put(self, data: bytes) -> None:
        """Send `data` behind all else."""
        self._chunks.append(data)
        self.size += len(data)

    def flush(self, stream: socket.socket) -> int:
        """Send at most a slice, without waiting, and say how much; raises OSError when the connection is lost.

        Of what could not be sent, TLS wants to see the same bytes again.
        """
        chunk = self._chunks[0]
        try:
            sent = stream.send(memoryview(chunk)[self._sent : self._sent + SLICE_BYTES])
        except WOULD_BLOCK:
            return 0
        self.size -= sent
        self._sent += sent
        if self._sent == len(chunk):
            self._chunks.popleft()
            self._sent = 0
        return sent


class Waker:
    """Ends another thread's waiting for sockets."""

    def __init__(self) -> None:
        self._ear, self._mouth = socket.socketpair()
        self._ear.setblocking(False)
        self._mouth.setblocking(False)

    def fileno(self) -> int:
        """What can be read after a `wake`."""
        return self._ear.fileno()

    def wake(self) -> None:
        """From any thread; when the pair is full, the other one has been woken often enough."""
        with contextlib.suppress(OSError):
            self._mouth.send(b"\0")

    def rest(self) -> None:
        """Forget what woke."""
        with contextlib.suppress(OSError):
            self._ear.recv(4096)

    def close(self) -> None:
        """Give both descriptors back."""
        self._ear.close()
        self._mouth.close()
