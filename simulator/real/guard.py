"""A process that kills the replicas once the simulator is gone, even if that was killed by SIGKILL.

A replica may be the child of a script, which the kernel's parent-death signal does not reach. So the guard waits for
the end of a pipe from the simulator, and then kills the replicas' process groups. On Linux, it also kills each process
that has left its group, which it finds by a variable in its environment. It spares daemons, such as Gradle's, because
other programs may share them.

The guard runs this file as a script, so the file imports only the standard library.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Final

_VARIABLE: Final = "TYPED_RAFT_RUN"
_END: Final = "end"


def is_daemon(process: int, session: int, names: Iterable[str]) -> bool:
    """Return True if a process has left the simulator's session, and has no replica's name among its arguments."""
    words = re.split(r"\W+", Path(f"/proc/{process}/cmdline").read_text(encoding="latin-1"))
    return os.getsid(process) != session and set(names).isdisjoint(words)


class Guard:
    """The simulator's end of the pipe. Replicas must be started with `environment` among their variables."""

    def __init__(self, names: Iterable[str]) -> None:
        self.environment: Final = {_VARIABLE: os.urandom(16).hex()}
        self._process: Final = subprocess.Popen(  # noqa: S603 (runs this file)
            (sys.executable, "-I", "-S", __file__, self.environment[_VARIABLE], str(os.getsid(0)), *names),
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,  # so that a signal to the simulator's group spares it
            bufsize=0,
        )

    def watch(self, groups: Iterable[int]) -> None:
        """Replace the process groups to kill. One that has ended must be left out, because its ID can be reused."""
        self._send(" ".join(map(str, groups)))

    def close(self) -> None:
        """Kill what the replicas have left running, and wait for that."""
        self._send(_END)
        self._process.communicate()

    def _send(self, line: str) -> None:
        assert self._process.stdin is not None
        with contextlib.suppress(BrokenPipeError):  # the run is valid without its guard
            self._process.stdin.write(f"{line}\n".encode())


def _guard(mark: bytes, session: int, names: list[str]) -> None:
    groups: list[str] = []
    for line in sys.stdin:
        if line.strip() == _END:
            break
        groups = line.split()
    for group in groups:
        with contextlib.suppress(OSError):
            os.killpg(int(group), signal.SIGKILL)
    killed: set[int] = set()
    while found := _marked(mark, session, names) - killed:  # one may have started another meanwhile
        killed |= found
        for process in found:
            with contextlib.suppress(OSError):
                os.kill(process, signal.SIGKILL)


def _marked(mark: bytes, session: int, names: list[str]) -> set[int]:
    found = set()
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            is_marked = mark in (process / "environ").read_bytes().split(b"\0")
            if is_marked and not is_daemon(int(process.name), session, names):
                found.add(int(process.name))
    return found


if __name__ == "__main__":
    _guard(f"{_VARIABLE}={sys.argv[1]}".encode(), int(sys.argv[2]), sys.argv[3:])
