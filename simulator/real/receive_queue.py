"""Receive queue length of another process's UDP socket, read from /proc on Linux."""

from __future__ import annotations

import socket
import sys
from pathlib import Path
from typing import Final

_UDP_SOCKETS: Final = Path("/proc/self/net/udp")
_LOCAL_ADDRESS: Final = 1
_QUEUES: Final = 4
"""Column indexes in /proc/self/net/udp: 'ADDRESS:PORT', and 'TX:RX' queue bytes, all in hexadecimal."""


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
