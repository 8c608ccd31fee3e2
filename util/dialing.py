"""Outgoing TCP connections, which must not block the port of a server that is down.

The system may choose such a port as a connection's source, if it is in the ephemeral range. If that port is also the
target, the socket connects to itself, and after an ordinary close, it keeps the server out for a minute (TIME-WAIT).
"""

import errno
import os
import socket
import struct
import sys
from contextlib import suppress
from typing import Final

_RESET_AT_CLOSE: Final = struct.pack("HH" if sys.platform == "win32" else "ii", 1, 0)


def refuse_self_connection(stream: socket.socket) -> socket.socket:
    """Return a socket that has just connected. If it is its own peer, reset it, and raise ConnectionRefusedError.

    The socket is also closed after any other OSError.
    """
    try:
        if stream.getsockname() != stream.getpeername():
            return stream
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_AT_CLOSE)
    except OSError:
        stream.close()
        raise
    stream.close()
    raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))


def new_socket(family: int, kind: int, protocol: int) -> socket.socket:
    """Return a socket for dialling. On Linux, a server can still bind the port that it gets as its source."""
    stream = socket.socket(family, kind, protocol)
    if sys.platform == "linux":
        stream.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return stream


def open_connection(host: str, port: int, timeout_s: float) -> socket.socket:
    """Open a blocking connection to the first address of `host` that accepts. Raises the last one's OSError."""
    try:
        *others, last = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except UnicodeError:
        raise socket.gaierror(socket.EAI_NONAME, "Not a valid host name") from None
    for family, kind, protocol, _, target in others:
        with suppress(OSError):
            return _connect(new_socket(family, kind, protocol), target, timeout_s)
    family, kind, protocol, _, target = last
    return _connect(new_socket(family, kind, protocol), target, timeout_s)


def _connect(stream: socket.socket, target: tuple[object, ...], timeout_s: float) -> socket.socket:
    try:
        stream.settimeout(timeout_s)
        stream.connect(target)
    except BaseException:
        stream.close()
        raise
    return refuse_self_connection(stream)
