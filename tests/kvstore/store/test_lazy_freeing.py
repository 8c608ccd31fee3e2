"""Deleted data is counted, and freed as fast as it is created, also in an idle cluster."""

import pytest

from kvstore.store import actor
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.snapshot import Change
from tests.kvstore.scripted_client import ScriptedClient
from tests.kvstore.stage import Stage


def apply(state: AppliedState, *changes: Change) -> None:
    state.apply(Entry(term=1, batch=Batch(changes=changes, answers=())))


def create_and_delete(state: AppliedState, owner: str, members: int, value: str) -> None:
    apply(state, ("k/0.0/key", f"h1::{owner}"), *((f"m/0.0/{owner}/{number}", value) for number in range(members)))
    state.take_changes()
    apply(state, ("k/0.0/key", None))


def test_freeing_large_values_does_not_wait_for_a_large_collection() -> None:
    state, value = AppliedState(), "v" * 500_000
    create_and_delete(state, "h0", 30_000, "")
    state.take_changes()
    small = state.keyspace.garbage.bytes
    for number in range(1, 20):
        create_and_delete(state, f"h{number}", 8, value)
        state.take_changes()
        assert state.keyspace.garbage.bytes <= small
    assert state.keyspace.garbage.records > 10_000


@pytest.mark.parametrize("removal", [("k/0.0/key", None), ("g/0", "1")])
def test_deleted_data_is_counted_until_it_is_freed_in_bounded_steps(removal: Change) -> None:
    state, value = AppliedState(), "v" * 1_000_000
    apply(state, ("k/0.0/key", "h1::h0"), *((f"m/0.0/h0/{number}", value) for number in range(100)))
    state.take_changes()
    apply(state, removal)
    garbage, left = state.keyspace.garbage, []
    assert state.keyspace.bytes == 0
    while garbage.records:
        left.append(round(garbage.bytes / 1e6))
        state.take_changes()
    assert left[0] == 100
    assert len(left) >= 6
    assert garbage.bytes == 0


def test_idle_cluster_frees_deleted_data_and_then_stays_idle(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(actor, "GARBAGE_BYTES", 1)
    monkeypatch.setattr(actor, "GARBAGE_STEP_RECORDS", 100)
    stage = Stage(2)
    stage.cluster.run(3.0)
    commands = iter([[("SADD", "set", *map(str, range(1000)))], [("DEL", "set")]])
    ScriptedClient(stage, stage.leader().name, lambda: next(commands, [("PING",)]), pause_s=0.5).begin()
    stores = [node.store for node in stage.cluster.nodes.values()]
    stage.cluster.run(1.2)
    assert all(store.records.keyspace.garbage.records for store in stores)
    stage.cluster.run(5.0)
    assert [store.records.keyspace.garbage.records for store in stores] == [0, 0, 0]
    applied = [store.last_applied for store in stores]
    stage.cluster.run(2.0)
    assert [store.last_applied for store in stores] == applied
