"""Replicas with the same data have the same digest, any difference changes it, and a walk copies all records."""

from itertools import count
from random import Random

import pytest

from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.store import digest as digest_module
from kvstore.store.digest import StateDigest
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.ids import LogIndex, Term
from messages.kvstore.batch import Batch
from messages.kvstore.call import Call
from messages.leadership import VersionEnabled
from messages.snapshot import Change
from messages.versions import NEWEST
from tests.sizes import sized

CREATING = [
    "SET s{k} {n}",
    "SET t{k} {n} PX 50",
    "SETRANGE long{k} 40000 {n}",
    "PFADD p{k} {n}",
    "SETBIT b{k} {n} 1",
    "GEOADD g{k} 1 2 {n}",
    "HSET h{k} a {n} {n} ÿ",
    "HPEXPIRE h{k} 50 FIELDS 1 a",
    "SADD u{k} {many}",
    "ZADD z{k} {n} m{n}",
    "RPUSH l{k} {n} a",
    "XADD x{k} * f {n}",
    "XGROUP CREATE x{k} g 0",
    "XREADGROUP GROUP g c STREAMS x{k} >",
    "ACL SETUSER user{k} on",
    "SCRIPT LOAD return({n})",
    "CONFIG SET notify-keyspace-events KEA",
]
REMOVING = [
    "SREM u{k} {many}",
    "RENAME u{k} u0",
    "RENAME h{k} h{n}",
    "DEL z{k} h{k}",
    "LPOP l{k}",
    "HGETALL h{k}",
    "GET t{k}",
]


def execute(state: AppliedState, command: str, db: int = 0) -> Entry:
    index = state.last_applied + 1
    batch = BatchExecutor(state.keyspace, index=index, now_ms=10**6 + index, usable=VersionEnabled(version=NEWEST))
    batch.execute(Call(db=db, protocol=2, arguments=tuple(command.split())))
    entry = Entry(term=Term(1 + index // 50), batch=Batch(changes=batch.for_log(), answers=()))
    state.apply(entry)
    return entry


def write(state: AppliedState, random: Random) -> Entry:
    command = random.choice(("FLUSHDB", "SWAPDB 0 1") if random.random() < 0.01 else CREATING + 2 * REMOVING)
    many = " ".join(map(str, random.sample(range(1500), random.choice((3, 700)))))
    return execute(state, command.format(k=random.randrange(2), n=random.randrange(99), many=many), random.randrange(2))


def loaded(snapshot: dict[str, str | None], index: LogIndex) -> AppliedState:
    state = AppliedState()
    state.add(sorted((name, content) for name, content in snapshot.items() if content is not None))
    state.include(index)
    return state


def digest_of(records: dict[str, str], *changes: Change) -> str:
    keyspace = Keyspace()
    keyspace.apply(sorted(records.items()))
    keyspace.apply(changes)
    digest = StateDigest(keyspace)
    return next(filter(None, (digest.apply(digest.next_marker(7), LogIndex(n)) for n in count()))).digest


@pytest.mark.parametrize("seed", range(sized(40)))
def test_replica_from_a_snapshot_has_the_same_digest_while_the_data_changes(seed: int) -> None:
    random, leader = Random(seed), AppliedState()
    for _ in range(200):
        write(leader, random)
    follower, found = loaded(dict(leader.take_changes()), leader.last_applied), None
    while found is None:
        for _ in range(5):
            follower.apply(write(leader, random))
        random.choice((leader, follower)).take_changes()  # each frees its garbage at other times
        marker = leader.digest.next_marker(random.choice((2, 200)))
        found = leader.digest.apply(marker, leader.last_applied)
        assert follower.digest.apply(marker, leader.last_applied) == found


@pytest.mark.parametrize("seed", range(sized(40)))
def test_records_read_during_writes_and_the_later_changes_make_a_snapshot(seed: int) -> None:
    random, state = Random(seed), AppliedState()
    for _ in range(200):
        write(state, random)
    state.take_changes()
    copy: dict[str, str | None] = {}
    for step in count():
        for _ in range(5):
            write(state, random)
        read = state.read_records(random.choice((2, 200)), is_first=step == 0)
        copy.update(read.records)
        if read.done or random.random() < 0.3:
            copy.update(state.take_changes())
        if read.done:
            break
    assert dict(loaded(copy, state.last_applied).keyspace.records()) == dict(state.keyspace.records())
    assert sum(name.startswith("t/") for name in copy) == state.last_term


def test_digest_changes_with_any_changed_or_missing_record_of_any_type() -> None:
    state = AppliedState()
    for command in ("SET a b", "FLUSHDB", *CREATING):
        execute(state, command.format(k=0, n=1, many="a b"), db=15)
    records = dict(state.keyspace.records()) | {"f/l/library": "code", "s/1.a": "1 1 default +OK"}
    assert {name[0] for name in records} == set("afgklmos")
    assert {content[0] for name, content in records.items() if name[0] == "k"} == set("shuzlx")
    same = digest_of(records)
    for name, content in records.items():
        assert digest_of(records, (name, None)) != same, name
        assert digest_of(records, (name, content + "1")) != same, name


def test_digest_is_that_of_earlier_releases() -> None:
    """Another result would be a false alarm in a rolling upgrade, unless `MARKER` changes too."""
    records = {f"k/0.0/{n}": "s1::\xe9" for n in range(600)} | {f"m/0.0/1.0/{n}": "v" for n in range(600)}
    assert digest_of(records | {"k/0.0/h": "h1::1.0", "a/ann": "on"}) == "3e27ca62423860a1ad29f3b730562475"


@pytest.mark.parametrize("piece", [1, 7, 50])
def test_digest_does_not_depend_on_the_size_of_the_hashed_pieces(piece: int, monkeypatch: pytest.MonkeyPatch) -> None:
    records = {f"k/0.0/{n}": "s1::" + "a\xe9" * n for n in range(40)}
    whole = digest_of(records)
    monkeypatch.setattr(digest_module, "_PIECE", piece)
    assert digest_of(records) == whole
