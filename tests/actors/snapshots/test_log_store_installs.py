"""A leader's snapshot replaces the log store's snapshot and log, atomically and durably (Raft §7)."""

import pytest

from actors.settings import Settings
from messages.ids import Term
from messages.snapshot import Chunk, Record
from tests.actors.log_store_stage import RECORDS, Store, accepted, appended, filled_store, saved
from tests.actors.samples import index, puts


def part(*records: Record, last: int = 30, offset: int = 0, done: bool = True) -> Chunk:
    """Return a chunk of a leader's snapshot."""
    return Chunk(last_included_index=index(last), last_included_term=Term(2), offset=offset, records=records, done=done)


def test_last_chunk_of_a_leaders_snapshot_replaces_the_stored_snapshot_and_log(store: Store) -> None:
    store.snapshot(10, ("v/mine", "x"))
    store.store(part(*RECORDS[:2], done=False))
    assert store.ends() == (8, 10, 20)
    store.store(part(*RECORDS[2:], offset=2))
    assert store.ends() == (31, 30, 30)
    assert store.image() == dict(RECORDS)
    (event,) = store.audit.events("snapshot.installed")
    assert (event["last_included"], event["records"]) == (30, 3)


def test_log_store_acknowledges_a_snapshot_only_when_it_is_durable(store: Store) -> None:
    """Raft Figure 2: 'updated on stable storage before responding'."""
    store.store(part(*RECORDS))
    store.acknowledge(accepted(2, 30))
    assert store.said() == []
    assert store.flush() == [accepted(2, 30)]
    assert store.disk.done == ["stage_records", "install_snapshot", "sync"]


def test_small_snapshot_chunk_that_is_not_the_last_causes_no_disk_write(store: Store) -> None:
    store.store(part(*RECORDS[:2], done=False))
    assert (store.notes.told, store.disk.done) == ([], [])


def staging_store() -> Store:
    """Return a store that stages records as soon as it has three."""
    store = filled_store(Settings(snapshot_entries=3, snapshot_margin=3))
    store.notes.take()
    return store


def test_incoming_snapshot_records_are_staged_and_synced_in_steps() -> None:
    store = staging_store()
    many = tuple((f"v/{each:02}", str(each)) for each in range(9))
    for start in range(0, 8, 2):
        store.store(part(*many[start : start + 2], offset=start, done=False))
        store.flush()
    assert store.disk.staged == [(0, many[:4]), (4, many[4:8])]
    assert store.disk.done == ["stage_records", "sync"] * 2
    assert (store.ends(), store.image()) == ((1, 0, 20), {})
    store.store(part(*many[8:], offset=8))
    assert store.disk.staged[2:] == [(8, many[8:])]
    assert (store.ends(), store.image()) == ((31, 30, 30), dict(many))


def test_large_incoming_snapshot_records_are_staged_sooner() -> None:
    """Each step is a transaction, which must stay short whatever the number of records."""
    store = filled_store(Settings(snapshot_entries=100, snapshot_bytes=1000, snapshot_margin=3))
    store.notes.take()
    large = tuple((f"v/{each}", "x" * 400) for each in range(4))
    for start in range(3):
        store.store(part(large[start], offset=start, done=False))
    assert store.disk.staged == [(0, large[:3])]
    store.store(part(large[3], offset=3, done=False))
    assert store.disk.staged == [(0, large[:3])], "the size count should restart after each staging step"


def test_staged_chunks_of_an_abandoned_snapshot_are_discarded() -> None:
    store = staging_store()
    store.store(part(*RECORDS, done=False))
    store.flush()
    store.drop()
    assert store.disk.staged[1:] == [(0, ())]
    store.flush()
    assert store.disk.done[-2:] == ["stage_records", "sync"]
    store.store(part(("v/new", "1"), last=40))
    assert (store.ends(), store.image()) == ((41, 40, 40), {"v/new": "1"})


def test_restarted_snapshot_transfer_is_staged_from_offset_zero() -> None:
    store = staging_store()
    store.store(part(*RECORDS, done=False))
    store.store(part(("v/other", "x"), done=False))
    store.store(part(*RECORDS, last=40, done=False))
    assert store.disk.staged == [(0, RECORDS), (0, RECORDS)]


def test_snapshot_after_an_installed_one_is_staged_from_offset_zero() -> None:
    store = staging_store()
    store.store(part(*RECORDS, done=False))
    store.store(part(("v/d", "4"), offset=3))
    store.store(part(("v/e", "5"), last=40))
    assert store.disk.staged == [(0, RECORDS), (3, (("v/d", "4"),)), (0, (("v/e", "5"),))]


def test_acknowledgements_do_not_wait_for_staged_snapshot_records() -> None:
    """No acknowledgement depends on them."""
    store = staging_store()
    store.disk.sync()
    store.store(part(*RECORDS, done=False))
    store.acknowledge(accepted(2, 20))
    assert store.said() == [accepted(2, 20)]


def test_log_store_keeps_no_chunk_of_a_restarted_snapshot_transfer(store: Store) -> None:
    store.store(part(("v/half", "x"), done=False))
    store.store(part(*RECORDS))
    assert store.image() == dict(RECORDS)


def test_log_store_raises_on_snapshot_chunks_that_are_not_consecutive(store: Store) -> None:
    store.store(part(RECORDS[0], done=False))
    with pytest.raises(AssertionError, match="out of order"):
        store.store(part(RECORDS[2], offset=2))


@pytest.mark.parametrize("last", [12, 29, 30])
def test_local_snapshot_older_than_an_installed_one_is_ignored(store: Store, last: int) -> None:
    """The state machine took it before it learned of the leader's, and it waited in the mailbox."""
    store.store(part(*RECORDS))
    store.snapshot(last, ("v/old", "x"))
    assert (store.ends(), store.image()) == ((31, 30, 30), dict(RECORDS))


def test_installed_snapshot_discards_deferred_local_snapshots(store: Store) -> None:
    store.snapshot(10, ("v/mine", "x"))
    store.snapshot(11, ("v/mine", "y"), ("v/too", "z"))
    store.read(1, bytes_max=1)
    store.snapshot(12, ("v/old", "x"))
    store.store(part(*RECORDS))
    store.append(30, puts(2, 5, first=31))
    store.snapshot(33, ("v/new", "x"))
    assert (store.ends(), store.image()) == ((31, 33, 35), {**dict(RECORDS), "v/new": "x"})


def test_peer_reading_a_replaced_snapshot_gets_the_new_one_from_its_first_chunk(store: Store) -> None:
    """This node was the leader when the transfer began, and no longer is."""
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    (first,) = store.given()
    store.store(part(("v/new", "1"), ("v/newer", "2")))
    store.read_on(first)
    assert [(given.last_included_index, given.records) for given in store.given()] == [(30, (("v/new", "1"),))]


def test_log_store_appends_entries_after_an_installed_snapshot(store: Store) -> None:
    store.store(part(*RECORDS))
    store.save(3)
    store.append(30, puts(3, 1, first=31))
    assert store.flush() == [saved(3, None, 31, 3), appended(3, 31, 3)]


def test_durability_report_after_an_installed_snapshot_names_its_last_entry(store: Store) -> None:
    """A candidate, and a leader, learn from it how far their logs are durable."""
    store.store(part(*RECORDS))
    store.save(3)
    assert store.flush() == [saved(3, None, 30, 2)]


def test_duplicate_snapshot_record_is_installed_once(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    """No leader sends one, but a storage may rely on unique names."""
    installed: list[tuple[Record, ...]] = []
    monkeypatch.setattr(store.disk, "install_snapshot", lambda last, term, records: installed.append(records))
    store.store(part(("v/a", "old"), ("v/b", "2"), done=False))
    store.store(part(("v/a", "new"), offset=2))
    assert installed == [(("v/a", "new"), ("v/b", "2"))]
