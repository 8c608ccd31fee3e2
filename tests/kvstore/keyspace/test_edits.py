"""Large strings are changed by edits, which every reader of the log turns into the same whole records."""

import tracemalloc
from random import Random

import pytest

from audit.rules.model.record_model import RecordModel
from kvstore.commands import strings
from kvstore.execution.context import ExecutionContext
from kvstore.executor import BatchExecutor
from kvstore.keyspace.edits import EDITED_BYTES_MIN, apply_edit, edit_between
from kvstore.keyspace.keyspace import Keyspace
from kvstore.store import change_buffer
from kvstore.store.change_buffer import ChangeBuffer, expand
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.kvstore.store import ReadChanges
from simulator.virtual.world.records import Records
from tests.kvstore.single_leader import call

LARGE = "0123456:,\xff" * 4000
NAME = "k/0.0/k"


def executed(keyspace: Keyspace, index: int, *commands: tuple[str, ...]) -> BatchExecutor:
    batch = BatchExecutor(keyspace, index=index, now_ms=1000)
    for words in commands:
        batch.execute(call(*words))
    return batch


def holding(text: str) -> Keyspace:
    keyspace = Keyspace()
    keyspace.apply([(NAME, f"s1:5000:{text}")])
    return keyspace


@pytest.mark.parametrize(
    ("command", "edit"),
    [
        (("APPEND", "k", "end"), "e2:5000:1:40000+3:end"),
        (("SETRANGE", "k", "5", "hi"), "e2:5000:1:5+2:hi"),
        (("SETRANGE", "k", "39999", "hi"), "e2:5000:1:39999+2:hi"),
        (("SETRANGE", "k", "40002", "hi"), "e2:5000:1:40000+4:\0\0hi"),
        (("SETBIT", "k", "87", "1"), "e2:5000:1:10+1:1"),
        (("SETBIT", "k", "320023", "1"), "e2:5000:1:40000+3:\0\0\1"),
        (
            ("BITFIELD", "k", "SET", "u8", "#9", "65", "GET", "u8", "#50000", "INCRBY", "u8", "#2", "1"),
            "e2:5000:1:2+1,9+1:3A",
        ),
        (("EXPIRE", "k", "9"), "e2:10000:1::"),
        (("PERSIST", "k"), "e2::1::"),
        (("GETEX", "k", "PX", "9"), "e2:1009:1::"),
    ],
)
def test_only_the_difference_of_a_changed_string_is_logged_if_it_is_large(command, edit) -> None:
    assert executed(holding(LARGE), 2, command).for_log() == ((NAME, edit),)
    batch = executed(holding(LARGE[: EDITED_BYTES_MIN - 1]), 2, command)
    assert batch.for_log() == batch.changes


@pytest.mark.parametrize("at", [0, 65_535, 65_536, 99_999, 100_001, 165_536, 165_537, 199_999])
def test_string_that_differs_outside_the_written_ranges_has_no_edit(at) -> None:
    old, new = "s1::" + "a" * 200_000, "s22::" + "a" * at + "b" + "a" * (199_999 - at)
    assert edit_between(old, new, [(100_000, 100_001)]) is None
    assert apply_edit(old, edit_between(old, new, [(100_000, 100_001), (at, at + 1)])) == new


def test_string_edit_for_another_version_of_the_string_is_refused() -> None:
    for old in (None, "s2::text", "h1::1.0"):
        with pytest.raises(ValueError, match="version 1 of a string does not match"):
            apply_edit(old, "e3::1::")


def random_command(rng: Random) -> tuple[str, ...]:
    key, text = rng.choice("kl"), rng.choice(("", "a", ":,+\xe9" * 3))
    commands = {
        ("APPEND", key, text): 10,
        ("SETRANGE", key, str(rng.choice((0, 2, 39_990, 40_000)) + rng.randrange(20)), text): 10,
        ("EXPIRE", key, str(rng.randrange(30))): 3,
        ("PERSIST", key): 2,
        ("SET", key, rng.choice((LARGE, LARGE[::-1], LARGE + "x", "small"))): 2,
        ("RENAME", "k", "l"): 0.3,
        ("DEL", key): 0.3,
        ("SADD", key, "member"): 0.3,
        ("FLUSHALL",): 0.2,
        (
            "EVAL",
            "redis.call('setrange', KEYS[1], 7, 'undone') redis.call('setrange', 'huge', 1e9, 'x')",
            "1",
            key,
        ): 0.5,
    }
    return rng.choices(list(commands), list(commands.values()))[0]


def test_all_log_readers_get_the_same_state_from_string_edits_as_from_whole_records(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(change_buffer, "CHAIN_EDITS_MAX", 5)
    rng, state, whole, snapshot = Random(1), AppliedState(), Keyspace(), {}
    simulated, audited, feed, whole_feed = Records(), RecordModel(), ChangeBuffer(), ChangeBuffer()
    edits = 0
    for index in range(1, 301):
        batch = executed(state.keyspace, index, *(random_command(rng) for _ in range(rng.randint(1, 4))))
        logged = batch.for_log()
        edits += logged != batch.changes
        expanded = expand(logged, state.keyspace)
        feed.add(expanded.changes, 0, edited=expanded.edited)
        whole_feed.add(expand(batch.changes, whole).changes, 0)
        state.apply(Entry(term=1, batch=Batch(changes=logged, answers=())))
        whole.apply(batch.changes)
        simulated.apply(logged)
        audited.commit(index, logged)
        records = dict(whole.records())
        assert dict(state.keyspace.records()) == simulated.all == records
        assert state.keyspace.bytes == whole.bytes
        assert all(audited.has(name, content, index) for name, content in records.items())
        if index % 7 == 0:
            snapshot.update(state.take_changes())
            assert records.items() <= snapshot.items()
    assert edits > 100
    follow = ReadChanges(connection=1, number=1, since=0, prefix="", db=0, protocol=2, waits=False)
    for since in range(0, 300, 10):
        assert feed.read(since, follow) == whole_feed.read(since, follow)


def test_snapshot_size_counts_an_edited_string_once() -> None:
    state = AppliedState()
    state.add([(NAME, f"s0::{LARGE}")])
    for index in range(1, 4):
        logged = executed(state.keyspace, index, ("APPEND", "k", "x")).for_log()
        state.apply(Entry(term=1, batch=Batch(changes=logged, answers=())))
    assert state.edited_bytes == len(f"s1::{LARGE}x")
    assert state.changed_bytes < 300


def test_a_transaction_keeps_few_versions_of_a_large_string_and_can_still_undo_all() -> None:
    context = ExecutionContext(holding(LARGE), index=2, now_ms=1000)

    def append(times: int) -> None:
        for _ in range(times):
            context.overlay.change(strings.append(context, ("APPEND", "k", "x"))[1])

    append(50)
    savepoint = context.overlay.savepoint()
    append(50)
    assert context.overlay.savepoint()[0] == 3
    context.overlay.rollback_to(savepoint)
    assert context.string("k") == LARGE + "x" * 50
    context.begin()
    append(5)
    context.overlay.abandon()
    assert context.string("k") == LARGE + "x" * 50


@pytest.mark.parametrize("then", ["", "redis.call('EXPIRE', 'k', 9)"], ids=["alone", "with the same TTL again"])
def test_script_that_appends_to_a_large_string_does_not_keep_every_version_for_its_rollback(then) -> None:
    script = f"for _ = 1, 200 do redis.call('APPEND', 'k', 'x') {then} end"
    keyspace = holding(LARGE * 10)
    tracemalloc.start()
    try:
        batch = executed(keyspace, 2, ("EVAL", script, "0"))
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert dict(batch.changes)[NAME].endswith("x" * 200)
    assert peak < 20 * len(LARGE * 10)
