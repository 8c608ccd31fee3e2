"""Carrying messages between replicas: what is counted, and what arrives when."""

import random

import pytest

from simulator.network.actions import Exit, Start
from simulator.network.cluster import Cluster, State
from simulator.network.network import Network
from simulator.network.router import Router
from simulator.network.scheduler import Scheduler
from simulator.run.run import Run
from simulator.scenarios.events import Delay, Duplicate, Reorder, Restart
from simulator.scenarios.ids import BROADCAST, NodeId
from tests.simulator.stage import config, datagram, delivered_to

A, B, C = (NodeId(f"000{number}") for number in range(3))


class RecordingRouter:
    """A router that records its deliveries."""

    def __init__(self) -> None:
        self.cluster = Cluster.of(3)
        for replica in self.cluster.replicas.values():
            replica.state = State.UP
        self.network = Network(random.Random(1))
        self.scheduler = Scheduler()
        self.arrived: list[tuple[NodeId, bytes]] = []
        self.router = Router(self.cluster, self.network, self.scheduler, self.note)

    def note(self, to: NodeId, payload: bytes) -> None:
        self.arrived.append((to, payload))


def test_simulator_router_delivers_a_message_at_once() -> None:
    bench = RecordingRouter()
    assert bench.router.route(0.0, A, B, "append", b"x") == ()
    assert bench.arrived == [(B, b"x")]


def test_simulator_delivers_and_counts_a_broadcast_for_every_other_replica() -> None:
    bench = RecordingRouter()
    bench.router.route(0.0, B, BROADCAST, "vote", b"x")
    assert bench.arrived == [(A, b"x"), (C, b"x")]
    assert bench.router.traffic.total == 2
    assert bench.router.traffic.by_type == {"vote": 2}


def test_simulator_counts_a_lost_message_as_traffic() -> None:
    bench = RecordingRouter()
    bench.network.faults.drops = 1.0
    bench.router.route(0.0, A, B, "append", b"x")
    assert bench.arrived == []
    assert bench.router.traffic.total == 1


def test_simulator_counts_and_drops_a_message_for_a_dead_replica() -> None:
    bench = RecordingRouter()
    bench.cluster.replicas[B].state = State.KILLED
    assert bench.router.route(0.0, A, B, "append", b"x") == ()
    assert bench.arrived == []
    assert (bench.router.traffic.total, bench.router.traffic.to_gone) == (1, 1)


def test_simulator_router_reports_a_message_to_a_replica_before_its_hello() -> None:
    bench = RecordingRouter()
    bench.cluster.replicas[B].state = State.STARTING
    bench.cluster.replicas[C].state = State.WAITING
    assert bench.router.route(0.0, A, BROADCAST, "vote", b"x") == (B, C)


def test_simulator_leaves_a_message_for_a_paused_replica_at_its_socket() -> None:
    bench = RecordingRouter()
    bench.cluster.replicas[B].state = State.PAUSED
    bench.router.route(0.0, A, B, "append", b"x")
    assert bench.arrived == [(B, b"x")]


def test_simulator_delivers_a_delayed_message_later() -> None:
    bench = RecordingRouter()
    bench.network.faults.set(Delay(time=0, min_ms=10, max_ms=10))
    bench.router.route(1.0, A, B, "append", b"x")
    bench.scheduler.run_due(1.009)
    assert bench.arrived == []
    bench.scheduler.run_due(1.0101)
    assert bench.arrived == [(B, b"x")]


def test_simulator_delivers_a_duplicated_message_twice_and_counts_it_once() -> None:
    bench = RecordingRouter()
    bench.network.faults.set(Duplicate(time=0, rate=1.0, max_ms=5))
    bench.router.route(0.0, A, B, "append", b"x")
    bench.scheduler.run_due(0.006)
    assert bench.arrived == [(B, b"x"), (B, b"x")]
    assert bench.router.traffic.total == 1


def test_message_reordered_by_the_simulator_is_overtaken_by_the_next_on_its_link() -> None:
    bench = RecordingRouter()
    bench.network.faults.set(Reorder(time=0, rate=1.0, max_ms=50))
    for payload in (b"1", b"2"):
        bench.router.route(0.0, A, B, "append", payload)
    assert bench.arrived == [(B, b"2"), (B, b"1")]


def test_message_reordered_by_the_simulator_is_not_released_by_traffic_on_other_links() -> None:
    bench = RecordingRouter()
    bench.network.faults.set(Reorder(time=0, rate=1.0, max_ms=50))
    bench.router.route(0.0, A, B, "append", b"1")
    bench.router.route(0.0, A, C, "append", b"2")
    assert bench.arrived == []


def test_message_reordered_by_the_simulator_still_arrives_if_no_other_follows() -> None:
    bench = RecordingRouter()
    bench.network.faults.set(Reorder(time=0, rate=1.0, max_ms=50))
    bench.router.route(0.0, A, B, "append", b"1")
    bench.scheduler.run_due(0.051)
    assert bench.arrived == [(B, b"1")]


def test_simulator_releases_a_message_held_for_reordering_when_the_network_heals() -> None:
    bench = RecordingRouter()
    bench.network.faults.set(Reorder(time=0, rate=1.0, max_ms=50))
    bench.router.route(0.0, A, B, "append", b"1")
    bench.network.heal()
    bench.router.route(0.001, A, B, "append", b"2")
    bench.scheduler.run_due(1.0)
    assert bench.arrived == [(B, b"2"), (B, b"1")]


@pytest.mark.parametrize("state", [State.KILLED, State.STARTING])
def test_simulator_counts_and_drops_a_message_for_a_replica_that_is_restarting(state: State) -> None:
    bench = RecordingRouter()
    bench.cluster.replicas[B].state = state
    bench.cluster.replicas[B].incarnation = 2
    assert bench.router.route(0.0, A, BROADCAST, "vote", b"x") == ()
    assert bench.arrived == [(C, b"x")]
    assert (bench.router.traffic.total, bench.router.traffic.to_gone) == (2, 1)


def test_simulator_drops_a_delayed_message_for_a_restarted_replica_that_has_not_sent_hello() -> None:
    run = Run(config(Delay(time=0, min_ms=300, max_ms=300), Restart(time=0.1, replica=B, after_s=0.1)), 1)
    run.advance(0.0)
    for name in (A, B, C):
        run.receive(0.0, name, datagram(name, "FFFF", "hello"))
    run.advance(0.5)
    run.receive(0.5, A, datagram(A, B, "append"))
    run.advance(0.6)
    run.exited(0.6, B, Exit(code=0))
    assert Start(replica=B) in run.advance(0.7)
    assert B not in delivered_to(run.advance(0.8))
