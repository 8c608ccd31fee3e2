"""Replica processes: starting, monitoring and stopping them without leaving any behind."""

import contextlib
import errno
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final

from simulator.network.actions import Exit
from simulator.real.guard import is_daemon
from simulator.real.orphans import BEFORE_EXEC
from simulator.real.programs import ProgramError, command_of
from simulator.scenarios.ids import NodeId
from util.crash_reports import PYTHON, last_crash_report

if TYPE_CHECKING:
    import resource

__all__ = ["GRACE_S", "Output", "Process", "ProgramError", "command_of", "waited_s"]

GRACE_S: Final = 2.0
"""Maximum seconds that a replica may take to exit after SIGTERM before it is killed."""
_POLL_S: Final = 0.0005
_KEPT_CHUNKS: Final = 16
_CHUNK_BYTES: Final = 4096
_LAST_DRAINS: Final = 8
"""Number of times that the output of an exited process is read; a terminal yields it in small pieces."""
_LAST_LINES: Final = 12
_MEMORY_UNIT_PER_KB: Final = 1024 if sys.platform == "darwin" else 1

_PROCESSES: Final = Path("/proc")
_TABLES: Final = ("udp", "udp6")
_ADDRESS: Final = 1
_INODE: Final = 9
"""Column indexes in /proc/self/net/udp and udp6."""
_SOCKET: Final = re.compile(r"socket:\[(\d+)\]")


@dataclass(slots=True)
class Output:
    """Bounded tail of a replica's stdout or stderr; older output is discarded."""

    stream: IO[bytes]
    heard: Callable[[bytes], None] = lambda _: None
    """Callback that receives each chunk as it is read."""
    read_bytes: int = 0
    tail: bytearray = field(default_factory=bytearray)
    is_ignored: bool = False
    """True to discard all further output."""

    def drain(self) -> bool:
        """Read a bounded amount of available output without blocking; return False at end of file."""
        with contextlib.suppress(BlockingIOError):
            for _ in range(_KEPT_CHUNKS):
                if not (chunk := self._read()):
                    return False
                if not self.is_ignored:
                    self.read_bytes += len(chunk)
                    self.tail.extend(chunk)
                    del self.tail[: -_KEPT_CHUNKS * _CHUNK_BYTES]
                    self.heard(chunk)
        return True

    def _read(self) -> bytes:
        try:
            return os.read(self.stream.fileno(), _CHUNK_BYTES)
        except OSError as error:
            if error.errno == errno.EIO:  # the end of file of a terminal
                return b""
            raise

    def last_lines(self) -> str:
        """Return the last 12 lines of output as text, or the first 12 of a crash report whose error comes earlier."""
        lines = self.tail.decode(errors="replace").strip().splitlines()
        report = last_crash_report(lines)
        if (
            report is not None
            and not lines[report.begin].startswith(PYTHON)
            and report.begin < len(lines) - _LAST_LINES
        ):
            return "\n".join(lines[report.begin :][:_LAST_LINES])
        return "\n".join(lines[-_LAST_LINES:])


def waited_s(process: int | str) -> float | None:
    """Return the total seconds that a process's threads have waited for a CPU; None if the OS does not report it."""
    try:
        threads = Path(f"/proc/{process}/task").iterdir()
        return sum(int((thread / "schedstat").read_text().split()[1]) for thread in threads) / 1e9
    except OSError, IndexError, ValueError:
        return None


def _used_s(process: int) -> float | None:
    try:
        fields = Path(f"/proc/{process}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return None
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _with_descendants(process: int) -> list[int]:
    """Return a process and those below it, as far as the OS lists them: a replica may be the child of a script."""
    found = [process]
    for each in found:
        with contextlib.suppress(OSError):
            found.extend(map(int, Path(f"/proc/{each}/task/{each}/children").read_bytes().split()))
    return found


def _signal_groups(groups: set[int], number: signal.Signals) -> None:
    for group in groups:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(group, number)


def _terminal() -> tuple[int, int]:
    """Return the reading and writing ends of a pseudo-terminal that changes no byte, or of a pipe if none is left."""
    import tty  # noqa: PLC0415 (Windows lacks it, and can run the simulator in virtual time)

    try:
        reading, writing = os.openpty()
    except OSError:
        return os.pipe()
    tty.setraw(writing)
    return reading, writing


class Process:
    """A replica's OS process. It has its own process group, so that Ctrl-C in the terminal does not reach it.

    Most languages buffer a pipe, and lose that output when they are stopped, but write each line to a terminal at once.
    So stdout is a terminal, unless the process exchanges its messages on stdin and stdout.
    """

    def __init__(
        self, name: NodeId, command: Sequence[str], environment: Mapping[str, str], *, has_stdin: bool = False
    ) -> None:
        self.name = name
        reading, writing = os.pipe() if has_stdin else _terminal()
        if not has_stdin:  # Python then also flushes a pipe to `tee`; other programs print no colours
            environment = {**environment, "PYTHONUNBUFFERED": "1", "TERM": "dumb"}
        try:
            self._popen = subprocess.Popen(  # noqa: S603 (runs the program that the user named)
                command,
                stdin=subprocess.PIPE if has_stdin else subprocess.DEVNULL,
                stdout=writing,
                stderr=subprocess.PIPE,
                env=environment,
                process_group=0,
                bufsize=0,
                preexec_fn=BEFORE_EXEC,  # noqa: PLW1509 (single-threaded, so no lock is held at fork)
            )
        except OSError as error:
            os.close(reading)
            os.close(writing)
            reason = (error.strerror or "unknown reason").lower()
            raise ProgramError(f"{command[0]}: cannot start the program: {reason}.") from None
        self.pid: Final = self._popen.pid
        self._groups_to_kill = {self.pid}
        self._writing: Final = os.fdopen(writing, "wb", 0)
        """Kept open while the process runs, because macOS discards the unread output of a closed terminal."""
        if has_stdin:
            self._writing.close()
        assert self._popen.stderr is not None
        self.stdout = Output(os.fdopen(reading, "rb", 0))
        self.stderr = Output(self._popen.stderr)
        self.stdin = self._popen.stdin
        self._pipes = [each for each in (self.stdin, self.stdout.stream, self.stderr.stream) if each is not None]
        for pipe in self._pipes:
            os.set_blocking(pipe.fileno(), False)
        self._exit: Exit | None = None

    def pause(self) -> None:
        """Suspend the process and its children with SIGSTOP; the replica may be the child of a script."""
        self._signal_group(signal.SIGSTOP)

    def resume(self) -> None:
        """Resume the process and its children with SIGCONT."""
        self._signal_group(signal.SIGCONT)

    def cpu_s(self) -> float | None:
        """Return the CPU seconds that the process and its children have used; None if the OS does not report them."""
        used = [each for each in map(_used_s, _with_descendants(self._popen.pid)) if each is not None]
        return sum(used) if used else None

    def waited_s(self) -> float | None:
        """Return the longest that the process or a child has waited for a CPU; None if the OS does not report it."""
        return max(
            (each for each in map(waited_s, _with_descendants(self._popen.pid)) if each is not None), default=None
        )

    def silence(self, port: int) -> str:
        """Return a diagnosis of why the process has sent nothing to `port`; empty if the OS gives no information."""
        return diagnose_missing_hello(self._popen.pid, port)

    def poll(self) -> Exit | None:
        """Return the exit status, or None if the process is still running."""
        if self._exit is None:
            self._reap(None, forced=False)
        return self._exit

    def terminate(self, while_waiting: Callable[[], None], grace_s: float = GRACE_S) -> Exit:
        """Send SIGTERM and wait for the exit; send SIGKILL after `grace_s` seconds."""
        if (ended := self.poll()) is not None:
            return ended
        began = time.monotonic()
        self._signal(signal.SIGTERM)
        self.resume()
        while not self._reap(began, forced=False) and time.monotonic() - began < grace_s:
            while_waiting()
            time.sleep(_POLL_S)
        return self._exit if self._exit is not None else self.kill(began)

    def crash(self) -> Exit:
        """Simulate a crash with SIGKILL and wait for the exit, which does not count as ignoring SIGTERM."""
        if (ended := self.poll()) is not None:
            return ended
        self._signal(signal.SIGKILL)
        while not self._reap(None, forced=False):
            time.sleep(_POLL_S)
        assert self._exit is not None
        return self._exit

    def kill(self, began: float | None = None) -> Exit:
        """Send SIGKILL, wait for the exit and mark it as forced."""
        self._signal(signal.SIGKILL)
        while not self._reap(began, forced=True):
            time.sleep(_POLL_S)
        assert self._exit is not None
        return self._exit

    def _signal(self, number: signal.Signals) -> None:
        """Send a signal that ends the process. Its groups are noted first, because only a live parent leads to them."""
        if self._exit is None:
            self._groups_to_kill |= self._groups()
            os.kill(self._popen.pid, number)

    def _signal_group(self, number: signal.Signals) -> None:
        if self._exit is None:
            _signal_groups(self._groups(), number)

    def _groups(self) -> set[int]:
        """Return the group of the process, and those that its descendants have created, as `timeout` does.

        The result must not be kept for long, because another program can get the ID of a group that has ended.
        """
        groups = {self.pid}
        for each in _with_descendants(self.pid):
            with contextlib.suppress(OSError):
                if os.getpgid(each) == each and not is_daemon(each, os.getsid(0), [self.name]):
                    groups.add(each)
        return groups

    def _reap(self, began: float | None, *, forced: bool) -> bool:
        """Collect the exit status and resource usage without blocking; return False if the process is still running."""
        if self._exit is not None:
            return True
        pid, status, used = os.wait4(self._popen.pid, os.WNOHANG)
        if pid == 0:
            return False
        took_ms = None if began is None else (time.monotonic() - began) * 1000
        _signal_groups(self._groups_to_kill, signal.SIGKILL)  # ends any children that the replica left
        self._exit = Exit(
            code=os.waitstatus_to_exitcode(status),
            took_ms=took_ms,
            forced=forced,
            cpu_s=used.ru_utime + used.ru_stime,
            memory_peak_kb=_memory_kb(used),
            last_words=self._last_words(),
        )
        self._popen.returncode = self._exit.code
        return True

    def _last_words(self) -> str:
        for _ in range(_LAST_DRAINS):
            self.drain()
        self._writing.close()
        return self.stderr.last_lines() or self.stdout.last_lines()

    def drain(self) -> None:
        """Read pending stdout and stderr, so that the process never blocks on a full pipe."""
        for output in (self.stdout, self.stderr):
            output.drain()

    def end_input(self) -> None:
        """Close stdin. Later output on stderr is ignored, because a traceback about that would mislead."""
        assert self.stdin is not None
        self.stderr.drain()
        self.stderr.is_ignored = True
        self.stdin.close()

    def close(self) -> None:
        """Close the pipes."""
        for pipe in (*self._pipes, self._writing):
            pipe.close()


def _memory_kb(used: "resource.struct_rusage") -> int:
    return used.ru_maxrss // _MEMORY_UNIT_PER_KB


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
