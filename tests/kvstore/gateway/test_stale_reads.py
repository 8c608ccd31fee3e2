"""After READONLY, a node serves reads locally: within the staleness bound, and monotonically per connection."""

from bisect import bisect_left
from itertools import accumulate

import pytest

from actors.settings import CLUSTER
from messages.kvstore.call import OLD_MAX_S
from messages.kvstore.gateway import Received
from tests.kvstore.scripted_client import ScriptedClient, counting, reading
from tests.kvstore.stage import Stage, followers
from tests.sizes import sized

CLOCKS = 1 + CLUSTER.clock_error_percent / 100
"""The factor by which a node's clock may run slow."""


def check_reads(writers: list[ScriptedClient], readers: list[ScriptedClient]) -> None:
    """Check that no read exceeds the staleness bound or is older than what its connection has seen."""
    writes = sorted(
        (asked.returned_at, asked.number) for each in (*writers, *readers) for asked in each.answered("INCR")
    )
    highest = list(accumulate((number for _, number in writes), max, initial=0))
    for reader in readers:
        seen = 0
        for asked in reader.done:
            if asked.words[0] == "READONLY" or isinstance(asked.answer, Exception):
                continue
            known = highest[bisect_left(writes, (asked.at - OLD_MAX_S * CLOCKS, 0))]
            assert asked.number >= known, "the read exceeds the staleness bound"
            assert asked.number >= seen, "the read is older than an earlier reply on its connection"
            seen = asked.number


def test_follower_serves_stale_reads_locally() -> None:
    stage = Stage(1)
    stage.cluster.run(3.0)
    writer = ScriptedClient(stage, stage.leader().name, counting)
    reader = ScriptedClient(stage, followers(stage)[0], reading(stage))
    writer.begin()
    reader.begin()
    sent = []
    stage.cluster.watch = lambda node, message: sent.append(message) if message.type == "forward" else None
    stage.cluster.run(4.0)
    check_reads([writer], [reader])
    assert len(reader.answered("GET")) > 500
    assert len(sent) < 10, "the follower should only poll the leader's applied index"


def test_partitioned_follower_serves_stale_reads_until_the_staleness_bound_and_then_refuses() -> None:
    stage = Stage(2)
    cluster = stage.cluster
    cluster.run(3.0)
    lonely = followers(stage)[0]
    writer, reader = ScriptedClient(stage, stage.leader().name, counting), ScriptedClient(stage, lonely, reading(stage))
    writer.begin()
    reader.begin()
    cluster.run(2.0)
    cut_at = cluster.now
    cluster.cut = {pair for other in cluster.nodes for pair in ((lonely, other), (other, lonely))}
    cluster.run(12.0)
    check_reads([writer], [reader])
    last = reader.answered("GET")[-1].returned_at
    assert cut_at + OLD_MAX_S - 1.2 < last < cut_at + OLD_MAX_S * CLOCKS
    assert str(reader.done[-1].answer).startswith("UNAVAILABLE")
    cluster.cut = set()
    cluster.run(4.0)
    check_reads([writer], [reader])
    assert reader.answered("GET")[-1].number > 300, "reads should resume after the partition"


def test_readwrite_makes_reads_linearizable_again() -> None:
    stage = Stage(3)
    cluster = stage.cluster
    cluster.run(3.0)
    writer = ScriptedClient(stage, stage.leader().name, counting)
    once = iter([[("READONLY",)], [("GET", "count")], [("GET", "count")], [("READWRITE",)]])
    reader = ScriptedClient(stage, followers(stage)[0], lambda: next(once, [("GET", "count")]), pause_s=0.1)
    writer.begin()
    reader.begin()
    cluster.run(3.0)
    reads = reader.done[4:]
    assert len(reads) > 20
    for asked in reads:
        assert asked.number >= max(write.number for write in writer.done if write.returned_at < asked.at)


@pytest.mark.parametrize("seed", range(sized(6)))
def test_stale_reads_stay_within_the_bound_under_node_and_network_faults(seed) -> None:
    stage = Stage(seed)
    cluster, random = stage.cluster, stage.random
    cluster.delay_max_s = 0.02
    cluster.run(3.0)
    names = list(cluster.nodes)
    writers = [ScriptedClient(stage, name, counting, pause_s=0.1) for name in names]
    kinds = [(name, writes) for name in names for writes in (0.0, 0.2)]
    readers = [ScriptedClient(stage, name, reading(stage, writes=writes), pause_s=0.1) for name, writes in kinds]
    for talker in (*writers, *readers):
        talker.begin()

    def trouble() -> None:
        name = random.choice(names)
        kind = random.choice(("cut", "cut one way", "pause", "lose", "heal", "heal"))
        others = [other for other in names if other != name]
        cluster.loss = 0.2 if kind == "lose" else 0.0
        cluster.cut = {(name, other) for other in others} if kind.startswith("cut") else set()
        if kind == "cut":
            cluster.cut |= {(other, name) for other in others}
        if kind == "pause":
            cluster.nodes[name].paused_until = cluster.now + random.uniform(0.2, 7)

    for number in range(8):
        cluster.at(cluster.now + 2 + number * 2.5, trouble)
    cluster.run(24.0)
    check_reads(writers, readers)
    assert sum(len(reader.answered("GET")) for reader in readers) > 1000


def test_client_disconnecting_during_a_stale_read_does_not_affect_other_clients() -> None:
    stage = Stage(4)
    cluster = stage.cluster
    cluster.run(3.0)
    node = followers(stage)[0]
    steady = ScriptedClient(stage, node, reading(stage))
    steady.begin()
    cluster.run(0.5)
    for _ in range(50):
        hasty = ScriptedClient(stage, node, reading(stage))
        hasty.begin()
        cluster.run(0.01)
        stage.tell(node, Received(connection=hasty._connection, data=b"GET count\r\n"))
        stage.disconnect(hasty._connection)
    cluster.run(0.5)
    assert steady.answered("GET")[-1].returned_at > cluster.now - 0.1
