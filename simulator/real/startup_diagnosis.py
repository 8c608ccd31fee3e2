"""Diagnosis of a replica that never sent hello, from its open UDP sockets in /proc (Linux only)."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

_PROCESSES: Final = Path("/proc")
_TABLES: Final = ("udp", "udp6")
_ADDRESS: Final = 1
_INODE: Final = 9
"""Column indexes in /proc/self/net/udp and udp6."""
_SOCKET: Final = re.compile(r"socket:\[(\d+)\]")


def diagnose_missing_hello(group: int, port: int) -> str:
    """Describe the UDP sockets of a process group that should have sent hello to `port`; empty if /proc is
    unavailable.
    """
    ports = _udp_ports()
    if ports is None:
        return ""
    inodes = {inode for process in _processes_of(group) for inode in _sockets_of(process)}
    own = sorted(ports[inode] for inode in inodes if inode in ports)
    if not own:
        return "it has opened no UDP socket"
    return f"it has a UDP socket, on port {own[0]}, and has sent nothing to port {port}"


def _udp_ports() -> dict[str, int] | None:
    """Return the port of every UDP socket on this machine, keyed by inode; None if /proc has no socket table."""
    found: dict[str, int] | None = None
    for table in _TABLES:
        try:
            rows = (_PROCESSES / "self" / "net" / table).read_text("ascii").splitlines()[1:]
        except OSError:
            continue
        found = {} if found is None else found
        for row in rows:
            columns = row.split()
            found[columns[_INODE]] = int(columns[_ADDRESS].rpartition(":")[2], 16)
    return found


def _processes_of(group: int) -> Iterator[Path]:
    """Yield the /proc directories of a process group; a replica may be a script that starts another program."""
    for process in _PROCESSES.iterdir():
        if process.name.isdigit():
            try:
                if os.getpgid(int(process.name)) == group:
                    yield process
            except OSError:
                continue


def _sockets_of(process: Path) -> Iterator[str]:
    try:
        for opened in (process / "fd").iterdir():
            if (match := _SOCKET.fullmatch(os.readlink(opened))) is not None:  # noqa: PTH115 (the target is not a path)
                yield match[1]
    except OSError:
        return
