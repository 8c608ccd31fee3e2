"""The virtual scheduler: one seed decides which actor runs next and when time passes."""

import pytest

from messages.ids import NOBODY
from messages.wire import Hello
from simulator.scenarios.config import Virtual
from simulator.scenarios.events import Caption
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import ASSERTIONS, COMES_TO_REST
from tests.simulator.virtual.stage import (
    FIRST,
    SECOND,
    Probes,
    actor,
    as_the_run_sees,
    config,
    hello,
    nothing,
    only,
    play,
    reader,
)


def taken(seed: int, counts: dict[str, int]) -> list[tuple[str, object]]:
    """Return the order in which one node's actors handle the given numbers of messages."""
    order: list[tuple[str, object]] = []

    def build(node: Node) -> None:
        for name, count in counts.items():

            def note(message: object, name: str = name) -> None:
                order.append((name, message))

            address = actor(node, name, note)
            for number in range(count):
                address.tell(number)

    play(only(FIRST, build), seed=seed)
    return order


def test_simulated_actor_handles_its_messages_in_the_order_sent() -> None:
    order = taken(1, {"a": 20, "b": 20})
    assert [number for name, number in order if name == "a"] == list(range(20))
    assert [number for name, number in order if name == "b"] == list(range(20))


def test_seed_decides_which_of_several_simulated_actors_runs_next() -> None:
    orders = [taken(seed, {"a": 5, "b": 5}) for seed in (1, 1, 2, 3)]
    assert orders[0] == orders[1]
    assert len({tuple(order) for order in orders}) == 3


def test_simulated_actor_with_more_pending_messages_is_more_likely_to_run_next() -> None:
    first = taken(1, {"busy": 900, "idle": 100})[:100]
    assert 80 < sum(name == "busy" for name, _ in first) < 100


def test_each_handled_message_is_one_simulation_step() -> None:
    def build(node: Node) -> None:
        for number in range(7):
            actor(node, f"{number}", nothing).tell("begin")

    assert play(only(FIRST, build)).steps == 7


@pytest.mark.parametrize(("least_ms", "most_ms"), [(0.05, 0.25), (30.0, 50.0), (10.0, 10.0)])
def test_simulated_datagram_latency_stays_within_the_configured_range(least_ms: float, most_ms: float) -> None:
    arrivals: list[float] = []

    def build(node: Node) -> None:
        hello(node)
        reader(node, lambda batch: arrivals.extend([node.world.now] * len(batch.payloads)))

    virtual = Virtual(clocks="exact", latency_ms=(least_ms, most_ms))
    played = play(build, config(virtual=virtual))
    sent = [attempt.sent_at for attempt in played.run.clients.attempts()]
    took_ms = [1000 * (came - left) for came, left in zip(arrivals, sent, strict=True)]
    assert len(took_ms) == 10
    assert all(least_ms - 1e-6 <= each <= most_ms + 1e-6 for each in took_ms)


def test_simulated_actor_output_is_sent_after_its_handler_returns() -> None:
    seen: list[float | None] = []

    def build(node: Node) -> None:
        def greet(_: object) -> None:
            node.send(Hello(src=node.name, dst=NOBODY, leader=NOBODY))
            seen.append(as_the_run_sees(node.world, FIRST).ready_at)

        actor(node, "greeter", greet).tell("begin")

    played = play(only(FIRST, build))
    assert seen == [None]
    assert as_the_run_sees(played, FIRST).ready_at is not None


# --- an actor that raises ----------------------------------------------------------------------------------------


def failing(node: Node) -> None:
    """Build an actor that sends hello and raises, and another with pending messages."""

    def fail(_: object) -> None:
        node.send(Hello(src=node.name, dst=NOBODY, leader=NOBODY))
        raise AssertionError("two and two are four")

    actor(node, "clerk", fail).tell("begin")


def test_simulator_reports_an_actor_that_raises_with_its_name_and_node() -> None:
    (found,) = play(only(SECOND, failing)).monitor.findings
    assert (found.checker, found.rule, found.step) == ("assertions", ASSERTIONS, 1)
    assert found.sentence == "clerk of 0001 raises AssertionError: two and two are four (world/test_world.py:108)"


def test_simulated_actor_that_raises_ends_its_node_and_counts_as_a_crash() -> None:
    factory = Probes(only(SECOND, failing))
    played = play(factory)
    node = played.machines.nodes[SECOND]
    assert node.is_dead
    assert factory.failures == [(node, "two and two are four")]
    assert node not in factory.stops
    (death,) = played.run.violations.deaths
    assert "0001 died by itself (exit code 1): AssertionError: two and two are four" in death.text


def test_simulation_ends_with_the_step_in_which_an_actor_raises() -> None:
    played = play(only(SECOND, failing))
    assert played.run.over
    assert played.steps == 1
    assert played.now < 0.5


def test_simulator_delivers_the_output_that_an_actor_sent_before_it_raised() -> None:
    assert as_the_run_sees(play(only(SECOND, failing)), SECOND).ready_at is not None


# --- time --------------------------------------------------------------------------------------------------------


def endless(node: Node) -> None:
    """Build two actors that message each other forever."""
    left = actor(node, "left", lambda _: right.tell("you"))
    right = actor(node, "right", lambda _: left.tell("no, you"))
    left.tell("begin")


@pytest.mark.parametrize("haste", [0.0, 0.1])
def test_simulator_reports_livelock_of_actors_at_one_instant(haste: float) -> None:
    played = play(only(FIRST, endless), config(Caption(time=-1.0, text=""), virtual=Virtual(haste=haste)))
    (found,) = played.monitor.findings
    assert (found.checker, found.rule) == ("liveness", COMES_TO_REST)


def instants(haste: float, *, starts_s: float = 0.0) -> set[float]:
    """Return the times at which an actor handles 200 messages to itself, from `starts_s` on.

    The last event is at half a second; nobody says hello, so that time is before that of the first request.
    """
    seen: set[float] = set()

    def build(node: Node) -> None:
        def count_down(message: object) -> None:
            seen.add(node.world.now)
            assert isinstance(message, int)
            if message:
                myself.tell(message - 1)

        myself = actor(node, "clerk", count_down)
        others = actor(node, "other", nothing)
        for number in range(1000):
            node.world.at(number / 1000, others.tell, "time passes")
        node.world.at(starts_s, myself.tell, 200)

    play(only(FIRST, build), config(Caption(time=-1.5, text="the last event"), virtual=Virtual(haste=haste)))
    return seen


def test_virtual_time_does_not_advance_while_an_actor_has_work_by_default() -> None:
    assert len(instants(0.0)) == 1


def test_virtual_time_advances_while_an_actor_has_work_if_early_advancing_is_enabled() -> None:
    assert len(instants(0.3)) > 10


def test_virtual_time_stops_advancing_ahead_of_busy_actors_after_the_last_scenario_event() -> None:
    assert len(instants(0.9, starts_s=0.6)) == 1
