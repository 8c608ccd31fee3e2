"""Machine disturbances: actors are scheduled late but make progress, and full sockets drop datagrams."""

import math
from collections.abc import Iterable
from itertools import pairwise

import pytest

from messages.socket_reader import Datagrams
from simulator.clients import client
from simulator.clients.requests import Attempt, Request, machine_content
from simulator.network.actions import Deliver
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.scenarios.events import Buffers, Heal, LateTimers, Slow, SlowActor
from simulator.virtual.world.disturbances import Disturbances
from simulator.virtual.world.mailbox import Mailbox
from simulator.virtual.world.node import Node
from tests.simulator.stage import datagram
from tests.simulator.virtual.stage import FIRST, actor, config, nothing, only, play, reader

FROM_A_REPLICA = datagram("0001", "0000", "append")


def drawing(*numbers: float) -> Disturbances:
    """Disturbances whose generator repeats these numbers."""
    drawn: list[float] = []

    def draw() -> float:
        drawn.append(numbers[len(drawn) % len(numbers)])
        return drawn[-1]

    return Disturbances(draw)


def request() -> bytes:
    """What a client sends to a replica."""
    run = Run(Config(lifetime=1, replicas=3, requests=1), seed=1)
    for name in run.cluster.replicas:
        run.advance(0.0)
        run.receive(0.1, name, datagram(name, "FFFF", "hello"))
    (deliver,) = (action for action in run.advance(5.0) if isinstance(action, Deliver))
    return deliver.payload


# --- until when --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("event", [Slow(time=0), LateTimers(time=0), Buffers(time=0)])
def test_active_simulated_machine_fault_has_no_known_end_time(event: Slow | LateTimers | Buffers) -> None:
    disturbances = drawing(0.5)
    assert disturbances.until == 0.0
    disturbances.set(event, now=3.0)
    assert disturbances.until == math.inf


@pytest.mark.parametrize(
    ("begin", "end"),
    [
        (Slow(time=0, max_ms=400), Slow(time=0, rate=0)),
        (Slow(time=0, max_ms=400), None),
        (LateTimers(time=0, max_ms=400), LateTimers(time=0, max_ms=0)),
        (LateTimers(time=0, max_ms=400), None),
    ],
)
def test_simulated_machine_fault_ends_when_its_last_delayed_action_has_run(
    begin: Slow | LateTimers, end: Slow | LateTimers | None
) -> None:
    disturbances = drawing(0.5)
    disturbances.set(begin, now=3.0)
    disturbances.set(end, now=5.0)
    assert disturbances.until == pytest.approx(5.4)


def test_simulated_machine_fault_that_ends_leaves_those_of_other_kinds_on() -> None:
    disturbances = drawing(0.5)
    disturbances.set(Slow(time=0), now=1.0)
    disturbances.set(Buffers(time=0), now=1.0)
    disturbances.set(Slow(time=0, rate=0), now=2.0)
    assert disturbances.slow is None
    assert disturbances.until == math.inf
    disturbances.set(Buffers(time=0, datagrams=0), now=3.0)
    assert disturbances.until < math.inf


# --- timers and buffers ------------------------------------------------------------------------------------------


def test_simulator_counts_late_timers_only_when_it_injected_the_delay() -> None:
    disturbances = drawing(0.5)
    assert disturbances.lateness_s() == 0.0005
    assert not disturbances.counts
    disturbances.set(LateTimers(time=0, max_ms=200), now=0.0)
    assert disturbances.lateness_s() == 0.1
    assert disturbances.counts == {"rang late": 1}


def test_full_simulated_socket_buffer_drops_replica_messages() -> None:
    disturbances = drawing(0.5)
    disturbances.set(Buffers(time=0, datagrams=4), now=0.0)
    assert disturbances.has_capacity(3, FROM_A_REPLICA)
    assert not disturbances.has_capacity(4, FROM_A_REPLICA)
    assert disturbances.counts == {"found no room": 1}


def test_full_simulated_socket_buffer_never_drops_client_requests() -> None:
    disturbances = drawing(0.5)
    disturbances.set(Buffers(time=0, datagrams=1), now=0.0)
    assert disturbances.has_capacity(1000, request())
    assert not disturbances.counts


@pytest.mark.parametrize("kind", ["command", "query"])
def test_full_simulated_socket_buffer_never_drops_requests_to_a_machine(kind) -> None:
    asked = Request(client="000a", asked_at=0.0, **machine_content(kind, "Deposit", "{}")._asdict())
    payload = client.datagram(client.Client("000a"), Attempt(mid="1", request=asked, transmissions=[]), "0000")
    disturbances = drawing(0.5)
    disturbances.set(Buffers(time=0, datagrams=1), now=0.0)
    assert disturbances.has_capacity(1000, payload)


def test_simulated_socket_buffers_are_unlimited_without_a_buffer_fault() -> None:
    assert drawing(0.5).has_capacity(1_000_000, FROM_A_REPLICA)


def test_simulated_node_with_a_full_buffer_drops_replica_datagrams_and_keeps_client_ones() -> None:
    batches: list[Datagrams] = []
    asked = request()

    def build(node: Node) -> None:
        reader(node, batches.append)
        node.world.disturbances.set(Buffers(time=0, datagrams=2), 0.0)
        for _ in range(3):
            node.arrive(FROM_A_REPLICA)
            node.arrive(asked)

    play(only(FIRST, build))
    assert [batch.payloads for batch in batches] == [(FROM_A_REPLICA, asked, asked, asked)]


# --- slow actors -------------------------------------------------------------------------------------------------


def taken(event: Slow | None, *, count: int = 20) -> list[tuple[float, object]]:
    """When the actor of a node took each of its messages, all of which it was told at once."""
    order: list[tuple[float, object]] = []

    def build(node: Node) -> None:
        node.world.disturbances.set(event, 0.0)
        clerk = actor(node, "clerk", lambda message: order.append((node.world.now - began, message)))
        began = node.world.now
        for number in range(count):
            clerk.tell(number)

    play(only(FIRST, build))
    return order


def increases(times: Iterable[float]) -> bool:
    """Whether each is later than the one before."""
    return all(first < second for first, second in pairwise(times))


def test_actor_slowed_by_the_simulator_is_delayed_before_each_message_and_still_progresses() -> None:
    order = taken(Slow(time=0, rate=1.0, max_ms=20))
    assert [number for _, number in order] == list(range(20))
    assert increases(time for time, _ in order)
    assert order[-1][0] <= 20 * 0.020


def test_actor_slowed_by_the_simulator_keeps_the_order_of_its_messages_at_any_rate() -> None:
    order = taken(Slow(time=0, rate=0.3, max_ms=20), count=50)
    assert [number for _, number in order] == list(range(50))
    assert 5 < len({time for time, _ in order}) < 30


def test_simulated_actors_are_not_delayed_without_a_slow_actor_fault() -> None:
    assert {time for time, _ in taken(None)} == {0.0}


@pytest.mark.parametrize(("slow", "waits"), [("log_store", True), ("replicator", False), ("any", True)])
def test_slow_actor_fault_delays_only_the_named_kind_of_actor(slow: SlowActor, waits: bool) -> None:
    disturbances = drawing(0.0)
    event = Slow(time=0, rate=1.0, max_ms=20, actor=slow)
    mailboxes: list[Mailbox[object]] = []
    play(only(FIRST, lambda node: mailboxes.append(Mailbox(node, "log_store", nothing))))
    assert disturbances.falls_asleep(mailboxes[0], event, 0.0) == waits


def test_slow_actor_fault_for_replicators_matches_the_replicator_of_any_peer() -> None:
    disturbances = drawing(0.0)
    mailboxes: list[Mailbox[object]] = []
    play(only(FIRST, lambda node: mailboxes.append(Mailbox(node, "replicator/0001", nothing))))
    assert disturbances.falls_asleep(mailboxes[0], Slow(time=0, rate=1.0, actor="replicator"), 0.0)


def test_actor_slowed_by_the_simulator_does_not_hold_up_another() -> None:
    order: list[tuple[float, object]] = []

    def build(node: Node) -> None:
        for name in "ab":
            actor(node, name, lambda message: order.append((node.world.now, message))).tell(name)
        node.world.disturbances.set(Slow(time=0, rate=1.0, max_ms=100), 0.0)

    play(only(FIRST, build))
    assert len({time for time, _ in order}) == 2


def test_actor_delayed_by_the_simulator_handles_no_message_before_it_wakes() -> None:
    order: list[tuple[float, object]] = []

    def build(node: Node) -> None:
        clerk = Mailbox(node, "clerk", lambda message: order.append((node.world.now, message)))
        clerk.wakes_at = 1.0
        clerk.tell("one")
        node.world.at(0.7, clerk.tell, "two")
        node.world.at(1.2, clerk.tell, "three")

    play(only(FIRST, build))
    assert order == [(1.0, "one"), (1.0, "two"), (1.2, "three")]


def test_heal_event_ends_every_simulated_machine_fault() -> None:
    """The events come before the first request, because this world has no replica that could serve it."""
    played = play(nothing, config(Slow(time=-1.9), LateTimers(time=-1.9), Buffers(time=-1.9), Heal(time=-1.0)))
    assert played.disturbances.slow is None
    assert played.disturbances.until == pytest.approx(1.1)
