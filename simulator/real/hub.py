"""Single-threaded event loop for a real-time run, with one process and one UDP socket per replica."""

import math
import os
import selectors
import shutil
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final, Protocol, Self, assert_never

from simulator.network.actions import (
    Action,
    ChangeMembers,
    Deliver,
    Disturb,
    Exit,
    FailDisk,
    HandOver,
    HangStore,
    Pause,
    Reset,
    Resume,
    Start,
    Terminate,
    Wipe,
)
from simulator.real.guard import Guard
from simulator.real.interruption import Interruption
from simulator.real.pacing import PacedRequests
from simulator.real.processes import GRACE_S, Output, Process, waited_s
from simulator.real.sockets import HubSocket, SocketAddress
from simulator.recording.output_log import OutputLog
from simulator.run.clock import RunClock
from simulator.run.run import Run
from simulator.scenarios.ids import NodeId
from util.systems import usable_cpus

DATA_VARIABLE: Final = "RAFT_DATA"
"""Environment variable that gives replicas the directory for their persistent data."""

_DATAGRAMS_AT_ONCE: Final = 64
_COLLECTS_EVERY: Final = 8
"""Number of actions after which all sockets are drained, since an OS buffer may hold only a few hundred datagrams."""
_WAIT_MAX_S: Final = 0.05
_QUIET_S: Final = 0.001
"""Seconds without a datagram after which the loop counts as idle and does its housekeeping."""
_BACKLOG_POLL_S: Final = 0.0005
"""Polling interval in seconds while datagrams are queued for a replica whose receive buffer is full."""
_POLL_EVERY_S: Final = 0.1
_REST_S: Final = 0.005
"""Minimum seconds until the next scheduled task for the run to count as idle enough to measure scheduling delay."""
_MEASURE_EVERY_S: Final = 1.0
"""Seconds between measurements of how long processes have waited for a CPU; doubled if the run is never idle.

Before the first request, the delay is measured at every poll.
"""


class Display(Protocol):
    """Interface of a progress display for a real-time run."""

    def refresh(self, run: Run, now: float, *, idle: bool) -> None:
        """Update the display. Called often, between messages; expensive drawing should wait for `idle`."""

    def close(self) -> None:
        """Shut the display down after the run has finished or was interrupted."""


class Hub:
    """Real-time driver of one run: feeds it datagrams and the time, and executes its actions.

    `command` starts a replica; the port, its ID and the other IDs are appended. Replica output is saved in the
    directory `printed`, if given. With `data`, each replica gets a data directory of its own in there. As a context
    manager, the hub kills all processes and closes all sockets on exit.
    """

    def __init__(
        self,
        run: Run,
        command: Sequence[str],
        environment: Mapping[str, str],
        display: Display,
        interruption: Interruption,
        grace_s: float = GRACE_S,
        printed: Path | None = None,
        data: Path | None = None,
    ) -> None:
        self._run = run
        self._command = tuple(command)
        self._environment = environment
        self._data = data
        self._display = display
        self._interruption = interruption
        self._grace_s = grace_s
        self._selector = selectors.DefaultSelector()
        self._sockets: dict[NodeId, HubSocket] = {}
        self._requests: dict[NodeId, PacedRequests] = {}
        """Request pacing for replicas whose replies could overflow the socket buffer; other replicas are not paced."""
        self._addresses: dict[NodeId, SocketAddress] = {}
        self._processes: dict[NodeId, Process] = {}
        self._replaced: list[Process] = []
        """Exited processes that a restart has replaced."""
        self._running: set[NodeId] = set()
        self._started_at: dict[NodeId, float] = {}
        self._printed: dict[NodeId, OutputLog] = {}
        if printed is not None:
            self._printed = {name: OutputLog(printed, name, self._since_first) for name in run.cluster.replicas}
        self._clock = RunClock(run)
        self._next_poll = 0.0
        self._next_measure = 0.0
        self._waited_before_s = waited_s(os.getpid()) or 0.0
        self._actions = 0
        """Number of actions executed since the loop was last idle."""
        self._has_backlog = False
        """True if datagrams may be queued in user space, inbound or outbound."""
        self._has_more = True
        """True if deferred background work may be pending."""

    def __enter__(self) -> Self:
        for name in self._run.cluster.replicas:
            self._sockets[name] = self._open_socket(name)
            buffer_bytes = self._sockets[name].reply_buffer_bytes
            if buffer_bytes is not None:
                self._requests[name] = PacedRequests(buffer_bytes)
        self._guard = Guard(self._run.cluster.replicas)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        for process in (*self._replaced, *self._processes.values()):
            if process.poll() is None:
                process.kill()
            process.close()
        self._guard.watch(())
        self._guard.close()
        for printed in self._printed.values():
            printed.close()
        for hub_socket in self._sockets.values():
            hub_socket.close()
        self._selector.close()

    def run_to_end(self) -> None:
        """Run the event loop until the run is over."""
        self._clock = RunClock(self._run)
        self._run.scheduling_delay.processors = usable_cpus()
        while not self._run.over:
            self._step()
        self._display.refresh(self._run, self._now(), idle=False)
        self._explain_losses()

    def _step(self) -> None:
        """Run due tasks, then wait for datagrams and process them.

        Datagrams are latency-critical, so housekeeping waits until the loop is idle or the poll interval has elapsed.
        """
        now, due = self._clock.now(), self._run.next_time
        if due is not None and due <= now:
            self._perform(self._run.advance(now))
            due, self._has_more = self._run.next_time, True
        left_s = math.inf if due is None or self._clock.is_held else max(due - now, 0.0)
        longest_s, had_backlog = self._wait_max_s(), self._has_backlog
        ready = self._selector.select(min(left_s, longest_s))
        for key, _ in ready:
            take: Callable[[], object] = key.data
            take()
            self._has_more = True
        if had_backlog:
            self._drain_backlog()
        is_idle = not ready and not had_backlog and left_s > longest_s
        if is_idle or time.monotonic() >= self._next_poll:
            self._housekeeping(is_idle=is_idle)

    def _wait_max_s(self) -> float:
        """Return the maximum seconds to wait for a datagram."""
        if self._has_backlog:
            return 0.0 if any(each.has_collected for each in self._sockets.values()) else _BACKLOG_POLL_S
        return _QUIET_S if self._has_more else _WAIT_MAX_S

    def _housekeeping(self, *, is_idle: bool) -> None:
        """Check for signals, poll processes and refresh the display; `is_idle` means that no datagram arrived
        recently.
        """
        self._interruption.check()
        now = self._now()
        is_at_rest = is_idle and self._run.is_at_rest(now, _REST_S)
        if time.monotonic() >= self._next_poll:
            self._poll_processes(is_at_rest=is_at_rest)
        self._display.refresh(self._run, now, idle=is_idle)
        if is_idle:
            self._actions = 0
            self._has_more = is_at_rest and self._do_idle_work()

    def _do_idle_work(self) -> bool:
        """Measure buffers and flush the trail while idle, to keep that off the request path; return True if more
        remains.
        """
        for name, address in self._addresses.items():
            self._sockets[name].look_ahead(address)
        return self._run.observer.on_idle()

    def _now(self) -> float:
        return self._clock.now()

    def _since_first(self) -> float:
        """Return the seconds since the first request, which is the time base of reports."""
        return self._clock.now() - self._run.config.start_wait

    # Datagrams.

    def _open_socket(self, name: NodeId) -> HubSocket:
        hub_socket = HubSocket()
        self._selector.register(hub_socket.socket, selectors.EVENT_READ, lambda: self._receive(name))
        return hub_socket

    def _receive(self, name: NodeId) -> bool:
        """Process one datagram from a replica, so that replicas are served in turn; return False if there is none."""
        taken = self._sockets[name].take()
        if taken is None:
            return False
        payload, address = taken
        if name not in self._addresses:
            self._addresses[name] = address
            took_s = time.monotonic() - self._started_at[name]
            self._run.note_ready(name, self._processes[name].cpu_s(), took_s)
        self._perform(self._run.receive(self._clock.now(), name, payload))
        return True

    def _deliver(self, action: Deliver) -> None:
        name = action.to
        if action.is_request and name in self._requests:
            self._requests[name].add(action.payload)
            self._send_waiting(name)
        else:
            self._sockets[name].send(action.payload, self._addresses[name])
        if self._sockets[name].is_behind:
            self._has_backlog = True

    def _drain_backlog(self) -> None:
        """Process collected datagrams, and send those held back until replicas had read or answered earlier ones."""
        for name, hub_socket in self._sockets.items():
            for _ in range(_DATAGRAMS_AT_ONCE):
                if not (hub_socket.has_collected and self._receive(name)):
                    break
            self._send_waiting(name)
        self._has_backlog = any(each.has_collected or self._is_behind(name) for name, each in self._sockets.items())

    def _is_behind(self, name: NodeId) -> bool:
        """Return True if datagrams for a replica are held back until it has read or answered earlier ones."""
        return self._sockets[name].is_behind or (name in self._requests and len(self._requests[name]) > 0)

    def _send_waiting(self, name: NodeId) -> None:
        """Send as many of a replica's queued datagrams as flow control allows."""
        if name in self._requests:
            for payload in self._requests[name].due(self._now(), self._run.clients.waiting_at[name]):
                self._sockets[name].send(payload, self._addresses[name])
        self._sockets[name].send_waiting()

    def _explain_losses(self) -> None:
        """Log a warning if requests went unanswered and small socket buffers may be the cause."""
        if sum(self._run.clients.waiting_at.values()):
            for sentence in {hub_socket.small_buffer_warning for hub_socket in self._sockets.values()} - {""}:
                self._run.journal.add(self._now(), sentence)

    def _count_action(self) -> None:
        self._actions += 1
        if self._actions % _COLLECTS_EVERY == 0:
            self._collect()

    def _collect(self) -> None:
        """Move pending datagrams from all OS socket buffers to user space, so that the buffers do not overflow."""
        for hub_socket in self._sockets.values():
            hub_socket.collect()
        self._has_backlog = True

    # Processes.

    def _perform(self, actions: Iterable[Action]) -> None:
        for action in actions:
            self._count_action()
            match action:
                case Deliver():
                    self._deliver(action)
                case Start():
                    self._start(action.replica)
                case Terminate():
                    self._terminate(action.replica, by_force=action.by_force)
                case Pause():
                    self._processes[action.replica].pause()
                case Resume():
                    self._processes[action.replica].resume()
                case Disturb(event=None):
                    pass
                case Wipe():
                    shutil.rmtree(Path(self._environment[DATA_VARIABLE]) / action.replica, ignore_errors=True)
                case Disturb() | FailDisk() | HandOver() | ChangeMembers() | HangStore() | Reset():
                    raise AssertionError("a run with real processes got an action that needs virtual time")
                case _:
                    assert_never(action)

    def _start(self, name: NodeId) -> None:
        if name in self._processes:
            self._replaced.append(self._processes[name])
            self._addresses.pop(name, None)
        process = self._spawn(name)
        self._processes[name] = process
        self._started_at[name] = time.monotonic()
        self._running.add(name)
        self._guard.watch(self._processes[each].pid for each in self._running)
        if name in self._printed:
            process.stderr.heard = self._printed[name].listener("err")
        self._watch_stdout(name, process)
        self._drain_when_ready(process.stderr)

    def _spawn(self, name: NodeId) -> Process:
        others = [other for other in self._run.cluster.replicas if other != name]
        return Process(name, (*self._command, str(self._sockets[name].port), name, *others), self._environment_of(name))

    def _environment_of(self, name: NodeId) -> Mapping[str, str]:
        environment = {**self._environment, **self._guard.environment}
        if self._data is None:
            return environment
        (self._data / name).mkdir(exist_ok=True)
        return {**environment, DATA_VARIABLE: str(self._data / name)}

    def _watch_stdout(self, name: NodeId, process: Process) -> None:
        if name in self._printed:
            process.stdout.heard = self._printed[name].listener("out")
        self._drain_when_ready(process.stdout)

    def _drain_when_ready(self, output: Output) -> None:
        def drain() -> None:
            if not output.drain():
                self._selector.unregister(output.stream)

        self._selector.register(output.stream, selectors.EVENT_READ, drain)

    def _terminate(self, name: NodeId, *, by_force: bool) -> None:
        """Stop a replica and wait for its exit. One that has already exited is skipped: its exit is being reported."""
        if name in self._running:
            process = self._processes[name]
            self._run.scheduling_delay.note(name, process.waited_s())
            if not self._run.is_ready(name):
                self._run.note_silence(name, process.silence(self._sockets[name].port))
            how = process.crash() if by_force else process.terminate(process.drain, self._grace_s)
            self._handle_exit(name, how)

    def _poll_processes(self, *, is_at_rest: bool) -> None:
        """Detect replicas that have exited, and periodically measure scheduling delay, which takes about a
        millisecond.
        """
        now = time.monotonic()
        self._next_poll = now + _POLL_EVERY_S
        wanted_at = self._next_measure + (0.0 if is_at_rest else _MEASURE_EVERY_S)
        if now >= wanted_at or self._now() < self._run.config.start_wait:
            self._next_measure = now + _MEASURE_EVERY_S
            self._measure()
        for name in tuple(self._running):
            how = self._processes[name].poll()
            if how is not None:
                self._handle_exit(name, how)

    def _measure(self) -> None:
        """Record how long the replicas and the simulator have waited for a CPU."""
        for name in self._running:
            process = self._processes[name]
            self._run.scheduling_delay.note(name, process.waited_s())
            printed_bytes = process.stdout.read_bytes + process.stderr.read_bytes
            self._run.scheduling_delay.note_used(name, process.cpu_s(), printed_bytes)
        own_s = waited_s(os.getpid())
        self._run.scheduling_delay.note("the simulator", None if own_s is None else own_s - self._waited_before_s)

    def _handle_exit(self, name: NodeId, how: Exit) -> None:
        """Deliver a replica's remaining datagrams, then report its exit to the run, which may restart it."""
        self._running.discard(name)
        self._guard.watch(self._processes[each].pid for each in self._running)
        if name in self._requests:
            self._requests[name].clear()
        self._sockets[name].forget_waiting()
        while self._receive(name):
            continue
        self._perform(self._run.exited(self._now(), name, how))
