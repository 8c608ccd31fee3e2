"""A start applies a long log to the stored snapshot, as far as it is known to be committed."""

import math
import shutil
import sqlite3
import tracemalloc
from collections import Counter
from contextlib import closing
from dataclasses import replace
from itertools import repeat
from random import Random
from types import SimpleNamespace

import pytest

from kvstore.executor import BatchExecutor
from kvstore.store.long_log import LOADED_BYTES_MAX, load_bounded
from kvstore.store.state import AppliedState
from messages.consensus import Restored, RestoredChunk
from messages.entry import Entry, no_op
from messages.kvstore.batch import Batch, StoredReply
from messages.kvstore.call import Call
from messages.leadership import VersionEnabled
from messages.snapshot import size_of
from messages.versions import NEWEST
from server.process import SETTINGS
from storage.directory.integrity import faults
from storage.directory.opening import connect_for_writing
from storage.maintenance.repair import RepairableStorage
from tests.kvstore.single_leader import Leader, call
from tests.sizes import sized
from tests.storage.faulty import Connected
from tests.storage.places import altered
from tests.storage.power import Disk, PowerFailure

ME = "0001"
SMALL_STEPS = replace(SETTINGS, snapshot_entries=3)


def opened(directory, connect=connect_for_writing):
    return RepairableStorage.open(directory, me=ME, cluster=(), version=NEWEST, connect=connect, preloads=True)


def load(storage, *, has_space=True, settings=SMALL_STEPS, bytes_max=0):
    """Without `has_space`, the disk has room for each step of the update, but not for the applied entries."""
    spare_bytes = math.inf if has_space else settings.snapshot_margin_bytes - 1
    parts = storage.restored(5, whole_log=False)
    return load_bounded(
        parts,
        storage,
        settings,
        on_long_log=lambda: None,
        has_space=lambda size: size <= spare_bytes,
        bytes_max=bytes_max,
    )


def drawn_command(random):
    key, text = f"k{random.randrange(4)}", random.choice("xé\0") * random.choice((1, 700, 3000))
    return random.choice(
        (
            ("SET", key, text * 12),
            ("APPEND", key, text),
            ("HSET", f"h{key}", f"f{random.randrange(9)}", text),
            ("RPUSH", f"l{key}", *map(str, range(40))),
            ("LTRIM", f"l{key}", "35", "-1"),
            ("DEL", key, f"h{key}", f"l{key}"),
            ("PUBLISH", "channel", text),
            ("FLUSHALL",) if random.random() < 0.2 else ("SADD", "set", text),
        )
    )


def small_collection_command(random):
    """Return a command that edits an inline collection, and sometimes makes it outgrow its record."""
    members = [str(random.randrange(60)) for _ in range(random.choice((1, 1, 3, 3, 30)))]
    return random.choice(
        (
            ("SADD", "set", *members),
            ("SREM", "set", *members),
            ("ZADD", "sorted", *(word for each in members for word in (each, f"é{each}"))),
            ("ZPOPMIN", "sorted"),
            (random.choice(("LPUSH", "RPUSH")), "list", *members),
            ("RPOP", "list"),
            ("DEL", random.choice(("set", "sorted", "list"))),
        )
    )


def write_log(directory, random, *, snapshot_at=10, draw=drawn_command):
    """Store 60 writes of several terms, and then two no-ops. Return the data after each index, and the last batch's."""
    state, states, term = AppliedState(), {0: {}}, 1
    with closing(opened(directory)) as storage:

        def append(entry):
            storage.append((entry,))
            state.apply(state.unpacked(entry))
            states[state.last_applied] = dict(state.keyspace.records())

        for number in range(60):
            if random.random() < 0.1:
                append(no_op(term := term + 1))
            usable = VersionEnabled(version=NEWEST)
            batch = BatchExecutor(state.keyspace, index=state.last_applied + 1, now_ms=1, usable=usable)
            batch.execute(Call(db=0, protocol=2, arguments=draw(random)))
            append(Entry(term=term, batch=Batch(changes=batch.for_log(), answers=())))
            if number == snapshot_at:
                storage.save_snapshot(state.last_applied, state.take_changes(), 1)
        last_batch = state.last_applied
        append(no_op(term + 1))
        append(no_op(term + 2))
        storage.save_hard_state(term + 2, ME)
        storage.sync()
    return states, last_batch


def check(parts, states):
    """Assert that the snapshot has the data of its index, and that the log leads from there to the last write."""
    state = AppliedState()
    for chunk in (each.chunk for each in parts if isinstance(each, RestoredChunk)):
        state.add(chunk.records)
        state.include(chunk.last_included_index)
    assert dict(state.keyspace.records()) == states[state.last_applied]
    for part in (each for each in parts if isinstance(each, Restored)):
        assert (part.first, part.voted_for) == (state.last_applied + 1, ME)
        for entry in part.entries:
            state.apply(state.unpacked(entry))
    assert (state.last_applied, dict(state.keyspace.records())) == (max(states), states[max(states)])
    return state.loaded_index


def records_in(parts):
    return sorted(record for each in parts if isinstance(each, RestoredChunk) for record in each.chunk.records)


@pytest.mark.parametrize("draw", [drawn_command, small_collection_command])
@pytest.mark.parametrize("seed", range(sized(30)))
def test_snapshot_gets_all_entries_before_the_last_batch_and_no_other(seed, draw, tmp_path, monkeypatch):
    monkeypatch.setattr("kvstore.store.long_log._CHUNK_RECORDS", 20)
    states, last_batch = write_log(tmp_path, Random(seed), snapshot_at=10 if seed % 3 else None, draw=draw)
    with closing(opened(tmp_path)) as storage:
        parts = load(storage, has_space=seed % 2 == 0)
        assert check(parts, states) == storage.snapshot_index() == last_batch - 1
        assert storage.first_index() == (last_batch if seed % 2 else 1)
        assert storage.snapshot_size() == size_of(records_in(parts))
    with closing(opened(tmp_path)) as storage:
        assert records_in(storage.restored()) == records_in(parts)
        storage.truncate(last_batch - 1)  # as a leader without that batch would demand


def test_short_log_is_loaded_as_it_is_without_a_write(tmp_path):
    write_log(tmp_path, Random(0))
    with closing(opened(tmp_path)) as storage:
        assert load(storage, bytes_max=None) == tuple(storage.restored(5, whole_log=False))
        assert (storage.commits, storage.needs_sync()) == (0, False)


@pytest.mark.parametrize(("large_entries", "is_long"), [(1, False), (2, True)])
def test_one_large_command_does_not_make_a_log_long(tmp_path, large_entries, is_long):
    small, large = (
        Entry(term=1, batch=Batch(changes=(("k/0.0/s/page", "s1::" + "x" * size),), answers=()))
        for size in (1, LOADED_BYTES_MAX)
    )
    with closing(opened(tmp_path)) as storage:
        storage.append((small, *(large,) * large_entries, small))
        storage.sync()
    with closing(opened(tmp_path)) as storage:
        load(storage, settings=SETTINGS, bytes_max=None)
        assert (storage.commits > 0) == is_long


@pytest.mark.parametrize("content", ["values", "replies"])
def test_memory_of_a_start_does_not_grow_with_the_log(tmp_path, content):
    value = "s1::" + "x" * (200_000 if content == "values" else 1)
    replies = (StoredReply(asker=ME, number=1, answer="x" * 4000),) * (50 if content == "replies" else 0)
    with closing(opened(tmp_path)) as storage:
        storage.append((Entry(term=1, batch=Batch(changes=(("k/0.0/s/page", value),), answers=replies)),) * 200)
        storage.sync()
    with closing(opened(tmp_path)) as storage:
        tracemalloc.start()
        try:
            *_, log = load(storage, settings=SETTINGS, bytes_max=None)
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
    assert (log.first, len(log.entries)) == (200, 1)
    assert peak < 2 * LOADED_BYTES_MAX


@pytest.mark.parametrize("seed", range(sized(30)))
def test_power_failures_during_the_update_lose_no_write(seed, tmp_path, monkeypatch):
    random, seen = Random(seed), Counter()
    states, last_batch = write_log(tmp_path / "0", random)
    disk = Disk(random, monkeypatch, seen)
    for number in range(8):
        directory, image = tmp_path / str(number), tmp_path / str(number + 1)
        disk.power_on(directory / ME, image / ME, 2 * number + random.randrange(2))
        with pytest.raises(PowerFailure):
            start_until_the_power_fails(directory, disk, has_space=random.random() < 0.5)
        assert list(faults(image / ME)) == []
        with closing(opened(copy_of(image))) as storage:
            assert check(tuple(storage.restored(whole_log=False)), states) < last_batch
    with closing(opened(image)) as storage:
        assert check(load(storage), states) == last_batch - 1
    assert seen["in a commit"] + seen["before a commit"]


def copy_of(directory):
    return shutil.copytree(directory, directory.with_suffix(".copy"))


def start_until_the_power_fails(directory, disk, *, has_space):
    storage = opened(directory, disk.connect)
    try:
        load(storage, has_space=has_space)
        while True:
            disk.step("after the start")
    finally:
        storage._place.close()


@pytest.mark.parametrize("statement", ["COMMIT", "INSERT"])
def test_node_starts_on_a_full_disk_and_saves_the_update_once_there_is_space(tmp_path, statement):
    states, last_batch = write_log(tmp_path, Random(1))
    connected = Connected()
    with closing(opened(tmp_path, connected)) as storage:
        connected.connections[-1].fail(statement, sqlite3.SQLITE_FULL, failures=1000)
        parts = load(storage, has_space=False)
        assert check(parts, states) == last_batch - 1
        with closing(opened(copy_of(tmp_path))) as crashed:
            assert check(tuple(crashed.restored(whole_log=False)), states) < 20
        connected.connections[-1].failures = 0
        storage.sync()
    with closing(opened(tmp_path)) as storage:
        assert records_in(storage.restored()) == records_in(parts)


def limit_disk(monkeypatch, directory, free_bytes):
    """Report `free_bytes` less the growth of the files from now on. Return a function that reads that number."""

    def used():
        return sum(each.stat().st_size for each in (directory / ME).iterdir())

    size = used() + free_bytes
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=size - used()))
    monkeypatch.setattr("storage.directory.transactions.usable_reserved_bytes", lambda _: 0)
    return lambda: size - used()


def start(storage, **options):
    with storage.sparing_space():
        return load(storage, has_space=False, **options)


def write_changes(directory, changes):
    with closing(opened(directory)) as storage:
        storage.append(tuple(Entry(term=1, batch=Batch(changes=each, answers=())) for each in changes))
        storage.sync()


@pytest.mark.parametrize("draw", [drawn_command, small_collection_command])
@pytest.mark.parametrize("seed", range(sized(30)))
def test_steps_that_do_not_fit_are_saved_once_there_is_space(seed, draw, tmp_path, monkeypatch):
    monkeypatch.setattr("storage.sqlite.SNAPSHOT_RETRY_TRANSACTIONS", 3)
    states, last_batch = write_log(tmp_path, Random(seed), snapshot_at=10 if seed % 3 else None, draw=draw)
    with closing(opened(tmp_path)) as storage:
        answers = iter([10**9] * (2 * (seed % 7)))
        monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=next(answers, 0)))
        monkeypatch.setattr("storage.directory.transactions.usable_reserved_bytes", lambda _: 0)
        parts = start(storage)
        assert check(parts, states) == last_batch - 1
        with closing(opened(copy_of(tmp_path))) as crashed:
            saved = check(tuple(crashed.restored(whole_log=False)), states)
        assert storage.defers_snapshot == (saved < last_batch - 1)
        answers = repeat(10**9)
        for term in range(100, 104):
            storage.save_hard_state(term, ME)
            storage.sync()
        assert not storage.defers_snapshot
    with closing(opened(tmp_path)) as storage:
        assert records_in(storage.restored()) == records_in(parts)


@pytest.mark.parametrize("keys", [20, 150, 600])
@pytest.mark.parametrize("free_kb", [400, 1500, 4000, 8000, 12_000, 20_000])
def test_start_neither_fills_the_disk_nor_loads_the_log(tmp_path, monkeypatch, free_kb, keys):
    """The log first creates the keys, and then overwrites them."""
    write_changes(tmp_path, [((f"k/0.0/{n % keys}", f"s1::{n:10}" * 1500),) for n in range(600)])
    with closing(opened(tmp_path)) as storage:
        free = limit_disk(monkeypatch, tmp_path, free_kb * 1000)
        *chunks, log = start(storage, settings=replace(SETTINGS, snapshot_bytes=1_000_000))
        stored = sum(name.startswith("k/") for name, _ in records_in(chunks))
        assert (log.first, len(log.entries), stored) == (600, 1, min(keys, 599))
        storage.save_hard_state(2, ME)
        storage.sync()
        storage._transactions.checkpoint()
        assert free() > (5_500_000 if free_kb >= 8000 else 0)
        assert storage.defers_snapshot if free_kb == 400 else (free_kb < 12_000 or not storage.defers_snapshot)


def test_deferred_steps_do_not_keep_the_name_of_every_deleted_record(tmp_path, monkeypatch):
    jobs = [((f"k/0.0/{n}", "s1::job"), (f"k/0.0/{n - 1}", None)) for n in range(1, 1000)]
    write_changes(tmp_path, [(("k/0.0/0", "s1::job"),), *jobs])
    with closing(opened(tmp_path)) as storage:
        limit_disk(monkeypatch, tmp_path, -(10**9))
        start(storage)
        assert [name for name in storage._snapshot._changes if name.startswith("k/")] == ["k/0.0/998"]


def test_damaged_database_gets_no_changes_but_the_node_gets_the_updated_snapshot(tmp_path):
    states, last_batch = write_log(tmp_path, Random(2))
    altered(tmp_path / ME, "UPDATE entries SET checksum = checksum + 1 WHERE log_index = 3")
    for _ in range(2):
        with closing(opened(tmp_path)) as storage:
            assert storage.damage
            assert storage.snapshot_index() < 20
            assert check(load(storage, has_space=False), states) == last_batch - 1


def test_leader_proposes_no_batch_while_an_earlier_one_is_not_committed():
    """The update would otherwise take an uncommitted entry for committed."""
    leader = Leader()
    for number in range(3):
        leader.take(call("SET", "key", str(number)), connection=number)
        leader.ring()
    (first,) = leader.consensus.take()
    leader.records.apply(Entry(term=1, batch=first.batch))
    leader.led.applied(leader.records.last_applied)
    leader.ring()
    assert [each.after for each in leader.consensus.take()] == [first.after + 1] == [leader.records.last_applied]
