"""A pytest plugin that forks the nodes and proxies of a test from a process that has already imported their code.

The imports are most of the CPU time of a short-lived node. Tests of the start itself, and those that compare replicas,
have the marker `real_starts`. Another program, or other settings of Python, always get a real start.
"""

import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from itertools import count
from pathlib import Path
from typing import Final

import pytest

from typed_raft.launcher.process import GuardedGroup, NodeProcess
from util.installation import ROOT, child_environment, python_command

_WARM_PROCESSES: Final = 3
"""They take turns, so that the nodes of a cluster have different hash seeds, as real ones do."""


def _read_at_start(environment: Mapping[str, str]) -> dict[str, str]:
    """The variables that Python or a C library reads before the fork."""
    prefixes = "PYTHON", "LC_", "LANG", "TZ", "LD_", "MALLOC_", "GLIBC_", "OPENSSL_"
    return {name: value for name, value in environment.items() if name.startswith(prefixes)}


def _inherited() -> dict[str, object]:
    import resource  # noqa: PLC0415  # Windows lacks it

    status = Path("/proc/self/status").read_text("utf-8")  # `os.umask` would change it for other threads
    kinds = {getattr(resource, name) for name in dir(resource) if name.startswith("RLIMIT_")}
    limits = [(kind, resource.getrlimit(kind)) for kind in kinds]
    return {"umask": int(status.partition("Umask:")[2].split()[0], 8), "limits": limits}


class _Fork:
    """A fork of a warm process, with the methods of `Popen` that `NodeProcess` uses."""

    def __init__(self, warm: socket.socket, start: Mapping[str, object]) -> None:
        self._socket, theirs = socket.socketpair()
        with theirs:
            socket.send_fds(warm, [b"."], [theirs.fileno()])
        self._socket.sendall(json.dumps(start).encode() + b"\n")
        self.pid: Final = self._reported(0)[0]

    def __del__(self) -> None:
        self._socket.close()

    def _reported(self, flags: int) -> list[int]:
        """The process ID and then the exit code. They stay in the socket, so that any thread may ask."""
        return [int(line) for line in self._socket.recv(100, socket.MSG_PEEK | flags).split()]

    def poll(self) -> int | None:
        return next(iter(self._reported(socket.MSG_DONTWAIT)[1:]), None)

    def send_signal(self, number: int) -> None:
        if self.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def wait(self, timeout_s: float) -> int:
        end = time.monotonic() + timeout_s
        while (code := self.poll()) is None:
            if time.monotonic() > end:
                raise subprocess.TimeoutExpired("typed-raft", timeout_s)
            time.sleep(0.005)
        return code


class ForkedNodes:
    """Replaces `NodeProcess.spawn` while a test without the marker `real_starts` runs."""

    def __init__(self) -> None:
        self._environment: Final = dict(os.environ)
        self._warm: Final[dict[int, socket.socket]] = {}
        self._turns: Final = count()
        self._stack: Final = ExitStack()

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
        if item.get_closest_marker("real_starts") or not item.get_closest_marker("processes"):
            return (yield)
        really = NodeProcess.spawn

        def spawn(process, command, environment, cwd=None):
            if not self._fork(process, list(map(str, command)), environment, cwd or Path.cwd()):
                really(process, command, environment, cwd)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(NodeProcess, "spawn", spawn)
            return (yield)

    def pytest_unconfigure(self) -> None:
        self._stack.close()

    def _fork(self, process: NodeProcess, command: Sequence[str], environment: Mapping[str, str], cwd: Path) -> bool:
        """Fork the process if a real start would import the same code in the same way."""
        usual, path = _read_at_start(self._environment), None
        if command[:4] == (program := python_command("typed_raft")):
            usual["PYTHONPATH"] = child_environment()["PYTHONPATH"]
            path = usual["PYTHONPATH"].split(os.pathsep)
        elif command[:3] != (program := [sys.executable, "-m", "typed_raft"]) or cwd != ROOT:
            return False
        if _read_at_start(environment) != usual:
            return False
        process._group = process._group or GuardedGroup()
        process.log_file.touch()
        start = {"arguments": command[len(program) :], "environment": dict(environment), "path": path, "cwd": str(cwd)}
        start |= {"log": str(process.log_file.absolute()), "group": process._group.id, **_inherited()}
        process._process = _Fork(self._next_warm(), start)
        return True

    def _next_warm(self) -> socket.socket:
        if (turn := next(self._turns) % _WARM_PROCESSES) not in self._warm:
            ours, theirs = socket.socketpair()
            with theirs:
                command = sys.executable, "-m", "tests.warm_process"
                streams = {"stdin": theirs, "stdout": subprocess.DEVNULL}
                warm = subprocess.Popen(command, cwd=ROOT, env=self._environment, process_group=0, **streams)
            self._stack.enter_context(ours)
            self._stack.callback(warm.wait)
            self._stack.callback(ours.shutdown, socket.SHUT_WR)  # also for the copies that forks of this process have
            self._warm[turn] = ours
        return self._warm[turn]
