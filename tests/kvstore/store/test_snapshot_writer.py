"""The snapshot writer paces its steps to leave disk time for clients, and delays none indefinitely."""

from itertools import pairwise

import pytest

from kvstore.store.snapshot_writer import MERGED_RECORDS_MAX, STEP_S, WAITING_BYTES_MAX, WRITTEN_MAX, SnapshotWriter
from messages.log_store import SaveSnapshot
from tests.actors.probes import Probe


def steps(first: int, last: int, records: int = MERGED_RECORDS_MAX) -> list[SaveSnapshot]:
    """Return snapshot steps that each delete different records."""
    return [
        SaveSnapshot(last_included_index=index, changes=tuple((f"{index}.{number}", None) for number in range(records)))
        for index in range(first, last + 1)
    ]


def test_snapshot_writer_sends_steps_that_were_added_together_at_intervals() -> None:
    log_store, told_at = Probe(), []
    saving = SnapshotWriter(log_store)
    for step in steps(1, 4):
        saving.add(step, 100)
    assert log_store.told == [], "no step may be sent before it is due"
    for tick in range(20):
        at = 5.0 + tick * STEP_S / 3
        saving.send_due(at)
        told_at += [at] * len(log_store.take())
    assert len(told_at) == 4
    assert all(earlier + STEP_S <= later for earlier, later in pairwise(told_at))


def test_queue_of_snapshot_steps_is_bounded_and_keeps_its_order() -> None:
    log_store = Probe()
    saving = SnapshotWriter(log_store)
    for step in steps(1, 5):
        saving.add(step, WAITING_BYTES_MAX * 2 // 5)
    assert log_store.told == steps(1, 3)
    assert saving.send_due(1.0)
    assert not saving.send_due(2.0)
    assert log_store.told == steps(1, 5)


def test_snapshot_writer_delays_steps_with_writes_less_than_those_with_deletions() -> None:
    log_store = Probe()
    saving = SnapshotWriter(log_store)
    for index, content in enumerate((None, None, None, "x", "x", None), 1):
        changes = tuple((f"{index}.{number}", content) for number in range(WRITTEN_MAX * 2 // 3))
        saving.add(SaveSnapshot(last_included_index=index, changes=changes), 100)
    assert [step.last_included_index for step in log_store.told] == [1, 2, 3, 4]


@pytest.mark.parametrize("waiting", [0, 3])
def test_queued_snapshot_steps_are_dropped_when_another_snapshot_replaces_them(waiting: int) -> None:
    log_store = Probe()
    saving = SnapshotWriter(log_store)
    for step in steps(1, waiting):
        saving.add(step, 10)
    saving.forget()
    assert not saving.send_due(1.0)
    saving.add(*steps(9, 9), 10)
    assert not saving.send_due(2.0)
    assert log_store.told == steps(9, 9)


def test_small_snapshot_steps_are_merged_and_the_last_change_of_a_record_wins() -> None:
    log_store = Probe()
    saving = SnapshotWriter(log_store)
    for index, changes in enumerate(((("a", "1"), ("b", "1")), (("a", None), ("c", "2")), (("b", "3"),)), 1):
        saving.add(SaveSnapshot(last_included_index=index, changes=changes), 10)
    assert not saving.send_due(1.0)
    assert log_store.told == [SaveSnapshot(last_included_index=3, changes=(("a", None), ("b", "3"), ("c", "2")))]


def test_snapshot_steps_wait_while_the_keyspace_shrinks_and_continue_afterwards():
    log_store = Probe()
    saving = SnapshotWriter(log_store)
    for at, step in enumerate(steps(1, 3), 1):
        saving.add(step, 1000, freed=100_000)
        assert saving.send_due(at)
    assert log_store.told == []
    assert [saving.send_due(at) for at in (4, 5, 6)] == [True, True, False]
    assert log_store.told == steps(1, 3)
