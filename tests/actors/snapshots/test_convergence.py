"""A follower always reaches the leader's state, by entries or by a snapshot, whatever the network loses (Raft §7)."""

from collections import Counter, defaultdict
from dataclasses import replace
from functools import cache
from random import Random
from typing import Final

import pytest

from actors.settings import Settings
from messages.wire import AppendAccepted, AppendEntries, Outbound
from simulator.explore.generation.generator import CORRECTNESS_ONLY
from simulator.scenarios.config import Config
from simulator.scenarios.events import Delay, Drops, Duplicate, Heal, PartEnd, PartLeader, Restart, Wipe
from simulator.virtual import RunResult, simulate
from tests.actors.cluster import CheckedCluster, Node
from tests.actors.consensus.builders import put
from tests.actors.consensus.clients import encode_request
from tests.sizes import sized

SETTINGS: Final = Settings(start_wait_ms=0, start_wait_per_peer_ms=0, heartbeat_ms=200, window=3, batch_entries=4)


def elected(seed: int, **settings: int) -> tuple[CheckedCluster, Node, Node]:
    """Return a cluster of three, its leader, and a follower."""
    cluster = CheckedCluster(3, seed, replace(SETTINGS, **settings))
    cluster.run(3.0)
    leader = cluster.leader()
    return cluster, leader, next(node for node in cluster.nodes.values() if node is not leader)


def write(cluster: CheckedCluster, *, count: int, interval_s: float, keys: int = 12) -> None:
    """Send that many writes to the leader."""
    for number in range(count):
        leader = cluster.leader()
        request = replace(put(str(cluster.now), dst=leader.name), key=str(number % keys))
        leader.receive(encode_request(request))
        cluster.run(interval_s)


@pytest.mark.parametrize("seed", range(sized(60)))
def test_followers_get_the_leaders_log_despite_loss_duplication_and_reordering(seed: int) -> None:
    cluster, _, _ = elected(seed, thrifty=seed % 2)
    cluster.loss, cluster.duplication = cluster.random.choice((0.0, 0.1, 0.3, 0.6)), 0.05
    cluster.delay_max_s = cluster.random.choice((0.001, 0.01, 0.1, 0.4))
    write(cluster, count=100, interval_s=0.01)
    cluster.loss, cluster.delay_max_s = 0.0, 0.002
    cluster.run(4.0)
    last = cluster.leader().consensus._state.log.last_index
    assert [node.last_applied for node in cluster.nodes.values()] == [last] * 3


@pytest.mark.parametrize("seed", range(sized(10)))
def test_unacknowledged_appends_never_exceed_the_window_on_a_lossy_network(seed: int) -> None:
    cluster, _, _ = elected(seed, thrifty=0)
    in_flight: defaultdict[tuple[str, int], set[int]] = defaultdict(set)
    acknowledged: Counter[tuple[str, int]] = Counter()
    sizes = set()

    def count(node: Node, message: Outbound) -> None:
        if isinstance(message, AppendAccepted):
            acknowledged[message.src, message.term] = max(acknowledged[message.src, message.term], message.match_index)
        elif isinstance(message, AppendEntries) and message.entries:
            ends = in_flight[message.dst, message.term]
            if message.prev_log_index < max(ends, default=0):  # a retransmission restarts the window
                ends.clear()
            ends.add(message.prev_log_index + len(message.entries))
            sizes.add(sum(end > acknowledged[message.dst, message.term] for end in ends))

    cluster.watch, cluster.loss, cluster.delay_max_s = count, 0.3, 0.01
    write(cluster, count=200, interval_s=0.001)
    assert max(sizes) == SETTINGS.window


def test_idle_leader_sends_only_one_heartbeat_per_interval() -> None:
    cluster, _, follower = elected(0, thrifty=0)
    write(cluster, count=10, interval_s=0.01)
    cluster.run(1.0)
    sent: list[Outbound] = []
    cluster.watch = lambda node, message: sent.append(message)
    cluster.run(10.0)
    assert 98 <= sum(follower.name in (message.src, message.dst) for message in sent) <= 102, "50 and their replies"
    assert not any(message.entries for message in sent if isinstance(message, AppendEntries))


@pytest.mark.parametrize("thrifty", [0, 1])
def test_leader_keeps_retrying_a_follower_that_has_long_been_unreachable(thrifty: int) -> None:
    cluster, leader, follower = elected(0, thrifty=thrifty)
    cluster.isolate(follower)
    write(cluster, count=1, interval_s=10.0)
    links = set()
    cluster.watch = lambda node, message: links.add((message.src, message.dst))
    cluster.run(10.0)
    assert (leader.name, follower.name) in links


@pytest.mark.parametrize("seed", range(sized(4)))
def test_follower_catches_up_with_one_snapshot_although_writes_outrun_the_retention_margin(seed: int) -> None:
    """Otherwise it would be sent one snapshot after another for as long as clients write."""
    cluster, leader, follower = elected(seed, snapshot_entries=10, snapshot_margin=20, batch_bytes=400, thrifty=0)
    cluster.isolate(follower)
    write(cluster, count=300, interval_s=0.001, keys=300)
    cluster.cut, cluster.delay_max_s = set(), 0.01
    while follower.last_applied < 300:
        assert cluster.now < 10, "the follower installed no snapshot"
        write(cluster, count=1, interval_s=0.0025)
    assert leader.last_applied - follower.last_applied > 20
    write(cluster, count=400, interval_s=0.0025)
    assert cluster.factory.events()["snapshot.sent"] == 1
    assert leader.last_applied - follower.last_applied < 20


def test_follower_that_installed_a_snapshot_ignores_a_repeated_write() -> None:
    cluster, leader, follower = elected(0, snapshot_entries=3, snapshot_margin=0)
    cluster.isolate(follower)
    for number in [*range(10), 0]:
        if number == 9:
            cluster.cut = set()
        leader.receive(encode_request(put(str(number), str(number), dst=leader.name)))
        cluster.run(0.1 if cluster.cut else 2.0)
    assert cluster.factory.events()["snapshot.installed"] == 1
    assert (follower.last_applied, follower.state_machine.values) == (leader.last_applied, {"key": "9"})


@cache
def run_with_snapshots(seed: int) -> RunResult:
    """Simulate frequent snapshots in small chunks, while replicas are partitioned, restart, and lose a disk."""
    random = Random(seed)
    settings = {
        "SNAPSHOT_ENTRIES": random.choice((1, 3, 10)),
        "SNAPSHOT_MARGIN": random.choice((0, 2, 20)),
        "BATCH_BYTES": random.choice((150, 1000)),
        "SNAPSHOT_PAUSE_MS": random.choice((2, 50, 100)),
        "THRIFTY": random.choice((0, 1)),
    }
    events = (
        Drops(time=0, rate=random.choice((0.0, 0.1, 0.3))),
        Delay(time=0, max_ms=random.choice((2, 10, 100, 400)), tail=True),
        Duplicate(time=0, rate=0.05, max_ms=200),
        PartLeader(time=0.5),
        PartEnd(time=3),
        Wipe(time=3.5, replica="0004", after_s=0.1),
        Restart(time=random.uniform(4.1, 4.3), replica="0004", after_s=0.1),
        Restart(time=random.uniform(4.8, 5), replica="0004", after_s=0.1),
        Restart(time=random.uniform(5.5, 5.9), after_s=0.1),
        Heal(time=6),
    )
    environment = {f"RAFT_{name}": str(value) for name, value in settings.items()}
    shape = {"replicas": 5, "requests": 150, "mix": 0.2, "shared_keys": 12, "repeats": 0.1, "durable": True}
    return simulate(Config(lifetime=6, events=events, environment=environment, tests=CORRECTNESS_ONLY, **shape), seed)


@pytest.mark.parametrize("seed", range(sized(25)))
def test_replicas_converge_through_snapshots_despite_loss_restarts_and_a_lost_disk(seed: int) -> None:
    """The simulator checks Raft's invariants at every step, and that all replicas reach the same state."""
    assert run_with_snapshots(seed).findings == ()


@pytest.mark.sweep
@pytest.mark.repeat
def test_snapshot_convergence_runs_reach_every_kind_of_snapshot_event() -> None:
    """A run in which no snapshot is needed could not fail."""
    events = Counter[str]()
    for seed in range(16):
        for event, count in run_with_snapshots(seed).events.items():
            events.update(dict.fromkeys({event, event.partition(":")[0]}, count))
    for name in ("sent", "resent", "installed", "not_needed", "held_back", "saved", "refused: out_of_order"):
        assert events[f"snapshot.{name}"] >= 5, name
    assert events["snapshot.refused: stale"] >= 1
