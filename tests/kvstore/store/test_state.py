"""The changes sent to the log store add up to a snapshot of the records."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.executor import BatchExecutor
from kvstore.keyspace.inline_collections import BYTES_MAX
from kvstore.store.actor import SNAPSHOT_RECORDS
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.kvstore import batch as entries
from messages.kvstore.call import Call
from tests.sizes import sized

LONG = "a" * BYTES_MAX + "!"
"""A text that is too long for an inline collection."""
COMMANDS = st.sampled_from(
    [
        *("SET a 1", "SET b 2", "SET c 3 PXAT 5", "DEL a", "DEL b c", "RENAME a b", "FLUSHDB", "FLUSHALL", "INCR a"),
        *(
            "HSET a x 1 y 2",
            "HSET b x 3",
            "HDEL a x",
            "SADD c x y",
            "SADD a z",
            "SPOP c",
            "SUNIONSTORE a c c",
            "COPY a c",
        ),
        *(f"HSET a z {LONG}", f"HSET b z {LONG}", f"SADD c {LONG}", f"SADD a {LONG}"),
    ]
)


@settings(max_examples=sized(200), deadline=None)
@given(batches=st.lists(st.lists(COMMANDS, max_size=4), min_size=1, max_size=12), every=st.integers(1, 4))
def test_incremental_snapshot_changes_add_up_to_all_records(batches: list[list[str]], every: int) -> None:
    records, saved = AppliedState(), {}
    for index, commands in enumerate(batches, 1):
        batch = BatchExecutor(records.keyspace, index=index, now_ms=index)
        for command in commands:
            batch.execute(Call(db=index % 2, protocol=2, arguments=tuple(command.split())))
        records.apply(Entry(term=1, batch=entries.Batch(changes=batch.changes, answers=())))
        if index % every == 0 or index == len(batches):
            saved.update(records.take_changes())
    restored = AppliedState()
    restored.add(sorted((name, content) for name, content in saved.items() if content is not None))
    assert dict(restored.keyspace.records()) == dict(records.keyspace.records())
    assert restored.keyspace.take_garbage(10) == [], "the snapshot holds records of no database"


@pytest.mark.parametrize("forget", ["DEL h", "FLUSHALL"])
def test_repeatedly_filled_and_deleted_data_does_not_accumulate_on_disk(forget: str) -> None:
    """It would fill the disk, and the memory until it is removed from the disk."""
    fill = ["HSET", "h", *(text for number in range(SNAPSHOT_RECORDS) for text in (f"field{number}", "x"))]
    records, saved = AppliedState(), {}
    for index in range(1, 41):
        batch = BatchExecutor(records.keyspace, index=index, now_ms=index)
        batch.execute(Call(db=0, protocol=2, arguments=tuple(fill if index % 2 else forget.split())))
        records.apply(Entry(term=1, batch=entries.Batch(changes=batch.changes, answers=())))
        if records.changed_records >= SNAPSHOT_RECORDS:
            saved.update(records.take_changes())
    assert sum(content is not None for content in saved.values()) < 3 * SNAPSHOT_RECORDS


def applied(records: AppliedState, *command: str) -> None:
    batch = BatchExecutor(records.keyspace, index=records.last_applied + 1, now_ms=1)
    batch.execute(Call(db=0, protocol=2, arguments=command))
    records.apply(Entry(term=1, batch=entries.Batch(changes=batch.changes, answers=())))


@pytest.mark.parametrize("forget", ["DEL old", "FLUSHALL", "SET old 1"])
def test_snapshot_deletes_members_that_became_garbage_and_writes_later_ones(forget: str) -> None:
    records = AppliedState()
    for command in (f"HSET old a {LONG}", forget, f"HSET new b {LONG}"):
        applied(records, *command.split())
    members = {name[-1]: content for name, content in records.take_changes() if name.startswith("m/")}
    assert members == {"a": None, "b": LONG}
