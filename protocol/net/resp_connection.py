"""A blocking connection to a Redis server or a node, on which the console and the command line build their clients."""

import socket
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

import hiredis

from protocol.net.address import HostPort
from util.dialing import open_connection

CHUNK_BYTES: Final = 256 * 1024
"""Maximum bytes in one call of the socket. Its timeout applies to each call, so a slow transfer does not fail."""

ADMIN_PREFIX: Final = b"*0\r\n"
"""The first bytes from `typed-raft status` and the other commands, for which a node at its client limit has reserved
connections. They are an empty request, which Redis and every release of a node ignore.
"""


class ConnectionClosedError(ConnectionResetError):
    """The server closed the connection before the end of a reply."""

    def __init__(self) -> None:
        super().__init__("the server closed the connection")


def open_stream(
    address: HostPort, timeout_s: float, wrap: Callable[[socket.socket], socket.socket] | None = None
) -> socket.socket:
    """Connect to `address`, and start TLS with `wrap` if it is given. Raises OSError."""
    stream = open_connection(address.host, address.port, timeout_s)
    if wrap is None:
        return stream
    with stream:  # wrapping detaches it
        return wrap(stream)


def encode_commands(commands: Iterable[Sequence[str | int]], encoding: str) -> bytes:
    """Encode commands as RESP arrays."""
    encoded = (tuple([str(word).encode(encoding, "surrogateescape") for word in words]) for words in commands)
    return b"".join(map(hiredis.pack_command, encoded))  # type: ignore[arg-type] # its stub allows only one word


class RespConnection:
    """Sends commands on a socket, and reads their replies. Raises OSError or `hiredis.ProtocolError`.

    Strings are Latin-1, with one character per byte, until `set_encoding` is called. An error reply is returned as a
    `hiredis.ReplyError`.
    """

    def __init__(self, stream: socket.socket, prefix: bytes = b"") -> None:
        """`prefix` is sent with the first request."""
        self._stream: Final = stream
        self._prefix = prefix
        self._encoding = "latin-1"
        self._reader: Final = hiredis.Reader(encoding=self._encoding)

    def set_encoding(self, encoding: str) -> None:
        """Use `encoding` for commands and replies. Bytes that are invalid in it become surrogate escapes."""
        self._encoding = encoding
        self._reader.set_encoding(encoding, "surrogateescape")

    def exchange(self, commands: Sequence[Sequence[str | int]]) -> Iterator[object]:
        """Send commands as a pipeline, and yield the replies one at a time, since they may be large."""
        request = memoryview(self._prefix + encode_commands(commands, self._encoding))
        self._prefix = b""
        for start in range(0, len(request), CHUNK_BYTES):
            self._stream.sendall(request[start : start + CHUNK_BYTES])
        for _ in commands:
            while (reply := self._reader.gets()) is False:
                if not (data := self._receive()):
                    raise ConnectionClosedError
                self._reader.feed(data)
            yield reply

    def _receive(self) -> bytes:
        """Return the next bytes of a reply. A subclass may wait longer, or limit their number."""
        return self._stream.recv(CHUNK_BYTES)

    def close(self) -> None:
        """Close the connection."""
        self._stream.close()
