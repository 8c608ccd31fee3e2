"""The handover of the core loop: a slow actor delays no other, keeps its order, and stops the loop if it is stuck."""

import queue
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace

import pytest

from actors.actor import Actor
from actors.runtime.logical_clock import LogicalClock
from actors.runtime.standby import StandbyRuntime
from actors.runtime.udp import bound_socket
from actors.runtime.watchdog import WatchdogLimits
from messages.socket_reader import Datagrams
from util.wakeup import Wakeup

HANG_S = 60.0
"""A timeout that only ends a hang."""

NEVER_STUCK = WatchdogLimits(tick_s=0.001, blocked_s=1e9, message_s=1e9)
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux: the CPU clocks of threads")


class Calling(Actor):
    """An actor that calls each message."""

    def on_receive(self, message: Callable[[], object]) -> None:
        message()


class Reader(Actor):
    """An actor that reports each datagram."""

    def __init__(self, seen: queue.SimpleQueue[object]) -> None:
        super().__init__()
        self._seen = seen

    def on_receive(self, message: Datagrams) -> None:
        for payload in message.payloads:
            self._seen.put(payload)


class Stage:
    """A running node with a core, two detachable actors and a watched one, which report to `seen`."""

    def __init__(self, limits: WatchdogLimits) -> None:
        self.bound = bound_socket()
        self.seen: queue.SimpleQueue[object] = queue.SimpleQueue()
        self.release = threading.Event()
        self.runtime = runtime = StandbyRuntime(
            bound=self.bound,
            clock=LogicalClock(),
            fail_stop=self.seen.put,
            detachable=("store", "gateway"),
            watched=("log",),
            limits=limits,
        )
        runtime.on_stuck = self.seen.put
        self.core = runtime.spawn_core("core", Calling)
        self.store = runtime.spawn_shared("store", Calling)
        self.gateway = runtime.spawn_shared("gateway", Calling)
        self.log = runtime.spawn("log", Calling)
        runtime.spawn_reader("reader", Reader, self.seen)
        runtime.run()
        self.check_network()

    def say(self, what: object) -> Callable[[], None]:
        return lambda: self.seen.put(what)

    def next(self, count: int = 1) -> list[object]:
        return [self.seen.get(timeout=HANG_S) for _ in range(count)]

    def check_network(self) -> None:
        self.bound.sendto(b"ping", self.bound.getsockname())
        assert self.next() == [b"ping"]

    def block(self) -> None:
        self.seen.put("begun")
        self.release.wait(HANG_S)

    def spin(self) -> None:
        self.seen.put("begun")
        while not self.release.is_set():
            pass

    def tick_until(self, holds: Callable[[], bool]) -> None:
        done = threading.Event()
        self.runtime.on_tick = lambda: done.set() if holds() else None
        assert done.wait(HANG_S)

    def ticks(self, count: int) -> None:
        left = iter(range(count))
        self.tick_until(lambda: next(left, None) is None)


Start = Callable[[WatchdogLimits], Stage]


@pytest.fixture
def start() -> Iterator[Start]:
    stages: list[Stage] = []

    def run(limits: WatchdogLimits) -> Stage:
        stages.append(Stage(limits))
        return stages[-1]

    yield run
    for stage in stages:
        stage.release.set()
        stage.runtime.stop()
        stage.bound.close()


def test_actors_share_one_thread_until_the_watchdog_detaches_a_slow_handler(start: Start) -> None:
    stage = start(replace(NEVER_STUCK, tick_s=HANG_S))
    for actor in (stage.core, stage.store, stage.gateway):
        actor.tell(lambda: stage.seen.put(threading.get_ident()))
    assert len(set(stage.next(3))) == 1


def test_consensus_and_network_are_served_while_store_and_gateway_are_both_busy(start: Start) -> None:
    stage = start(NEVER_STUCK)
    for actor in (stage.store, stage.gateway):
        actor.tell(stage.block)
        actor.tell(stage.say("later"))
    stage.core.tell(stage.say("core"))
    assert stage.next(3) == ["begun", "begun", "core"]
    stage.check_network()
    assert all(actor.is_detached for actor in stage.runtime.detachable.values())
    stage.release.set()
    assert stage.next(2) == ["later", "later"]


@pytest.mark.parametrize("order", [1, -1])
def test_submitted_function_never_overlaps_a_handler_and_does_not_delay_consensus(start: Start, order: int) -> None:
    stage = start(NEVER_STUCK)
    first, second = [stage.store.tell, stage.runtime.detachable["store"].submit][::order]
    first(stage.block)
    second(stage.say("later"))
    stage.core.tell(stage.say("core"))
    assert stage.next(2) == ["begun", "core"]
    stage.release.set()
    assert stage.next() == ["later"]


def test_actor_handles_one_message_at_a_time_and_in_order_across_thread_switches(start: Start) -> None:
    stage = start(NEVER_STUCK)

    def slow(number: int) -> Callable[[], None]:
        def handle() -> None:
            served = threading.Event()
            stage.core.tell(served.set)
            stage.store.tell(stage.say(-number))
            assert served.wait(HANG_S), "only a handover lets the core run"
            stage.seen.put(number)

        return handle

    def tell_all() -> None:
        for number in range(1, 21):
            stage.store.tell(slow(number))

    stage.core.tell(tell_all)
    assert stage.next(40) == [*range(1, 21), *range(-1, -21, -1)]


def test_endless_series_of_short_actor_handlers_does_not_keep_the_network_unread(start: Start) -> None:
    stage = start(NEVER_STUCK)

    def again() -> None:
        time.sleep(0)  # releases the GIL, which the watchdog otherwise gets only between handlers, when UDP is polled
        if not stage.release.is_set():
            stage.store.tell(again)

    stage.store.tell(again)
    stage.store.tell(stage.say("begun"))
    assert stage.next() == ["begun"]
    stage.check_network()


def test_detached_handler_runs_a_call_on_the_event_loop_and_gets_its_result_or_exception(start: Start) -> None:
    stage = start(NEVER_STUCK)
    gateway = stage.runtime.detachable["gateway"]

    def handle() -> None:
        stage.block()
        stage.seen.put(gateway.call_on_loop(threading.get_ident))
        gateway.call_on_loop(lambda: 1 / 0)

    stage.gateway.tell(handle)
    stage.core.tell(lambda: stage.seen.put(threading.get_ident()))
    _, loop = stage.next(2)
    stage.release.set()
    thread, failure = stage.next(2)
    assert thread == loop
    assert isinstance(failure, ZeroDivisionError)


def test_watchdog_does_not_detach_a_handler_during_its_call_on_the_event_loop(start: Start) -> None:
    stage = start(replace(NEVER_STUCK, tick_s=0.005))
    gateway = stage.runtime.detachable["gateway"]

    def pinned() -> None:
        before = gateway.is_detached
        stage.ticks(5)
        stage.seen.put(gateway.is_detached == before)

    stage.gateway.tell(lambda: gateway.call_on_loop(pinned))
    assert stage.next() == [True]


@pytest.mark.parametrize(
    ("handler", "limits", "reason"),
    [
        pytest.param(Stage.block, replace(NEVER_STUCK, blocked_s=0.01), "has been blocked for 0.01 s", marks=on_linux),
        (Stage.spin, replace(NEVER_STUCK, message_s=0.01), "has not finished a message within 0.01 s"),
    ],
)
def test_stuck_actor_stops_the_event_loop_until_its_handler_returns(
    start: Start, handler: Callable[[Stage], None], limits: WatchdogLimits, reason: str
) -> None:
    stage = start(limits)
    stage.store.tell(lambda: handler(stage))
    assert stage.next(2) == ["begun", f"the store {reason}"]
    stage.core.tell(stage.say("core"))
    stage.ticks(10)
    assert stage.seen.empty()
    stage.release.set()
    assert set(stage.next(2)) == {"", "core"}


@on_linux
def test_the_watchdog_tells_a_working_thread_from_a_blocked_one(start: Start) -> None:
    stage = start(NEVER_STUCK)
    log, store, gateway = stage.runtime.watched["log"], *stage.runtime.detachable.values()
    stage.store.tell(stage.spin)
    stage.gateway.tell(stage.block)
    stage.log.tell(stage.spin)
    stage.tick_until(lambda: bool(store.cpu_s and log.cpu_s) and gateway.is_detached and gateway.cpu_s is None)
    stage.release.set()
    stage.tick_until(lambda: store.cpu_s is None and log.cpu_s is None)


class SteppedWatchdog(Wakeup):
    """The watchdog's sleep, which ends when the test says so, and the clock that passes meanwhile."""

    def __init__(self) -> None:
        self.at = 0.0
        self._asked: queue.SimpleQueue[float] = queue.SimpleQueue()
        self._answers: queue.SimpleQueue[bool] = queue.SimpleQueue()

    def set(self) -> None:
        self._answers.put(True)

    def wait(self, timeout_s: float | None = None) -> bool:
        self._asked.put(timeout_s)
        return self._answers.get()

    def next_sleep(self) -> float:
        """Return the length of the sleep that the watchdog has begun."""
        return self._asked.get(timeout=HANG_S)

    def wake(self, at: float) -> float:
        """End the sleep at this time, and return the length of the next."""
        self.at = at
        self._answers.put(False)
        return self.next_sleep()


@pytest.fixture
def idle(start: Start, monkeypatch: pytest.MonkeyPatch) -> tuple[Stage, SteppedWatchdog]:
    """A node with ticks of 1 s, whose watchdog has found it idle at the time 0."""
    watchdog = SteppedWatchdog()
    monkeypatch.setattr("actors.runtime.standby.Wakeup", lambda: watchdog)
    for module in ("standby", "core_inbox"):
        monkeypatch.setattr(f"actors.runtime.{module}.now", lambda: watchdog.at)
    stage = start(replace(NEVER_STUCK, tick_s=1))
    assert watchdog.next_sleep() == 1
    end = time.monotonic() + HANG_S
    while watchdog.wake(at=0) != 2:  # the loop has yet to begin its wait
        assert time.monotonic() < end
    return stage, watchdog


def test_idle_watchdog_wakes_at_every_second_tick_and_reports_both(idle: tuple[Stage, SteppedWatchdog]) -> None:
    stage, watchdog = idle
    stage.runtime.on_tick = stage.say("tick")
    assert [watchdog.wake(at) for at in (2, 4, 6)] == [2, 2, 2]
    assert stage.seen.qsize() == 6


@pytest.mark.parametrize(("begins_at", "detached_at"), [(0.0, 2), (0.9, 2), (1.1, 3), (1.9, 3)])
def test_slow_handler_on_an_idle_node_is_detached_after_one_to_two_ticks(
    idle: tuple[Stage, SteppedWatchdog], begins_at: float, detached_at: int
) -> None:
    stage, watchdog = idle
    watchdog.at = begins_at
    stage.store.tell(stage.block)
    assert stage.next() == ["begun"]
    for at in range(2, detached_at + 1):
        assert not stage.runtime.detachable["store"].is_detached
        assert watchdog.wake(at) == 1
    assert stage.runtime.detachable["store"].is_detached
    stage.check_network()
    assert {watchdog.wake(at) for at in range(4, 50)} == {1}


def test_watchdog_skips_no_tick_while_an_actor_with_its_own_thread_works(idle: tuple[Stage, SteppedWatchdog]) -> None:
    stage, watchdog = idle
    stage.log.tell(stage.block)
    assert stage.next() == ["begun"]
    assert [watchdog.wake(at) for at in (2, 3, 4)] == [1, 1, 1]
