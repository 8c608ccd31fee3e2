"""The launcher of node processes that `LocalCluster`, the demo, the benchmarks and the project's tests share."""

import os
import signal
import subprocess
import weakref
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from util.installation import child_environment, python_command
from util.presence import exists

EXIT_TIMEOUT_S: Final = 30.0
"""Maximum wait for a process to exit, in seconds; generous enough for a busy machine."""

_GUARD: Final = ("/bin/sh", "-c", "trap '' HUP INT TERM; read line; kill -s KILL 0")
"""A program that kills its own process group at the end of its input."""


class GuardedGroup:
    """A process group that is killed when this object is closed or collected, or when this process ends in any way.

    The group's leader is a shell that reads a pipe from this process. The system closes the pipe even after SIGKILL.
    """

    def __init__(self) -> None:
        self._guard: Final = subprocess.Popen(  # noqa: S603  # a constant command
            _GUARD, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, process_group=0
        )
        self.id: Final = self._guard.pid
        self._finalizer: Final = weakref.finalize(self, self._guard.communicate)
        _groups.add(self)

    def close(self) -> None:
        """Kill all processes of the group."""
        self._finalizer()

    def disown(self) -> None:
        """Close a forked child's copy of the pipe, which would otherwise keep the group alive."""
        if self._finalizer.detach() and self._guard.stdin is not None:
            self._guard.stdin.close()
            self._guard.poll()  # the guard is no child of this process, so Popen stops tracking it


_groups: Final[weakref.WeakSet[GuardedGroup]] = weakref.WeakSet()


def _disown_groups() -> None:
    for group in _groups:
        group.disown()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_disown_groups)


class NodeProcess:
    """A `typed-raft start` process that can be restarted on its data directory, and never outlives this process."""

    def __init__(self, directory: Path) -> None:
        self.directory: Final = directory
        self.log_file: Final = directory.with_suffix(".log")
        self.program: Sequence[str] = python_command("typed_raft")
        """The command that runs `typed-raft`; replace it to restart the node with another release."""
        self._process: subprocess.Popen[bytes] | None = None
        self._group: GuardedGroup | None = None

    def run(self, *options: str) -> None:
        """Start the node with exactly these options, without waiting for it."""
        self.spawn((*self.program, "start", str(self.directory), *options), child_environment())

    def spawn(self, command: Sequence[str], environment: Mapping[str, str], cwd: Path | None = None) -> None:
        """Start `command` as the node's process, with its output appended to the log file."""
        self._group = self._group or GuardedGroup()
        with self.log_file.open("ab") as log:
            self._process = subprocess.Popen(  # noqa: S603  # the caller's own program
                command,
                cwd=cwd,
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                process_group=self._group.id,
            )

    @property
    def pid(self) -> int | None:
        """The ID of the latest process; None before the first start."""
        return None if self._process is None else self._process.pid

    @property
    def exit_code(self) -> int | None:
        """The exit code of the latest process; None while it runs, and before the first start."""
        return None if self._process is None else self._process.poll()

    @property
    def is_running(self) -> bool:
        """True if the process has been started and has not exited."""
        return self._process is not None and self.exit_code is None

    @property
    def has_failed(self) -> bool:
        """True if the process has exited with an error, other than by SIGKILL."""
        return self.exit_code not in {None, 0, -signal.SIGKILL}

    @property
    def output(self) -> str:
        """The node's stdout and stderr from all its starts."""
        return self.log_file.read_text("utf-8", "replace") if exists(self.log_file) else ""

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to the process, if it is running."""
        if self._process is not None:
            self._process.send_signal(number)

    def kill(self) -> None:
        """Kill the node with SIGKILL and wait for its exit. Unlike a power failure, this loses no unsynced writes."""
        self.signal(signal.SIGKILL)
        self.wait()

    def wait(self, within_s: float = EXIT_TIMEOUT_S) -> int | None:
        """Wait for the process to exit and return its exit code, or None if it was never started."""
        return None if self._process is None else self._process.wait(within_s)

    def close(self) -> None:
        """Kill the node and any processes that it started."""
        self.kill()
        if self._group is not None:
            self._group.close()
            self._group = None
