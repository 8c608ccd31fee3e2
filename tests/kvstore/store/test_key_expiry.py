"""Expired keys are deleted in bounded entries between client requests, and no clock change brings one back."""

import pytest

from kvstore.store.key_expiry import EXPIRED_MAX
from kvstore.store.leader import LeaderState
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.ids import Instant
from messages.kvstore.batch import Batch
from messages.kvstore.call import Call
from messages.kvstore.forwarding import ForwardedRequest
from messages.kvstore.store import TimeOfDay
from messages.wire import Forward
from tests.actors.probes import AuditProbe, Probe, Wire
from tests.kvstore.scripted_client import ScriptedClient
from tests.kvstore.stage import UNIX_MS, Stage, followers


def set_clock(stage: Stage, name, unix_ms: int) -> None:
    """Set the wall clock of that node."""
    stage.stores[name].tell(TimeOfDay(at=stage.cluster.nodes[name].now(), unix_ms=unix_ms))


def make(stage: Stage, deadline_ms: int, count: int) -> None:
    """Create that many keys with that expiry time."""
    words = [("SET", f"key:{number}", "x", "PXAT", str(deadline_ms)) for number in range(count)]
    first = iter([words])
    maker = ScriptedClient(stage, stage.leader().name, lambda: next(first, [("PING",)]), pause_s=1.0)
    maker.begin()
    stage.cluster.run(2.0)
    assert [asked.answer for asked in maker.done[:count]] == ["OK"] * count


def count_of(stage: Stage) -> set[int]:
    """Return the number of keys, once all nodes have applied the same entries."""
    return {node.store.records.keyspace.database(0).count for node in stage.cluster.nodes.values()}


def test_expired_keys_are_deleted_in_bounded_entries_alongside_client_writes() -> None:
    records, consensus = AppliedState(), Probe()
    overdue = tuple((f"k/0.0/{number}", "s1:1000:x") for number in range(2 * EXPIRED_MAX + 1))
    records.apply(Entry(term=1, batch=Batch(changes=overdue, answers=())))
    led = LeaderState(
        me="0001",
        term=1,
        records=records,
        audit=AuditProbe().log,
        datagrams=Wire(),
        consensus=consensus,
        gateway=Probe(),
        memory_max=None,
        wake_by=lambda _: None,
    )

    def ask(number: int, key: str) -> None:
        call = Call(db=0, protocol=2, arguments=("SET", key, "x"))
        asked = (ForwardedRequest(connection=1, call=call),)
        names = {"src": "0001", "dst": "0001", "leader": "0001", "asker": "p"}
        led.accept([Forward(**names, term=1, first=number, settled=0, asked=asked)], Instant(1.0), 5_000)

    def commit() -> int:
        """Return the number of records that the entry in flight deletes."""
        (proposed,) = consensus.take()
        records.apply(Entry(term=1, batch=proposed.batch))
        led.applied(records.last_applied)
        return sum(content is None for _, content in proposed.batch.changes)

    assert led.tick(Instant(1.0), 5_000), "more expired keys should remain"
    ask(1, "new")
    ask(2, "newer")
    assert commit() == EXPIRED_MAX
    assert commit() == 0, "clients should be served between two expiry entries"
    ask(3, "0")
    assert led.tick(Instant(1.1), 5_000), "expiry should stay pending while an entry is in flight"
    assert commit() == 0
    assert commit() == EXPIRED_MAX
    assert records.keyspace.database(0).count == 3
    assert not led.tick(Instant(1.2), 5_000), "a key that a client has set again must not expire"
    assert consensus.take() == []
    assert records.keyspace.database(0).count == 3


@pytest.mark.parametrize("back_ms", [3_600_000, 5_000])
def test_expired_key_stays_deleted_when_clocks_go_back(back_ms: int) -> None:
    stage = Stage(2)
    cluster = stage.cluster
    cluster.run(3.0)
    make(stage, UNIX_MS + 7_000, 10)
    reader = ScriptedClient(stage, followers(stage)[0], lambda: [("EXISTS", "key:1"), ("GET", "key:2")])
    reader.begin()
    cluster.run(5.0)
    for name in cluster.nodes:
        set_clock(stage, name, UNIX_MS + 10_000 - back_ms)
    cluster.run(1.0)
    stage.leader().is_dead = True
    cluster.run(4.0)
    there = [asked.answer for asked in reader.answered("EXISTS")]
    assert there == sorted(there, reverse=True)
    assert {there[0], there[-1]} == {0, 1}
    assert reader.answered("GET")[-1].answer is None


def test_follower_whose_clock_is_ahead_expires_nothing_and_still_reads_the_key() -> None:
    stage = Stage(3)
    stage.cluster.run(3.0)
    make(stage, UNIX_MS + 60_000, 10)
    ahead = followers(stage)[0]
    set_clock(stage, ahead, UNIX_MS + 3_600_000)
    once = iter([[("READONLY",)]])
    readers = [
        ScriptedClient(stage, ahead, lambda: [("GET", "key:1")]),
        ScriptedClient(stage, ahead, lambda: next(once, [("GET", "key:1")])),
    ]
    for reader in readers:
        reader.begin()
    stage.cluster.run(3.0)
    for reader in readers:
        assert {asked.answer for asked in reader.answered("GET")} == {"x"}
    assert count_of(stage) == {10}


def tell_all(stage: Stage, unix_ms: int, **more: object) -> None:
    for name, node in stage.cluster.nodes.items():
        stage.stores[name].tell(TimeOfDay(at=node.now(), unix_ms=unix_ms, **more))


def replies(stage: Stage, *commands: str) -> list[object]:
    once = iter([[tuple(command.split("|")) for command in commands]])
    talker = ScriptedClient(stage, stage.leader().name, lambda: next(once, [("PING",)]), pause_s=10.0)
    talker.begin()
    stage.cluster.run(0.2)
    return [asked.answer for asked in talker.done[: len(commands)]]


def test_ttl_set_while_cluster_time_is_uncertain_is_not_cut_short_when_the_time_advances() -> None:
    stage = Stage(1)
    stage.cluster.run(3.0)
    tell_all(stage, UNIX_MS, uncertainty_ms=3_600_000)
    script = "EVAL|return redis.call('set', KEYS[1], 'x', 'px', 60000)|1|c"
    absolute = f"SET|at|x|PXAT|{UNIX_MS + 3_630_000}"
    made = replies(stage, "SET|a|x|EX|60", "MSET|b|x|gone|x", "EXPIRE|b|60", script, absolute, "EXPIRE|gone|0")
    assert made == ["OK", "OK", 1, "OK", "OK", 1]
    assert replies(stage, "EXISTS|gone") == [0]
    tell_all(stage, UNIX_MS + 3_600_000)
    assert replies(stage, "TTL|a", "TTL|b", "TTL|c", "TTL|at") == [60, 60, 60, 30]


def elected_without_clocks() -> Stage:
    """Keys have a minute left; the new leader knows only its own clock, which is an hour ahead."""
    stage = Stage(4)
    stage.cluster.run(3.0)
    make(stage, UNIX_MS + 60_000, 10)
    stage.leader().is_dead = True
    tell_all(stage, UNIX_MS + 3_600_000, has_majority=False)
    stage.cluster.run(3.0)
    assert stage.leader().consensus._state.role == "leader"
    return stage


def test_a_new_leader_serves_only_once_it_has_compared_the_clocks_of_a_majority() -> None:
    stage = elected_without_clocks()
    assert replies(stage, "GET|key:1") == []
    tell_all(stage, UNIX_MS + 10_000)
    assert replies(stage, "GET|key:1", "DBSIZE") == ["x", 10]


def test_a_new_leader_whose_peers_report_no_clocks_serves_after_a_wait() -> None:
    stage = elected_without_clocks()
    tell_all(stage, UNIX_MS + 10_000, has_majority=False)
    assert replies(stage, "GET|key:1") == ["x"]
