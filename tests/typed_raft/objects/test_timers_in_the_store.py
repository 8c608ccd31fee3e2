"""How the leader runs timers: fairness, failures, changes to their keys, and faults in virtual time."""

import json
from collections import Counter
from datetime import timedelta

import hiredis
import pytest

from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.gateway import Received
from messages.members import PeerVersions
from messages.versions import FIRST, NEWEST
from protocol.objects import ABORTED, RELOADING, MethodResult
from server.monitoring import methods
from tests.harness.ledger import Ledger
from tests.kvstore.single_leader import call
from tests.kvstore.stage import Stage
from tests.sizes import sized
from tests.typed_raft.objects.agenda import Agenda
from tests.typed_raft.objects.in_process import START, ClockedStore, InProcessHost
from typed_raft import ObjectError, Replicated, command

KEY = "object:Agenda:main"


@pytest.fixture
def store():
    return ClockedStore(Agenda)


@pytest.fixture
def agenda(store):
    return Agenda.open(store, "main")


def attempts(store):
    return [each for each in store.host.calls if each.attempt]


def test_timer_and_its_deletion_are_one_entry_and_nothing_happens_before(store, agenda):
    agenda.set(1, 3600)
    entries = len(store.leader.entries)
    store.advance(3599.999)
    assert (len(store.leader.entries), attempts(store)) == (entries, [])
    store.advance(0.001)
    assert (len(store.leader.entries), agenda.numbers()) == (entries + 1, [1])
    assert store.execute_command("EXISTS", f"{KEY}/$timers", f"{KEY}/$due") == b":0\r\n"


def test_delay_counts_from_the_latest_possible_time_while_the_clock_is_uncertain(store, agenda):
    store.leader.uncertainty_ms = 2000
    agenda.set(1, 1)
    assert agenda.list_timers()[0].due == START + timedelta(seconds=3)


def test_timer_whose_entry_is_overtaken_by_a_membership_change_runs_again(store, agenda):
    agenda.set(1, 1)
    leader = store.leader
    leader.now_ms += 1000
    leader.led.run_timers(1.0, leader.now_ms)
    (proposal,) = leader.consensus.take()
    leader.records.last_applied = index = proposal.after + 1
    leader.led.overtaken(index)
    leader.led.applied(index)
    store.advance(0)
    assert (agenda.numbers(), len(attempts(store))) == ([1], 2)


def test_backlog_of_one_object_delays_neither_other_objects_nor_clients(store, agenda):
    agenda.set_many(0, 1000, 1)
    Agenda.open(store, "other").set(1, 2)
    store.leader.now_ms += 2000
    store.execute_command("SET", "key", "value")
    assert "other" in [each.name for each in attempts(store)[:2]]
    assert len(attempts(store)) < 200
    store.advance(0)
    assert Counter(each.name for each in attempts(store)) == {"main": 1000, "other": 1}


def test_timers_run_although_every_batch_is_full(store, agenda):
    agenda.set(1, 1)
    store.leader.now_ms += 1000
    for connection in range(3):
        store.leader.take(call("SET", "large", "x" * 8_000_000), connection=connection)
    store.leader.commit()
    assert len(attempts(store)) == 1


def test_hanging_timer_gets_three_attempts_and_leaves_half_of_the_time_to_clients(store, agenda):
    hang = MethodResult(reply=f"{ABORTED} it exceeded the time limit", is_error=True, elapsed_us=5_000_000)
    store.host.intercept = lambda call: hang if call.method == "ring" else None
    agenda.set(1, 1)
    store.advance(3600)
    assert [each.now_ms - attempts(store)[0].now_ms for each in attempts(store)] == [0, 10_000, 20_000]
    assert [each.error for each in agenda.list_timers(failed=True)] == [hang.reply]


def test_attempts_do_not_count_while_the_node_imports_its_classes(store, agenda):
    agenda.set(1, 1)
    store.host.intercept = lambda _: MethodResult(reply=f"{RELOADING} node 0001", is_error=True)
    store.advance(5)
    assert 30 < len(attempts(store)) < 50
    store.host.intercept = lambda _: None
    store.advance(0.2)
    assert (agenda.numbers(), {each.attempt for each in attempts(store)}) == ([1], {1})


class Older(Replicated, stored_as="Agenda"):
    @command
    def nothing(self, number: int) -> None: ...


class Other(Replicated):
    count: int = 0

    @command
    def count_later(self, times: int) -> None:
        self.count += 1
        if times:
            self.call_later(5, self.count_later, times - 1)


def test_leader_without_the_method_runs_the_other_timers_and_keeps_the_failed_one(store, agenda):
    agenda.set(1, 1)
    agenda.set_many(0, 2, 2)
    older = ClockedStore(Older, records=store.records())
    older.advance(3600)
    assert Counter(each.method for each in attempts(older)) == {"ring": 10, "nothing": 2}
    newer = ClockedStore(Agenda, records=older.records(), now_ms=older.leader.now_ms)
    (failed,) = (agenda := Agenda.open(newer, "main")).list_timers(failed=True)
    assert "has no command, query or field 'ring'" in failed.error
    assert agenda.retry_timer(failed.timer)
    newer.advance(0)
    assert agenda.numbers() == [1]


def test_leader_without_the_class_leaves_its_timers_to_the_next_leader():
    first = ClockedStore(Agenda, Other)
    Agenda.open(first, "main").set(1, 1)
    Other.open(first, "main").count_later(2)
    second = ClockedStore(Other, records=first.records())
    second.advance(3600)
    assert Counter(each.class_name for each in attempts(second)) == {"Agenda": 1, "Other": 2}
    third = ClockedStore(Agenda, records=second.records(), now_ms=second.leader.now_ms)
    third.advance(0)
    assert Agenda.open(third, "main").numbers() == [1]


def test_above_the_memory_limit_timers_use_the_headroom_and_store_no_traceback(store, agenda):
    agenda.set(1, 1)
    agenda.toggle(3)
    agenda.set(3, 1)
    store.execute_command("SET", "ballast", "x" * 100_000)
    full = ClockedStore(Agenda, records=store.records(), memory_max=store.leader.records.keyspace.bytes - 2000)
    with pytest.raises(ObjectError, match="OOM"):
        (agenda := Agenda.open(full, "main")).set(2, 1)
    full.advance(1)
    assert agenda.numbers() == [1]
    assert [(each.error, each.traceback) for each in agenda.list_timers()] == [("LookupError: 3", "")]


def test_above_the_hard_memory_limit_a_repeating_timer_continues_unless_it_adds_data(monkeypatch):
    monkeypatch.setattr("kvstore.keyspace.memory_limit.HEADROOM_BYTES_MIN", 0)
    first = ClockedStore(Agenda, Other)
    Other.open(first, "main").count_later(5)
    Agenda.open(first, "growing").set(0, 1, repeats=1)
    full = ClockedStore(Agenda, Other, records=first.records(), memory_max=1)
    full.advance(3600)
    assert Other.open(full, "main").count == 6
    assert [each.error[:3] for each in Agenda.open(full, "growing").list_timers(failed=True)] == ["OOM"]


def monitored(records, **options):
    """Return a store that is instrumented as a node is, its metrics by method, and its log."""
    hosts, lines = [], []

    def wrap(host):
        hosts.append(methods.MonitoredHost(host, lines.append))
        return hosts[0]

    return ClockedStore(Agenda, records=records, wrap=wrap, **options), hosts[0].counts, lines


def test_calls_and_timers_that_lack_memory_count_as_errors_and_the_timers_are_logged(store, agenda, monkeypatch):
    monkeypatch.setattr("kvstore.keyspace.memory_limit.HEADROOM_BYTES_MIN", 0)
    monkeypatch.setattr(methods, "LOG_INTERVAL_S", 1e9)
    agenda.set(0, 1, repeats=1)
    full, counts, lines = monitored(store.records(), memory_max=1)
    with pytest.raises(ObjectError, match="OOM"):
        Agenda.open(full, "main").set(2, 1)
    full.advance(3600)
    assert {name: (each.calls, each.errors) for name, each in counts.items()} == {
        "Agenda.set": (1, 1),
        "Agenda.ring": (10, 10),
    }
    assert [(each.level, each.event) for each in lines] == [(at, "objects.timer_failed") for at in ("warning", "error")]
    assert "Agenda.ring of 'main' has failed for good after 10 attempts: OOM" in lines[1]


def test_timer_with_a_damaged_record_is_logged_as_an_error(store, agenda):
    agenda.set(1, 1)
    store.execute_command("DEL", f"{KEY}/$timers")
    later, _, lines = monitored(store.records())
    later.advance(5)
    (line,) = lines
    assert (line.level, "A timer of Agenda 'main' cannot run" in line) == ("error", True)


@pytest.mark.parametrize(
    ("commands", "rung"),
    [
        (["FLUSHALL"], []),
        ([f"DEL {KEY}/$due"], []),
        ([f"SET {KEY}/$due text"], []),
        ([f"PEXPIRE {KEY}/$due 500"], []),
        ([f"RENAME {KEY}/$due elsewhere"], []),
        ([f"RENAME {KEY}/$due elsewhere", f"RENAME elsewhere {KEY}/$due"], ["main"]),
        (["SWAPDB 0 3"], ["main"]),
        ([f"COPY {KEY}/${each} object:Agenda:copy/${each}" for each in ("timers", "due")], ["copy", "main"]),
        (["HSET object:Agenda:x/$due a 1", "ZADD object:Agenda:x/y/$due 1 a", "ZADD other/$due 1 a"], ["main"]),
    ],
)
def test_timers_follow_their_keys(store, agenda, commands, rung):
    agenda.set(1, 1)
    for line in commands:
        store.execute_command(*line.split())
    store.advance(5)
    assert sorted(each.name for each in attempts(store)) == rung
    assert not store.leader.records.keyspace.timers


@pytest.mark.parametrize(
    "line",
    [
        *("DEL KEY", "SET KEY text", "HSET KEY ID {", 'HSET KEY ID {"method":1}'),
        *(f'HSET KEY ID {{"method":"ring","arguments":[1],"due_ms":1,"attempts":{n}}}' for n in (2**64, -(2**64))),
    ],
)
def test_timer_with_a_damaged_record_fails_at_once(store, agenda, line):
    agenda.set(1, 1)
    store.execute_command(*line.replace("KEY", f"{KEY}/$timers").replace("ID", agenda.timers[1].id).split())
    store.advance(5)
    (failed,) = agenda.list_timers(failed=True)
    assert ("missing or damaged" in failed.error, attempts(store)) == (True, [])


def test_index_is_the_same_after_loading_a_snapshot_record_by_record(store, agenda):
    agenda.set_many(0, 3, 7)
    Agenda.open(store, "other").set(1, 5)
    keyspace = Keyspace()
    for record in store.records():
        keyspace.apply([record])
    assert keyspace.timers[0].entries == store.leader.records.keyspace.timers[0].entries
    assert (keyspace.timers[0].pending, keyspace.timers[0].next_ms()) == (4, store.leader.now_ms + 5000)


class LedgerStage(Stage):
    """A cluster that serves `Ledger`. Its first batch raises the data version."""

    def __init__(self, seed):
        super().__init__(seed, objects=InProcessHost(Ledger), version=FIRST)

    def _wire(self, node, replica, *, started_at):
        consensus = super()._wire(node, replica, started_at=started_at)
        consensus.tell(PeerVersions(versions=tuple((peer, NEWEST) for peer in replica.peers), at=started_at))
        return consensus


class Caller:
    """A connection that sends one call of `Ledger`. Its `reply` stays None if none arrives."""

    def __init__(self, stage, method, *arguments):
        self.latest, self.reply = 0.0, None
        name = stage.random.choice([name for name, node in stage.cluster.nodes.items() if not node.is_dead])
        words = "OCALL", f"object:Ledger:{arguments[0] % 4}", method, json.dumps(arguments)
        stage.tell(name, Received(connection=stage.connect(self, name), data=hiredis.pack_command(words)))

    def hears(self, _connection, data):
        self.reply = data.split()[-1].decode()


def run_ledger(stage, count):
    """Set timers and cancel every third. Return the replies to both, and the lateness of each run, by number."""
    cluster, sets, cancels = stage.cluster, {}, {}
    for number in range(count):
        at, delay_ms = stage.random.uniform(3, 12), stage.random.randrange(3000)
        cluster.at(at, lambda n=number, d=delay_ms: sets.update({n: Caller(stage, "set", n, [d])}))
        if number % 3 == 0:
            cancel_at = at + delay_ms / 1000 + stage.random.uniform(-0.05, 0.02)
            cluster.at(cancel_at, lambda n=number: cancels.update({n: Caller(stage, "cancel", n)}))
    cluster.run(24)
    keyspaces = [node.store.records.keyspace for node in cluster.nodes.values() if not node.is_dead]
    records = sorted(keyspaces[0].records())
    assert all(sorted(each.records()) == records and not each.timers for each in keyspaces)
    store = ClockedStore(Ledger, records=records)
    ledgers = [Ledger.open(store, str(number)) for number in range(4)]
    stored = {number for each in ledgers for number in each.timers}
    assert {number for number, caller in sets.items() if caller.reply == "null"} <= stored
    late_ms = {n: [run.late_ms for run in runs] for each in ledgers for n, runs in dict(each.runs).items()}
    for number in stored:
        reply = cancels[number].reply if number in cancels else "false"
        assert len(late_ms.get(number, ())) in {"true": {0}, "false": {1}}.get(reply, {0, 1})
    assert min(min(each) for each in late_ms.values()) >= 0
    return late_ms


def test_timers_of_a_quiet_cluster_run_on_time():
    late_ms = run_ledger(LedgerStage(1), 90)
    assert len(late_ms) >= 60
    assert max(max(each) for each in late_ms.values()) <= 20


@pytest.mark.parametrize("seed", range(sized(20)))
def test_timers_run_once_and_never_early_under_partitions_pauses_and_a_crash(seed):
    stage = LedgerStage(seed)
    cluster, random = stage.cluster, stage.random
    cluster.loss, cluster.duplication, cluster.delay_max_s = 0.03, 0.03, 0.02

    def disturb():
        cluster.cut = set()
        if random.random() < 0.5:
            cluster.isolate(stage.leader())
        else:
            stage.leader().paused_until = cluster.now + random.uniform(0.3, 1.5)

    def crash():
        cluster.cut, cluster.loss = set(), 0.0
        stage.leader().is_dead = True

    for second in 4, 6.5, 9:
        cluster.at(second + random.random(), disturb)
    cluster.at(12, crash)
    assert len(run_ledger(stage, 150)) > 30
