"""The real-time driver for replicas that exchange lines on stdin and stdout instead of datagrams."""

from __future__ import annotations

import os
import selectors
from collections import deque
from typing import IO, Final, Self

from simulator.network.actions import Deliver, Exit
from simulator.real.hub import Hub
from simulator.real.processes import Process
from simulator.scenarios.ids import NodeId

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

    def hear(self, chunk: bytes) -> None:
        """Split output into lines."""
        *ends, rest = chunk.split(b"\n")
        for end in ends:
            self.lines.append(bytes(self._begun) + end)
            self._begun.clear()
        self._begun.extend(rest)
        if len(self._begun) > _LINE_BYTES_MAX:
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

    def _handle_exit(self, name: NodeId, how: Exit) -> None:
        self._pipes[name].discard_unsent()
        super()._handle_exit(name, how)
