"""The log store's snapshot: it advances, compacts the log, and stays unchanged while it is read (Raft §7)."""

from dataclasses import replace

import pytest

from actors.ports import DiskFullError
from actors.settings import Settings
from messages.codec import record_bytes
from messages.replicator import ChunkRead, EntriesRead
from tests.actors.log_store_stage import RECORDS, SETTINGS, Store, accepted, appended, filled_store
from tests.actors.samples import OTHER, PEER, puts

# --- keeping it up to date ---------------------------------------------------------------------------------------


def test_saving_a_snapshot_compacts_the_log_down_to_the_retention_margin(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    assert store.ends() == (8, 10, 20)
    assert store.image() == dict(RECORDS)
    (event,) = store.audit.events("snapshot.saved")
    assert (event["last_included"], event["changes"], event["first"]) == (10, 3, 8)


def test_later_snapshot_is_built_from_the_changed_records(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    store.snapshot(12, ("v/b", "new"), ("v/c", None), ("v/d", "4"))
    assert store.ends() == (10, 12, 20)
    assert store.image() == {"v/a": "1", "v/b": "new", "v/d": "4"}


@pytest.mark.parametrize(("margin", "first"), [(0, 11), (1, 10), (9, 2), (10, 1), (10_000, 1)])
def test_compaction_retains_the_configured_margin_of_entries(margin: int, first: int) -> None:
    store = Store(Settings(snapshot_margin=margin))
    store.append(0, puts(1, 20))
    store.snapshot(10, *RECORDS)
    assert store.ends() == (first, 10, 20)


def test_writes_before_a_snapshot_are_synced_without_waiting_for_it(store: Store) -> None:
    """The snapshot is a separate transaction, which may take long."""
    store.append(20, puts(1, 1, first=21))
    store.snapshot(10, *RECORDS)
    assert store.said() == [appended(1, 21, 1)]
    assert store.disk.done == ["append", "sync", "save_snapshot", "sync"]


def test_append_is_synced_before_the_next_deferred_snapshot_step(store: Store) -> None:
    """Several steps were deferred while a peer read the snapshot."""
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    for last in (11, 12, 13):
        store.snapshot(last, *((f"v/{last}{name}", str(last)) for name in range(200)))
    store.disk.done.clear()
    (first,) = store.given()
    store.read_on(first, bytes_max=1000)
    store.append(20, puts(1, 1, first=21))
    assert store.flush() == [appended(1, 21, 1)]
    assert store.disk.done == ["save_snapshot", "sync", "append", "sync", "save_snapshot", "sync"]


def test_snapshot_advances_while_the_disk_is_full_and_is_synced_once_space_is_free(store: Store) -> None:
    """There may be no further write that would trigger it."""
    store.append(20, puts(1, 1, first=21))
    store.disk.error = DiskFullError()
    store.snapshot(10, *RECORDS)
    assert (store.said(), store.ends()) == ([], (8, 10, 21))
    store.disk.error = None
    assert store.flush() == [appended(1, 21, 1)]
    assert store.disk.done[-1] == "sync"


def test_pending_snapshot_delays_no_acknowledgement(store: Store) -> None:
    """What is acknowledged is durable already, with or without it."""
    store.disk.done.append("sync")
    store.snapshot(10, *RECORDS)
    store.acknowledge(accepted(1, 20))
    assert store.said() == [accepted(1, 20)]


def test_log_read_returns_entries_within_the_retention_margin_and_the_snapshot_before_it(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    store.read(8)
    store.read(7, peer=OTHER)
    (read,) = store.replicators[PEER].only(EntriesRead)
    assert (read.first, read.entries) == (8, puts(1, 13, first=8))
    (given,) = store.replicators[OTHER].only(ChunkRead)
    assert (given.term, given.chunk.offset, given.chunk.last_included_index) == (9, 0, 10)
    assert given.chunk.records == RECORDS


# --- giving it ---------------------------------------------------------------------------------------------------


def test_log_store_returns_a_snapshot_in_consecutive_chunks(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=record_bytes(RECORDS[0]) + record_bytes(RECORDS[1]))
    (first,) = store.given()
    assert (first.records, first.offset, first.done) == (RECORDS[:2], 0, False)
    assert (first.last_included_index, first.last_included_term) == (10, 1)
    store.read_on(first)
    (second,) = store.given()
    assert (second.records, second.offset, second.done) == (RECORDS[2:], 2, True)


@pytest.mark.parametrize("count", [31, 32, 33, 64, 100])
def test_last_snapshot_chunk_is_marked_for_any_number_of_records(count: int) -> None:
    """This includes a snapshot that ends exactly at a page of the storage."""
    store = Store()
    store.append(0, puts(1, 20))
    records = tuple((f"v/{number:03}", "x") for number in range(count))
    store.snapshot(10, *records)
    store.read(1)
    parts = store.given()
    while not parts[-1].done:
        store.read_on(parts[-1], bytes_max=1 if len(parts) % 7 else 300)
        parts += store.given()
    assert tuple(record for part in parts for record in part.records) == records
    assert all(part.records for part in parts)
    assert [part.offset for part in parts] == [sum(len(each.records) for each in parts[:n]) for n in range(len(parts))]


def test_snapshot_chunk_holds_at_least_one_record_however_large(store: Store) -> None:
    store.snapshot(10, ("v/0 large", "x" * 50_000), *RECORDS)
    store.read(1, bytes_max=100)
    assert [part.records for part in store.given()] == [(("v/0 large", "x" * 50_000),)]


@pytest.mark.parametrize(("spare_bytes", "count"), [(-1, 1), (0, 2), (1, 2)])
def test_snapshot_chunk_is_bounded_by_bytes(store: Store, spare_bytes: int, count: int) -> None:
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=record_bytes(RECORDS[0]) + record_bytes(RECORDS[1]) + spare_bytes)
    assert [len(part.records) for part in store.given()] == [count]


def test_snapshot_stays_unchanged_while_a_peer_reads_it(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    (first,) = store.given()
    store.snapshot(12, ("v/b", "new"), ("v/c", None))
    assert store.ends() == (8, 10, 20)
    assert [event["last_included"] for event in store.audit.events("snapshot.held_back")] == [12]
    store.read_on(first)
    assert [part.records for part in store.given()] == [(("v/b", "2"),)]


def test_many_deferred_snapshot_updates_are_saved_in_short_steps() -> None:
    store = filled_store(replace(SETTINGS, snapshot_entries=2))
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    store.snapshot(12, ("v/b", "new"))
    store.snapshot(13, ("v/b", "newer"))
    store.snapshot(14, ("v/d", "4"))
    store.snapshot(15, ("v/c", "3"))
    store.snapshot(16, ("v/e", "5"), ("v/f", "6"), ("v/g", "7"))
    (first,) = store.given()
    store.read_on(first, bytes_max=1000)
    seen = [store.disk.snapshot_index()]
    while seen[-1] < 16:
        store.flush()
        seen.append(store.disk.snapshot_index())
    assert seen == [14, 15, 16]
    assert store.image() == {"v/a": "1", "v/b": "newer", "v/c": "3", "v/d": "4", "v/e": "5", "v/f": "6", "v/g": "7"}
    assert store.notes.told == []


def test_each_step_of_deferred_snapshot_updates_is_bounded_in_size() -> None:
    store = filled_store(replace(SETTINGS, snapshot_entries=10, snapshot_bytes=1000))
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    for last in (12, 13, 14):
        store.snapshot(last, (f"v/{last}", "x" * 400))
    (first,) = store.given()
    store.read_on(first, bytes_max=1000)
    assert store.disk.snapshot_index() == 13
    store.flush()
    assert store.disk.snapshot_index() == 14


def test_peer_can_start_reading_the_snapshot_between_two_steps_of_deferred_snapshot_updates() -> None:
    store = filled_store(replace(SETTINGS, snapshot_entries=1))
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    store.snapshot(12, ("v/b", "new"))
    store.snapshot(15, ("v/d", "4"))
    (first,) = store.given()
    store.read_on(first, bytes_max=1000)
    store.read(1, bytes_max=1, peer=OTHER)
    (part,) = store.given(OTHER)
    store.flush()
    assert (part.last_included_index, store.disk.snapshot_index(), store.notes.told) == (12, 12, [])
    store.read_on(part, bytes_max=1000, peer=OTHER)
    assert dict([*part.records, *store.given(OTHER)[0].records])["v/b"] == "new"
    assert store.disk.snapshot_index() == 15


def test_deferred_snapshot_updates_are_merged_and_saved_when_the_last_reader_finishes(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    for peer in (PEER, OTHER):
        store.read(1, bytes_max=1, peer=peer)
    store.snapshot(12, ("v/b", "new"), ("v/c", None), ("v/d", "4"))
    store.snapshot(15, ("v/b", "newer"), ("v/d", None), ("v/c", "again"))
    for peer, others_are_done in ((PEER, False), (OTHER, True)):
        (first,) = store.given(peer)
        store.read_on(first, bytes_max=1000, peer=peer)
        assert [part.done for part in store.given(peer)] == [True]
        assert store.disk.snapshot_index() == (15 if others_are_done else 10)
    assert store.ends() == (11, 15, 20), "the entries that the readers need next must be retained"
    assert store.image() == {"v/a": "1", "v/b": "newer", "v/c": "again"}
    assert store.disk.done.count("save_snapshot") == 2


def test_last_chunk_comes_from_the_snapshot_being_read_and_not_from_the_deferred_update(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    (first,) = store.given()
    store.snapshot(12, ("v/a", "new"))
    store.read_on(first, bytes_max=1000)
    (last,) = store.given()
    assert (last.last_included_index, last.records, last.done) == (10, RECORDS[1:], True)


def test_peer_reading_a_superseded_snapshot_gets_the_first_chunk_of_the_new_one(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    (first,) = store.given()
    store.read(1, bytes_max=1000)
    store.snapshot(12, ("v/d", "4"))
    store.read_on(first, bytes_max=1000)
    _, anew = store.given()
    assert (anew.last_included_index, anew.offset, dict(anew.records)) == (12, 0, {**dict(RECORDS), "v/d": "4"})


def test_snapshot_reader_that_restarts_gets_the_first_chunk_again(store: Store) -> None:
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    store.read(1, bytes_max=1)
    first, again = store.given()
    assert first == again
