"""Outgoing TCP connections, which must not block the port of a server that is down.

If nothing listens on a local port in the ephemeral range, the system may choose that very port as the source. The
socket then connects to itself, and after an ordinary close, its TIME-WAIT state keeps the server out for a minute.
"""

import errno
import os
import socket
import struct
import sys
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


def open_connection(host: str, port: int, timeout_s: float) -> socket.socket:
    """Resolve `host`, and open a blocking connection to it. Raises OSError."""
    try:
        return refuse_self_connection(socket.create_connection((host, port), timeout=timeout_s))
    except UnicodeError:
        raise socket.gaierror(socket.EAI_NONAME, "Not a valid host name") from None
