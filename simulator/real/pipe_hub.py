"""The real-time driver for replicas that exchange lines on stdin and stdout instead of datagrams."""

import os
import selectors
import time
from collections import deque
from typing import IO, Final, Self

from simulator.network.actions import Deliver, Exit
from simulator.real.hub import Hub
from simulator.real.processes import Process
from simulator.scenarios.ids import NodeId

SILENT_S: Final = 1.0
"""Seconds without a line after which a replica may be holding its output back in a buffer."""
LAST_OUTPUT_S: Final = 0.5
"""Maximum seconds for such a replica to exit and flush, when its stdin is closed at the end of the run."""
_POLL_S: Final = 0.005
_LINE_BYTES_MAX: Final = 16_000_000
"""Maximum bytes of an output line. A longer one is passed on in parts, which the run finds malformed."""
_UNSENT_BYTES_MAX: Final = 64_000_000
"""Maximum bytes that wait for a replica to read them; further lines are lost, as on a network."""


class _Pipes:
    """The lines from a process that the run has not seen yet, and the bytes that the process has not read yet."""

    def __init__(self, stdin: IO[bytes], selector: selectors.BaseSelector) -> None:
        self.lines: Final[deque[bytes]] = deque()
        self._stdin: Final = stdin
        self._selector: Final = selector
        self._begun: Final = bytearray()
        self._unsent: Final = bytearray()
        self._is_waiting = False
        self.heard_at = time.monotonic()
        """The time of the last line, or else of the start."""

    def hear(self, chunk: bytes) -> None:
        """Split output into lines, which keep their newline."""
        *ends, rest = chunk.split(b"\n")
        for end in ends:
            self.heard_at = time.monotonic()
            self.lines.append(bytes(self._begun) + end + b"\n")
            self._begun.clear()
        self._begun.extend(rest)
        if len(self._begun) > _LINE_BYTES_MAX:
            self.end_line()

    def end_line(self) -> None:
        """Pass on the output after the last newline as a line."""
        self.lines.append(bytes(self._begun))
        self._begun.clear()

    def send(self, line: bytes) -> None:
        """Write a line without blocking, even if the process is paused."""
        if len(self._unsent) < _UNSENT_BYTES_MAX:
            self._unsent.extend(line + b"\n")
            self._flush()

    def discard_unsent(self) -> None:
        """Forget the input of a process that has exited."""
        self._unsent.clear()
        self._flush()

    def _flush(self) -> None:
        try:
            if self._unsent:
                del self._unsent[: os.write(self._stdin.fileno(), self._unsent)]
        except BlockingIOError:
            pass
        except BrokenPipeError:
            self._unsent.clear()
        if self._unsent and not self._is_waiting:
            self._selector.register(self._stdin, selectors.EVENT_WRITE, self._flush)
        elif self._is_waiting and not self._unsent:
            self._selector.unregister(self._stdin)
        self._is_waiting = bool(self._unsent)


class PipeHub(Hub):
    """A `Hub` whose replicas get no arguments. Only their stderr is saved as output."""

    def __enter__(self) -> Self:
        self._pipes: dict[NodeId, _Pipes] = {}
        self._has_ended_input = False
        return super().__enter__()

    def _spawn(self, name: NodeId) -> Process:
        process = Process(name, self._command, self._environment_of(name), has_stdin=True)
        assert process.stdin is not None
        self._pipes[name] = _Pipes(process.stdin, self._selector)
        return process

    def _watch_stdout(self, name: NodeId, process: Process) -> None:
        def take() -> None:
            if not process.stdout.drain():
                self._selector.unregister(process.stdout.stream)
            while self._receive(name):
                continue

        process.stdout.heard = self._pipes[name].hear
        self._selector.register(process.stdout.stream, selectors.EVENT_READ, take)

    def _receive(self, name: NodeId) -> bool:
        lines = self._pipes[name].lines
        if not lines:
            return False
        self._perform(self._run.receive(self._now(), name, lines.popleft()))
        return True

    def _deliver(self, action: Deliver) -> None:
        self._pipes[action.to].send(action.payload)

    def _terminate(self, name: NodeId, *, by_force: bool) -> None:
        if self._run.over and not self._has_ended_input:
            self._has_ended_input = True
            self._collect_held_output()
        super()._terminate(name, by_force=by_force)

    def _collect_held_output(self) -> None:
        """Close the stdin of the silent replicas. Most then exit, and flush any messages that they have buffered."""
        began = time.monotonic()
        silent = {
            name: self._processes[name] for name in self._running if began - self._pipes[name].heard_at > SILENT_S
        }
        for name, process in silent.items():
            self._pipes[name].discard_unsent()
            process.end_input()
        while time.monotonic() < began + LAST_OUTPUT_S and any(each.poll() is None for each in silent.values()):
            time.sleep(_POLL_S)
        for name, process in silent.items():
            process.drain()
            self._pipes[name].end_line()
            while self._receive(name):
                continue

    def _handle_exit(self, name: NodeId, how: Exit) -> None:
        self._pipes[name].discard_unsent()
        super()._handle_exit(name, how)
