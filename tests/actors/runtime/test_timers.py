"""Timers fire in order and never early, from the core loop or their own thread. A replaced timer never fires."""

import gc
import math
from collections.abc import Iterator

import pytest

from actors.runtime.clock import now
from actors.runtime.interface import AfterDatagrams
from actors.runtime.timers import SLACK_FROM_S, SLACK_S, ThreadTimer, Timers
from messages.ids import Instant
from messages.timer import TimerFired
from tests.actors.runtime.runtime_stage import (
    GENEROUS_S,
    SilentIntake,
    Stage,
    next_of,
    next_rang,
    staged,
    threads_that_die,
)
from typed_raft.testing import Probe


@pytest.fixture(params=["thread", "loop"])
def stage(request: pytest.FixtureRequest) -> Iterator[Stage]:
    yield from staged(SilentIntake() if request.param == "loop" else None)


in_loop = pytest.mark.parametrize("stage", ["loop"], indirect=True)


def test_timers_fire_in_order_of_their_due_times_whatever_the_order_of_setting(stage: Stage) -> None:
    address, recorder = stage.record()
    began = now()
    for epoch, delay_s in ((3, 0.03), (1, 0.01), (2, 0.02)):
        stage.runtime.timer(address).set(Instant(began + delay_s), epoch)
    stage.runtime.run()
    assert [next_rang(recorder).epoch for _ in range(3)] == [1, 2, 3]


def test_timer_never_fires_early_and_reports_when_it_fired(stage: Stage) -> None:
    address, recorder = stage.record()
    stage.runtime.run()
    due = Instant(now() + 0.02)
    stage.runtime.timer(address).set(due, 7)
    rang = next_rang(recorder)
    assert rang.epoch == 7
    assert due <= rang.at <= now()


def test_timer_set_in_the_past_fires_at_once(stage: Stage) -> None:
    address, recorder = stage.record()
    stage.runtime.run()
    stage.runtime.timer(address).set(Instant(0.0), 1)
    assert next_rang(recorder).epoch == 1


@pytest.mark.parametrize(("first_s", "second_s"), [(0.01, 0.03), (0.03, 0.01)])
def test_replaced_timer_does_not_fire(stage: Stage, first_s: float, second_s: float) -> None:
    address, recorder = stage.record()
    stage.runtime.run()
    began = now()
    timer = stage.runtime.timer(address)
    timer.set(Instant(began + first_s), 1)
    timer.set(Instant(began + second_s), 2)
    stage.runtime.timer(address).set(Instant(began + 0.05), 99)
    assert [next_rang(recorder).epoch for _ in range(2)] == [2, 99]


def test_one_owners_timer_does_not_replace_anothers(stage: Stage) -> None:
    (one, one_recorder), (other, other_recorder) = stage.record(), stage.record()
    stage.runtime.run()
    began = now()
    stage.runtime.timer(one).set(Instant(began + 0.01), 1)
    stage.runtime.timer(other).set(Instant(began + 0.01), 2)
    assert (next_rang(one_recorder).epoch, next_rang(other_recorder).epoch) == (1, 2)


def test_earlier_timer_wakes_the_timer_thread_from_a_long_wait(stage: Stage) -> None:
    address, recorder = stage.record()
    stage.runtime.run()
    stage.runtime.timer(address).set(Instant(now() + 3600), 1)
    stage.runtime.timer(address).set(now(), 2)
    assert next_rang(recorder).epoch == 2


@pytest.mark.parametrize("due", [float("inf"), 1e12])
def test_timer_in_the_far_future_does_not_delay_other_timers(stage: Stage, due: float) -> None:
    """A client may block forever, or for longer than a lock's maximum timeout."""
    address, recorder = stage.record()
    stage.runtime.run()
    stage.runtime.timer(address).set(Instant(due), 1)
    for epoch in (2, 3):
        stage.runtime.timer(address).set(Instant(now() + 0.01), epoch)
        assert next_rang(recorder).epoch == epoch
    assert stage.failures.empty()


def test_replaced_timers_take_no_memory(stage: Stage) -> None:
    """While a client blocks forever, its node replaces a far timer many times a second."""
    address, recorder = stage.record()
    stage.runtime.run()
    timer = stage.runtime.timer(address)
    for _ in range(1000):
        timer.set(Instant(float("inf")), 1)
        timer.set(Instant(now() + 3600), 2)
    assert len(gc.get_referrers(timer)) < 200
    timer.set(now(), 3)
    assert next_rang(recorder).epoch == 3


def test_timer_can_be_set_again_after_each_expiry(stage: Stage) -> None:
    address, recorder = stage.record()
    stage.runtime.run()
    timer = stage.runtime.timer(address)
    for epoch in range(100):
        timer.set(now(), epoch)
        assert next_rang(recorder).epoch == epoch


class FailingAddress:
    """An address that raises on every message."""

    def tell(self, message: TimerFired, /) -> None:
        raise RuntimeError("deaf")


@pytest.mark.parametrize("stage", ["thread"], indirect=True)
def test_timer_expiry_that_cannot_be_delivered_stops_the_node(stage: Stage, monkeypatch: pytest.MonkeyPatch) -> None:
    died = threads_that_die(monkeypatch)
    stage.runtime.timer(FailingAddress()).set(now(), 1)
    assert str(stage.failures.get(timeout=GENEROUS_S)) == "deaf"
    assert died.get(timeout=GENEROUS_S) == "timers"


@in_loop
def test_timer_expiry_that_the_loop_cannot_deliver_stops_the_node(stage: Stage) -> None:
    stage.runtime.timer(FailingAddress()).set(now(), 1)
    stage.runtime.run()
    assert str(stage.failures.get(timeout=GENEROUS_S)) == "deaf"


@in_loop
def test_timer_set_by_another_thread_ends_the_loops_endless_wait(stage: Stage) -> None:
    address, recorder = stage.record()
    stage.runtime.run()
    assert stage.intake.waits.get(timeout=GENEROUS_S) == math.inf
    stage.runtime.timer(address).set(now(), 1)
    assert next_rang(recorder).epoch == 1


@in_loop
def test_timer_fires_during_an_endless_series_of_messages(stage: Stage) -> None:
    fired: Probe[TimerFired] = Probe()
    address, recorder = stage.record()

    def repeat() -> None:
        if fired.told:
            address.tell("fired")
        else:
            stage.runtime.on_core(repeat)

    stage.runtime.on_core(repeat)
    stage.runtime.timer(fired).set(now(), 1)
    stage.runtime.run()
    try:
        assert next_of(recorder) == "fired"
    finally:
        fired.tell(TimerFired(epoch=0, at=now()))


@in_loop
def test_network_is_read_between_the_steps_of_an_actor_that_sets_its_timer_to_the_present(stage: Stage) -> None:
    address, recorder = stage.record()
    reads = []

    class Stepper:
        def tell(self, _message: TimerFired, /) -> None:
            stage.runtime.on_core(step)

    def step() -> None:
        reads.append(stage.intake.waits.qsize())
        if len(reads) < 50:
            timer.set(Instant(0.0), 1)
            stage.runtime.on_core(lambda: None)
        else:
            address.tell("done")

    timer = stage.runtime.timer(Stepper())
    stage.runtime.on_core(step)
    stage.runtime.run()
    assert next_of(recorder) == "done"
    assert reads == list(range(50))


@in_loop
@pytest.mark.parametrize(
    ("ahead_s", "is_election_timer", "slack_s"), [(1.0, False, SLACK_S), (1.0, True, 0), (SLACK_FROM_S / 2, False, 0)]
)
def test_loop_waits_beyond_a_due_time_only_for_a_distant_timer_that_is_no_election_timeout(
    stage: Stage, monkeypatch: pytest.MonkeyPatch, ahead_s: float, is_election_timer: bool, slack_s: float
) -> None:
    for module in ("timers", "core_inbox"):
        monkeypatch.setattr(f"actors.runtime.{module}.now", lambda: 0.0)
    stage.runtime.timer(AfterDatagrams(Probe()) if is_election_timer else Probe()).set(Instant(ahead_s), 1)
    stage.runtime.run()
    assert stage.intake.waits.get(timeout=GENEROUS_S) == ahead_s + slack_s


@pytest.mark.parametrize("offsets_s", [(0.01, 0.04, 0.07), (0.001, 0.002, 0.099)])
def test_periodic_timers_with_slack_come_to_fire_when_periodic_input_arrives(offsets_s: tuple[float, ...]) -> None:
    timers, fired = Timers(lambda: None), Probe()
    periodic = [ThreadTimer(timers, fired) for _ in offsets_s]
    due = dict(enumerate(offsets_s))
    for number, timer in enumerate(periodic):
        timers.set(timer, due[number], number, SLACK_S)
    input_at, woken_by_timer = 0.0, []
    while (at := min(input_at, timers.deadline)) < 10:
        if at == input_at:
            input_at += 0.1005
        else:
            woken_by_timer.append(at)
        timers.fire(at)
        while fired.told:
            number = fired.told.pop().epoch
            assert due[number] <= at <= due[number] + SLACK_S
            due[number] = at + 0.1
            timers.set(periodic[number], due[number], number, SLACK_S)
    assert 0 < max(woken_by_timer) < 5
    assert min(due.values()) > 9.9
