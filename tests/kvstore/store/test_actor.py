"""A store reports the leader to its gateway once it has applied everything that older leaders committed."""

from dataclasses import replace
from random import Random

import pytest

from actors.settings import CLUSTER
from actors.snapshots.records import term_record
from kvstore.store import snapshot_writer
from messages.entry import Entry
from messages.ids import LogIndex, NodeId, Term
from messages.kvstore.batch import Batch
from messages.kvstore.gateway import EntriesSkipped, LeaderReady
from messages.leadership import Leadership
from messages.snapshot import Chunk
from messages.state_machine import Apply, LoadChunk
from tests.actors.probes import Probe
from tests.kvstore.single_leader import store_of

LEADER = NodeId("0001")


def test_installed_snapshot_that_covers_an_entry_of_the_current_term_lets_clients_be_served() -> None:
    """Otherwise clients would wait for the next write."""
    store, gateway = store_of()
    store.on_receive(Leadership(term=Term(3), leader=LEADER))
    assert gateway.told == []
    chunk = Chunk(
        last_included_index=LogIndex(9),
        last_included_term=Term(3),
        offset=0,
        records=(term_record(LogIndex(1), Term(1)), term_record(LogIndex(9), Term(3))),
        done=True,
    )
    store.on_receive(LoadChunk(chunk=chunk))
    assert gateway.told == [EntriesSkipped(last=9), LeaderReady(term=Term(3), leader=LEADER, is_certain=False)]


def largest_snapshot_step(keys: int, writes: int) -> int:
    """Return the most records that any snapshot step has while random keys are written; 0 if there is no step."""
    store, _ = store_of(settings=replace(CLUSTER, snapshot_records=2000))
    random, largest = Random(1), 0
    for index in range(1, writes // 50):
        changes = tuple((f"k/0.0/{random.randrange(keys)}", "s1::v") for _ in range(50))
        before = store.records.changed_records
        store.on_receive(Apply(first=index, entries=(Entry(term=1, batch=Batch(changes=changes, answers=())),)))
        if not store.records.changed_records:
            largest = max(largest, before)
    return largest


@pytest.mark.parametrize(("keys", "least", "most"), [(1000, 0, 0), (2400, 1900, 2000), (1_000_000, 450, 550)])
def test_snapshot_writer_collects_writes_to_hot_keys_for_longer_but_keeps_its_steps_small(
    keys: int, least: int, most: int
) -> None:
    assert least <= largest_snapshot_step(keys, writes=8000) <= most


def test_deletions_of_a_mass_expiry_do_not_overflow_the_queue_of_snapshot_steps(monkeypatch):
    monkeypatch.setattr(snapshot_writer, "WAITING_BYTES_MAX", 300_000)
    names, log_store = [f"k/0.0/key:{number:07}" for number in range(10_000)], Probe()
    store, _ = store_of(*((name, "s1:1767225600000:value") for name in names), log_store=log_store)
    assert len(log_store.take()) == 1
    for index, start in enumerate(range(0, len(names), 500), 2):
        changes = tuple((name, None) for name in names[start : start + 500])
        store.on_receive(Apply(first=index, entries=(Entry(term=1, batch=Batch(changes=changes, answers=())),)))
    assert log_store.told == []
