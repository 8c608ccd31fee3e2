"""A thread runtime with recorders on it, and ways to wait for what happens; without sleeps."""

import queue
import socket
import threading
from collections.abc import Iterator

import pytest

from actors.actor import Actor
from actors.runtime.dispatcher import Dispatcher
from actors.runtime.logical_clock import LogicalClock
from actors.runtime.udp import bound_socket
from messages.address import Address
from messages.timer import TimerFired
from util.wakeup import Wakeup

GENEROUS_S = 60.0
"""A timeout that only ends a hang."""


class Recorder(Actor):
    """An actor that passes its messages to the test."""

    def __init__(self) -> None:
        super().__init__()
        self.received: queue.SimpleQueue[tuple[object, int]] = queue.SimpleQueue()

    def on_receive(self, message: str | TimerFired) -> None:
        self.received.put((message, threading.get_ident()))


class Breaker(Actor):
    """An actor that raises the exceptions that it receives."""

    def on_receive(self, message: BaseException) -> None:
        raise message


class SilentIntake:
    """A `TimedIntake` without input, whose waits end only by their timeout or a wake-up. It reports each wait."""

    def __init__(self) -> None:
        self.read = None
        self.waits: queue.SimpleQueue[float] = queue.SimpleQueue()
        self._wakeup = Wakeup()
        self.wake = self._wakeup.set

    def look(self) -> bool:
        return False

    def wait(self) -> bool:
        raise AssertionError("the loop waits without regard to its timers")

    def wait_at_most(self, timeout_s: float, /) -> bool:
        self.waits.put(timeout_s)
        self._wakeup.wait(max(0, min(timeout_s, threading.TIMEOUT_MAX)))
        return False

    def deliver(self) -> None:
        """Deliver nothing."""


class Stage:
    """A runtime, the errors that reached its fail-stop hook, and a factory of recorders."""

    def __init__(self, intake: SilentIntake | None = None) -> None:
        self.intake = intake
        self.bound: socket.socket = bound_socket()
        self.failures: queue.SimpleQueue[BaseException] = queue.SimpleQueue()
        self.clock = LogicalClock()
        self.runtime = Dispatcher(bound=self.bound, clock=self.clock, fail_stop=self.failures.put, intake=intake)

    def record(self) -> tuple[Address[str | TimerFired], Recorder]:
        """A recorder's address, and the recorder itself."""
        built: list[Recorder] = []

        def build() -> Recorder:
            built.append(Recorder())
            return built[0]

        return self.runtime.spawn("recorder", build), built[0]


def staged(intake: SilentIntake | None = None) -> Iterator[Stage]:
    """Yield a stage that stops with the test. Each module wraps this in a fixture."""
    stage = Stage(intake)
    yield stage
    stage.runtime.stop()
    stage.bound.close()


def next_of(recorder: Recorder) -> object:
    """Return the next message that the recorder receives."""
    return recorder.received.get(timeout=GENEROUS_S)[0]


def next_rang(recorder: Recorder) -> TimerFired:
    """Return the next timer expiry."""
    rang = next_of(recorder)
    assert isinstance(rang, TimerFired)
    return rang


def threads_that_die(monkeypatch: pytest.MonkeyPatch) -> queue.SimpleQueue[str]:
    """Collect the names of the threads that die of an exception, which these tests expect."""
    died: queue.SimpleQueue[str] = queue.SimpleQueue()
    monkeypatch.setattr(threading, "excepthook", lambda args: died.put(args.thread.name))
    return died
