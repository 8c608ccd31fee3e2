"""A node in virtual time: its clock, socket and timers, also while it is paused or dead."""

from collections.abc import Callable
from random import Random
from typing import Final

import pytest

from actors.runtime.intake import DATAGRAMS_AT_ONCE
from messages.codec import stamped
from messages.ids import Instant
from messages.socket_reader import Datagrams
from messages.timer import TimerFired
from simulator.scenarios.events import LateTimers
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World
from tests.simulator.virtual.stage import FIRST, ScriptedActor, actor, nothing, play, reader, world


class Lowest(Random):
    """A random generator that always returns the lowest number."""

    def random(self) -> float:
        """Return the lowest number."""
        return 0.0


class NodeProbe:
    """A node in an otherwise idle world, with a record of its actors' messages and their times."""

    def __init__(self, *, clock_start: float = 0.0, clock_rate: float = 1.0, dice: Random | None = None) -> None:
        self.world: Final = world(nothing, dice=dice)
        self.node: Final = Node(self.world, FIRST, 1, clock_start=clock_start, clock_rate=clock_rate)
        self.taken: Final[list[tuple[float, object]]] = []
        self.batches: Final[list[Datagrams]] = []
        self.on_read: Callable[[], object] = lambda: None
        self.clerk: Final = actor(self.node, "clerk", self._note)
        reader(self.node, self._read)

    def _note(self, message: object) -> None:
        self.taken.append((self.world.now, message))

    def _read(self, batch: Datagrams) -> None:
        self._note("datagrams")
        self.batches.append(batch)
        self.on_read()

    def at(self, time_s: float, do: Callable[[], object]) -> None:
        """Do something at a time of the run."""

        def happen(_: None) -> None:
            do()

        self.world.at(time_s, happen, None)

    def pause(self) -> None:
        """The process is stopped where it stands."""
        self.node.is_paused = True

    def die(self) -> None:
        """The process is gone."""
        self.node.is_dead = True

    def play(self) -> World:
        """Run to the end, at two seconds."""
        self.world.play()
        return self.world


# --- its clock ---------------------------------------------------------------------------------------------------


def test_simulated_node_clock_has_its_own_offset_and_rate() -> None:
    probe = NodeProbe(clock_start=1000.0, clock_rate=1.02)
    shown: list[float] = []
    probe.at(1.5, lambda: shown.append(probe.node.now()))
    probe.play()
    assert shown == [pytest.approx(1000.0 + 1.5 * 1.02)]


def test_simulated_node_time_converts_to_global_time_by_its_clock_rate() -> None:
    probe = NodeProbe(clock_start=1000.0, clock_rate=0.98)
    assert probe.node.time_of(Instant(1000.98)) == pytest.approx(1.0)


def test_drifting_simulated_clock_continues_from_its_reading_at_the_new_rate() -> None:
    probe = NodeProbe(clock_start=1000.0, clock_rate=1.02)
    shown: list[float] = []
    probe.at(0.5, lambda: probe.node.drift(0.98))
    for time_s in (0.5, 1.5):
        probe.at(time_s, lambda: shown.append(probe.node.now()))
    probe.play()
    assert shown == [pytest.approx(1000.0 + 0.5 * 1.02), pytest.approx(1000.0 + 0.5 * 1.02 + 0.98)]


# --- its timers --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("rate", [0.98, 1.0, 1.02])
def test_simulated_timer_fires_soon_after_it_is_due_and_never_before(rate: float) -> None:
    probe = NodeProbe(clock_start=5e5, clock_rate=rate)
    for number in range(100):
        probe.node.timer(probe.clerk).set(Instant(5e5 + number / 100), number)
    probe.play()
    rings = [(now, message) for now, message in probe.taken if isinstance(message, TimerFired)]
    assert len(rings) == 100
    for now, rang in rings:
        due_s = rang.epoch / 100 / rate
        assert due_s - 1e-9 <= now <= due_s + 0.002
        assert rang.at >= 5e5 + rang.epoch / 100


@pytest.mark.parametrize("rate", [0.7, 1.3])
def test_simulated_timer_fires_when_due_by_a_drifted_clock(rate: float) -> None:
    probe = NodeProbe(clock_rate=1.0, dice=Lowest())
    timer = probe.node.timer(probe.clerk)
    timer.set(Instant(1.0), 7)
    probe.at(0.5, lambda: probe.node.drift(rate))
    probe.play()
    ((rang_s, _),) = probe.taken
    assert rang_s == pytest.approx(0.5 + 0.5 / rate)


def test_fired_simulated_timer_does_not_fire_again_when_the_clock_drifts() -> None:
    probe = NodeProbe(dice=Lowest())
    probe.node.timer(probe.clerk).set(Instant(0.5), 7)
    probe.at(1.0, lambda: probe.node.drift(1.3))
    probe.play()
    assert len(probe.taken) == 1


def test_punctual_simulated_timer_never_reports_a_time_before_its_deadline() -> None:
    """This holds despite rounding: an actor that saw an earlier time would set the timer again."""
    probe = NodeProbe(clock_rate=0.98, dice=Lowest())
    dues = [Instant(number / 77) for number in range(100)]
    for number, due in enumerate(dues):
        probe.node.timer(probe.clerk).set(due, number)
    probe.play()
    rings = [message for _, message in probe.taken if isinstance(message, TimerFired)]
    assert len(rings) == 100
    assert all(rang.at >= dues[rang.epoch] for rang in rings)


def test_reset_simulated_timer_fires_only_for_its_latest_setting() -> None:
    probe = NodeProbe()
    timer = probe.node.timer(probe.clerk)
    timer.set(Instant(0.5), 1)
    timer.set(Instant(1.0), 2)
    timer.set(Instant(0.7), 3)
    probe.play()
    assert [message.epoch for _, message in probe.taken if isinstance(message, TimerFired)] == [3]


def test_simulated_timer_set_in_the_past_fires_at_once() -> None:
    probe = NodeProbe()
    timer = probe.node.timer(probe.clerk)
    probe.at(1.0, lambda: timer.set(Instant(0.25), 1))
    probe.play()
    (ring,) = probe.taken
    assert ring[0] == pytest.approx(1.0, abs=0.002)


def test_simulated_timers_fire_in_order_unless_they_are_made_late() -> None:
    def order(event: LateTimers | None) -> list[int]:
        probe = NodeProbe()
        probe.world.disturbances.set(event, 0.0)
        for number in range(20):
            probe.node.timer(probe.clerk).set(Instant(number / 100), number)
        probe.play()
        return [message.epoch for _, message in probe.taken if isinstance(message, TimerFired)]

    assert order(None) == list(range(20))
    late = order(LateTimers(time=0, max_ms=200))
    assert late != list(range(20))
    assert sorted(late) == list(range(20))


# --- its socket --------------------------------------------------------------------------------------------------


def test_simulated_node_passes_pending_datagrams_to_its_socket_reader_as_one_ordered_batch() -> None:
    probe = NodeProbe(clock_start=100.0)
    payloads = tuple(b"%d" % number for number in range(5))
    for payload in payloads:
        probe.node.arrive(payload)
    probe.play()
    assert probe.batches == [Datagrams(payloads=payloads, at=Instant(100.0), stamps=(0,) * 5)]


def test_datagram_batch_of_a_simulated_node_has_the_same_size_limit_as_on_real_threads() -> None:
    probe = NodeProbe()
    for _ in range(DATAGRAMS_AT_ONCE + 3):
        probe.node.arrive(b"{}")
    probe.play()
    assert [len(batch.payloads) for batch in probe.batches] == [DATAGRAMS_AT_ONCE, 3]


def test_socket_reader_of_a_simulated_node_never_gets_an_empty_batch() -> None:
    """This holds even if a datagram arrives while more than one batch is pending."""
    probe = NodeProbe()
    for _ in range(DATAGRAMS_AT_ONCE + 3):
        probe.node.arrive(b"{}")
    probe.on_read = lambda: probe.node.arrive(b"[]") if len(probe.batches) < 3 else None
    probe.play()
    assert [len(batch.payloads) for batch in probe.batches] == [DATAGRAMS_AT_ONCE, 4, 1]


def test_datagram_advances_the_logical_clock_of_a_simulated_node_past_its_timestamp() -> None:
    probe = NodeProbe()
    probe.node.arrive(stamped(b'{"type":"x"}', 41))
    probe.play()
    assert probe.node.clock.value == 42


# --- its life ----------------------------------------------------------------------------------------------------


def disturbed(probe: NodeProbe) -> None:
    """From half a second on, send messages, datagrams and timers to a node that is paused or dead by then."""
    timer = probe.node.timer(probe.clerk)
    probe.at(0.5, lambda: probe.clerk.tell("one"))
    probe.at(0.6, lambda: probe.clerk.tell("two"))
    probe.at(0.7, lambda: probe.node.arrive(b"{}"))
    probe.at(0.8, lambda: probe.node.arrive(b"[]"))
    timer.set(Instant(0.9), 7)


def test_paused_simulated_node_handles_nothing() -> None:
    probe = NodeProbe()
    probe.at(0.4, probe.pause)
    disturbed(probe)
    assert probe.play().steps == 0


def test_resumed_simulated_node_handles_queued_messages_datagrams_and_timers() -> None:
    probe = NodeProbe()
    probe.at(0.4, probe.pause)
    disturbed(probe)
    probe.at(1.2, probe.node.resume)
    probe.play()
    assert {now for now, _ in probe.taken} == {1.2}
    told = [message for _, message in probe.taken if isinstance(message, str) and message != "datagrams"]
    assert told == ["one", "two"]
    assert [message for _, message in probe.taken if isinstance(message, TimerFired)] == [
        TimerFired(epoch=7, at=Instant(1.2))
    ]
    assert [batch.payloads for batch in probe.batches] == [(b"{}", b"[]")]


def test_resumed_simulated_node_handles_later_messages_on_time() -> None:
    probe = NodeProbe()
    probe.at(0.1, probe.pause)
    probe.at(0.2, probe.node.resume)
    disturbed(probe)
    probe.play()
    assert [round(now, 2) for now, _ in probe.taken] == [0.5, 0.6, 0.7, 0.8, 0.9]


def test_timer_replaced_while_a_simulated_node_is_paused_does_not_fire() -> None:
    probe = NodeProbe()
    timer = probe.node.timer(probe.clerk)
    timer.set(Instant(0.5), 1)
    probe.at(0.4, probe.pause)
    probe.at(0.6, lambda: timer.set(Instant(1.5), 2))
    probe.at(0.7, probe.node.resume)
    probe.play()
    assert [message.epoch for _, message in probe.taken if isinstance(message, TimerFired)] == [2]


def test_dead_simulated_node_handles_nothing() -> None:
    probe = NodeProbe()
    probe.at(0.4, probe.die)
    disturbed(probe)
    assert probe.play().steps == 0


def test_messages_queued_at_a_simulated_node_are_lost_when_it_dies() -> None:
    probe = NodeProbe()
    disturbed(probe)
    probe.at(0.4, probe.pause)
    probe.at(1.0, probe.die)
    probe.at(1.1, probe.node.resume)
    assert probe.play().steps == 0


def test_paused_simulated_node_does_not_hold_up_another() -> None:
    took: list[str] = []

    def build(node: Node) -> None:
        node.is_paused = node.name == FIRST
        address = node.spawn("clerk", ScriptedActor, lambda _: took.append(node.name))
        address.tell("begin")

    play(build)
    assert sorted(took) == ["0001", "0002"]
