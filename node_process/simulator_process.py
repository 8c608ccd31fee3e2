"""Identification of the simulator that runs this replica, also through a wrapper such as `uv run` or a shell script."""

import os
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from io import FileIO
from pathlib import Path
from typing import Final, NamedTuple

_PS_TIMEOUT_S: Final = 5.0


class Simulator(NamedTuple):
    """The process that routes a replica's messages."""

    pid: int
    shares_port: bool
    """True if a peer was started with the replica's port. Some simulators open a port for each replica."""


class _Process(NamedTuple):
    parent: int
    command: str


def find_simulator(port: int, me: str, peers: Collection[str]) -> Simulator:
    """Return the process that has bound `port`.

    If the system does not show that, return the nearest ancestor that is no wrapper. A wrapper has the replica's
    arguments in its own command line.
    """
    processes = dict(_read_proc()) or dict(_run_ps())
    arguments = re.compile(rf"\b{port}\W+([0-9A-F]{{4}})\b")
    replicas = {pid: set(arguments.findall(each.command)) for pid, each in processes.items()}
    ancestors = _ancestors(processes)
    owner = _owner(port, [*reversed(ancestors), *sorted(processes)])  # oldest first: a wrapper may inherit the socket
    launcher = next((pid for pid in ancestors if replicas.get(pid) != {me}), 0)
    return Simulator(owner or launcher, shares_port=any(not each.isdisjoint(peers) for each in replicas.values()))


def _ancestors(processes: Mapping[int, _Process]) -> list[int]:
    found = [os.getppid()]
    while found[-1] in processes and (parent := processes[found[-1]].parent) not in found:
        found.append(parent)
    return found


def _owner(port: int, candidates: list[int]) -> int | None:
    """Return the first of the processes that has a UDP socket on `port`, or None."""
    sockets = set[str]()
    for table in ("udp", "udp6"):
        with suppress(OSError):
            rows = map(str.split, Path("/proc/net", table).read_text(encoding="ascii").splitlines())
            sockets.update(f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}"))
    return next((pid for pid in candidates if sockets and not sockets.isdisjoint(_open_files(pid))), None)


def _open_files(pid: int) -> Iterator[str]:
    with suppress(OSError):  # the process has ended, or belongs to another user
        for descriptor in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(OSError):
                yield str(descriptor.readlink())


def _read_proc() -> Iterator[tuple[int, _Process]]:
    with suppress(OSError):
        for pid in filter(str.isdigit, os.listdir("/proc")):  # noqa: PTH208 # pathlib would slow the start down
            with suppress(OSError, IndexError), FileIO(f"/proc/{pid}/cmdline") as file:  # the process may have ended
                if command := file.read():
                    with FileIO(f"/proc/{pid}/stat") as status:
                        parent = status.read().rpartition(b")")[2].split()[1]
                    yield int(pid), _Process(int(parent), os.fsdecode(command))


def _run_ps() -> Iterator[tuple[int, _Process]]:
    import subprocess  # noqa: PLC0415 # only needed without /proc, as on macOS

    with suppress(OSError, subprocess.TimeoutExpired):
        done = subprocess.run(
            ["/bin/ps", "-Aww", "-o", "pid,ppid,args"], capture_output=True, check=False, timeout=_PS_TIMEOUT_S
        )
        for pid, parent, command in re.findall(r"(?m)^ *(\d+) +(\d+) +(.*)", os.fsdecode(done.stdout)):
            yield int(pid), _Process(int(parent), command)
