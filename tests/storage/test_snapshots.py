"""A snapshot is durable atomically with the other writes of its sync, and the directory stays small."""

import itertools
import sqlite3
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Final

import pytest
from hypothesis import given, settings

from actors.ports import DiskFullError
from actors.runtime.interruptible import AT_ONCE
from messages.ids import DiskId, LogIndex, Term
from messages.snapshot import Change
from storage import SqliteStorage
from storage.contents.log import DROPPED_BYTES
from storage.database.vacuum import PAGES_AT_ONCE, PAGES_FREE
from storage.directory.integrity import faults
from storage.directory.opening import connect_for_writing
from storage.files.disk_space import WAL_BYTES_MAX
from storage.schema import DATABASE, PAGE_BYTES, VERSION_OF_CLUSTERS, WAL
from storage.sqlite import SNAPSHOT_RETRY_TRANSACTIONS
from tests.actors.samples import ME, OTHER, PEER, PEERS, index, put, puts
from tests.sizes import sampled, sized
from tests.storage.contract import Kept, Model, entries_of, joined, records_of
from tests.storage.faulty import Connected
from tests.storage.operations import OPERATIONS, compare, do
from tests.storage.places import COMPACTED, IN_MEMORY, compacted, copied, found_in, kept, opened

LARGE: Final = 100_000


def saved(storage: SqliteStorage) -> None:
    """Write something of every kind, after the state of `compacted`."""
    storage.save_hard_state(Term(4), OTHER)
    storage.save_disk(PEER, DiskId("a disk"))
    storage.truncate(index(4))
    storage.append(puts(4, 3, first=5))
    storage.save_snapshot(index(5), (("v/shape", None), ("v/size", "1"), ("v/weight", "2" * 9000)), index(5))
    storage.save_snapshot(index(6), (("v/size", "3"),), index(6))


SAVED: Final = Kept(
    term=Term(4),
    voted_for=OTHER,
    first=LogIndex(6),
    entries=puts(4, 2, first=6),
    disks=((PEER, DiskId("a disk")),),
    snapshot=(LogIndex(6), Term(4)),
    records=(("t/1", "1"), ("t/3", "3"), ("v/size", "3"), ("v/weight", "2" * 9000)),
)


def installed(storage: SqliteStorage) -> None:
    """Install another snapshot, and append entries after it."""
    storage.save_hard_state(Term(4), OTHER)
    storage.install_snapshot(index(9), Term(4), (("t/1", "9"), ("v/new", "v" * 9000)))
    storage.append(puts(4, 2, first=10))


INSTALLED: Final = Kept(
    term=Term(4),
    voted_for=OTHER,
    first=LogIndex(10),
    entries=puts(4, 2, first=10),
    snapshot=(LogIndex(9), Term(4)),
    records=(("t/1", "9"), ("v/new", "v" * 9000)),
)


def transferred(storage: SqliteStorage) -> None:
    """The same, after staging some of its records, and some of another snapshot."""
    storage.stage_records(0, (("t/1", "9"), ("v/another", "1")))
    installed(storage)


WAYS: Final = pytest.mark.parametrize(
    ("write", "after"), [(saved, SAVED), (installed, INSTALLED), (transferred, INSTALLED)]
)

Write = Callable[[SqliteStorage], None]


# --- as a whole or not at all ------------------------------------------------------------------------------------


@WAYS
def test_snapshot_commits_in_one_transaction_with_all_other_pending_writes(
    place: Path, write: Write, after: Kept
) -> None:
    compacted(place)
    with closing(opened(place)) as storage:
        write(storage)
        assert joined(storage.restored()) == COMPACTED
        assert (entries_of(storage), records_of(storage)) == (after.entries, after.records)
        storage.sync()
        assert storage.commits == 1
        assert joined(storage.restored()) == after
    assert found_in(place) == after


@WAYS
def test_snapshot_is_absent_after_a_crash_before_its_commit_and_complete_after_it(
    place: Path, connected: Connected, write: Write, after: Kept
) -> None:
    compacted(place)
    replica = place / ME
    with closing(opened(place, connected)) as storage:
        write(storage)
        copies: list[Path] = [copied(replica, place / "written")]
        connected.last.before_commit = lambda: copies.append(copied(replica, place / "committing"))
        storage.sync()
        copies.append(copied(replica, place / "synced"))
    assert [found_in(copy.parent) for copy in copies] == [COMPACTED, COMPACTED, after]


@WAYS
def test_crash_during_a_snapshot_commit_leaves_all_of_it_or_none(place: Path, write: Write, after: Kept) -> None:
    """The write-ahead log is cut at every sector, and all earlier durable data must remain."""
    replica = compacted(place)
    with closing(opened(place)) as storage:
        before = copied(replica, place / "before")
        write(storage)
        storage.sync()
        wal = (replica / WAL).read_bytes()
    outcomes = []
    for size in (*sampled(range(0, len(wal), 512), every=5), len(wal)):
        copy = copied(before, place / "crashed")
        (copy / WAL).write_bytes(wal[:size])
        outcomes.append(found_in(copy.parent))
    assert outcomes == [COMPACTED] * (len(outcomes) - 1) + [after]


# --- the disk is full --------------------------------------------------------------------------------------------


@WAYS
def test_snapshot_on_a_full_disk_is_saved_once_space_is_free(
    place: Path, connected: Connected, write: Write, after: Kept
) -> None:
    compacted(place)
    with closing(opened(place, connected)) as storage:
        (pages,) = connected.last.execute("PRAGMA page_count").fetchone()
        connected.last.execute(f"PRAGMA max_page_count = {pages}")
        write(storage)
        for _ in range(3):
            with pytest.raises(DiskFullError, match="writes wait until space is freed"):
                storage.sync()
            assert storage.needs_sync()
            assert joined(storage.restored()) == COMPACTED
            assert (entries_of(storage), records_of(storage)) == (after.entries, after.records)
        connected.last.execute("PRAGMA max_page_count = 1000000")
        storage.sync()
        assert joined(storage.restored()) == after
    assert found_in(place) == after


@WAYS
def test_more_may_be_written_while_a_snapshot_waits_for_disk_space(
    place: Path, connected: Connected, write: Write, after: Kept
) -> None:
    compacted(place)
    with closing(opened(place, connected)) as storage:
        write(storage)
        connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
        with pytest.raises(DiskFullError):
            storage.sync()
        last = storage.last_index()
        storage.append(puts(4, 1, first=last + 1))
        storage.save_snapshot(last, (("t/1", None), ("v/late", "1")), LogIndex(last + 1))
        storage.sync()
    found = found_in(place)
    assert found is not None
    assert (found.first, found.snapshot) == (last + 1, (last, 4))
    assert found.records == tuple(sorted((*after.records[1:], ("v/late", "1"))))


@WAYS
def test_snapshot_waiting_for_disk_space_is_lost_in_a_crash(
    place: Path, connected: Connected, write: Write, after: Kept
) -> None:
    compacted(place)
    with closing(opened(place, connected)) as storage:
        write(storage)
        connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
        with pytest.raises(DiskFullError):
            storage.sync()
    assert found_in(place) == COMPACTED


def test_vote_is_saved_although_a_snapshot_waits_for_disk_space(
    place: Path, connected: Connected, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The log still has the snapshot's entries, so everything else is made durable, and compaction waits."""
    monkeypatch.setattr("storage.sqlite.is_out_of_space", lambda _: True)
    compacted(place)
    with closing(opened(place, connected)) as storage:
        saved(storage)
        connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
        storage.sync()
        assert not storage.needs_sync()
        without = replace(SAVED, first=COMPACTED.first, snapshot=COMPACTED.snapshot, records=COMPACTED.records)
        without = replace(without, entries=(*COMPACTED.entries[:1], *puts(4, 3, first=5)))
        assert found_in(copied(place / ME, place / "killed").parent) == without
        assert (entries_of(storage), records_of(storage)) == (SAVED.entries, SAVED.records)
        for term in range(5, 5 + SNAPSHOT_RETRY_TRANSACTIONS):
            assert joined(storage.restored()).snapshot == COMPACTED.snapshot
            storage.save_hard_state(Term(term), PEER)
            storage.sync()
    assert found_in(place) == replace(SAVED, term=Term(4 + SNAPSHOT_RETRY_TRANSACTIONS), voted_for=PEER)


def test_all_writes_stay_pending_if_the_disk_is_full_even_without_the_snapshot(
    place: Path, connected: Connected, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("storage.sqlite.is_out_of_space", lambda _: True)
    compacted(place)
    with closing(opened(place, connected)) as storage:
        saved(storage)
        connected.last.fail("COMMIT", sqlite3.SQLITE_FULL, failures=2)
        with pytest.raises(DiskFullError):
            storage.sync()
        assert joined(storage.restored()) == COMPACTED
        storage.install_snapshot(index(9), Term(4), (("t/1", "9"),))
        connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
        with pytest.raises(DiskFullError):
            storage.sync()
        storage.sync()
    found = found_in(place)
    assert found is not None
    assert (found.first, found.snapshot, found.records) == (10, (9, 4), (("t/1", "9"),))


@given(operations=OPERATIONS)
@settings(max_examples=sized(80), deadline=None)
def test_intermittently_full_disk_only_delays_durability(
    operations: list[tuple[str, int]],
) -> None:
    with TemporaryDirectory(dir=IN_MEMORY) as directory:
        connected, model = Connected(), Model()
        storage = opened(Path(directory), connected)
        for number, (operation, size) in enumerate(operations):
            if operation == "full":
                connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
                with suppress(DiskFullError):
                    storage.sync()
                    model.sync()  # there was nothing to write, or only staged records
                connected.last.failures = 0
            elif operation == "restart":
                storage.close()
                storage = opened(Path(directory), connected)
                assert joined(storage.restored()) == model.restart()
            else:
                do(operation, size, number, model, storage)
            compare(storage, model)
        storage.close()


# --- the directory stays small -----------------------------------------------------------------------------------


def quickly(path: Path) -> sqlite3.Connection:
    """Turn off syncing to the disk."""
    connection = connect_for_writing(path)
    connection.execute("PRAGMA synchronous = OFF")
    return connection


def filled(storage: SqliteStorage, count: int, *, value_bytes: int, keys: int, margin: int, interval: int) -> None:
    """Write that many entries, which overwrite the keys in turn, with a snapshot after every `interval` entries."""
    dice = Random(count)
    changes: dict[str, str] = {}
    for number in range(storage.last_index() + 1, storage.last_index() + count + 1):
        key, value = f"key {dice.randrange(keys)}", f"{number}".zfill(value_bytes)
        storage.append((put(1, str(number), key=key, value=value),))
        changes[f"v/{key}"] = value
        if number % interval == 0:
            first = max(LogIndex(number + 1 - margin), storage.first_index())
            storage.save_snapshot(index(number), tuple(changes.items()), first)
            changes = {}
        if number % 50 == 0:
            storage.sync()
    storage.sync()


def size_of(directory: Path) -> int:
    """Return the total size of a replica's directory."""
    return sum(path.stat().st_size for path in (directory / ME).iterdir() if not path.name.endswith("-shm"))


@pytest.mark.sweep
def test_data_directory_stops_growing_while_the_same_keys_are_overwritten(place: Path) -> None:
    """1,000 keys and the margin's entries are 0.4 MB; the rest is the write-ahead log, and pages that will be used."""
    sizes = []
    with closing(opened(place, quickly)) as storage:
        for _ in range(6):
            filled(storage, 10_000, value_bytes=100, keys=1000, margin=500, interval=1000)
            sizes.append(((place / ME / DATABASE).stat().st_size, size_of(place)))
        assert (storage.last_index(), storage.first_index(), storage.snapshot_index()) == (60_000, 59_501, 60_000)
        assert len(records_of(storage, 100)) == 1000
    assert max(database for database, _ in sizes) < 1_000_000
    assert max(all_of_it for _, all_of_it in sizes) < 10_000_000
    assert sizes[-1][0] <= sizes[1][0], "the directory keeps growing"
    assert found_in(place) is not None


def test_free_database_pages_are_released_in_small_steps(place: Path) -> None:
    pages = []
    with closing(opened(place, quickly)) as storage:
        filled(storage, 100, value_bytes=LARGE, keys=10, margin=100, interval=100)
        pages.append(pages_of(place))
        for _ in range(20):
            filled(storage, 100, value_bytes=10, keys=10, margin=1, interval=100)
            pages.append(pages_of(place))
    given_back = [before - after for before, after in itertools.pairwise(pages)]
    assert pages[0] > 100 * LARGE // PAGE_BYTES
    assert max(given_back) in range(PAGES_AT_ONCE, PAGES_AT_ONCE + 3), (
        "a step should release PAGES_AT_ONCE pages, plus their pointer map pages"
    )
    assert pages[-1] < pages[0] // 2
    assert pages[-1] > PAGES_FREE
    assert found_in(place) is not None


@pytest.mark.parametrize("restarts", [False, True])
def test_database_space_is_reclaimed_without_further_writes(place: Path, restarts: bool) -> None:
    storage = opened(place, quickly)
    filled(storage, 100, value_bytes=LARGE, keys=2, margin=100, interval=100)
    filled(storage, 2, value_bytes=10, keys=2, margin=1, interval=2)
    if restarts:
        while storage._can_drop:
            filled(storage, 2, value_bytes=10, keys=2, margin=1, interval=2)
        storage.close()
        storage = opened(place, quickly)
    with closing(storage):
        before, last = (place / ME / DATABASE).stat().st_size, storage.last_index()
        storage.append((put(1, "not synced"),))
        assert sum(1 for _ in iter(storage.reclaim_space, False)) > 5, "space should be reclaimed in several steps"
        assert (place / ME / DATABASE).stat().st_size < before // 2
    with closing(opened(place, quickly)) as storage:
        assert storage.last_index() == last


def test_a_restart_can_leave_out_the_entries_that_the_snapshot_covers(place: Path) -> None:
    with closing(opened(place, quickly)) as storage:
        filled(storage, 25, value_bytes=10, keys=2, margin=100, interval=10)
        _, log = storage.restored(whole_log=False)
        assert (storage.first_index(), log.first, log.entries) == (1, 21, storage.read(index(21), 100))


def pages_of(place: Path) -> int:
    """Return the number of pages in the database."""
    with closing(sqlite3.connect(place / ME / DATABASE)) as connection:
        (pages,) = connection.execute("PRAGMA page_count").fetchone()
        return int(pages)


def test_free_pages_that_the_next_entries_will_use_are_kept(place: Path) -> None:
    with closing(opened(place, quickly)) as storage:
        pages = []
        for _ in range(10):
            filled(storage, 300, value_bytes=1000, keys=10, margin=100, interval=100)
            pages.append(pages_of(place))
        assert pages == sorted(pages), "no page should be released"
        assert pages[-1] <= pages[0] + 3


def test_snapshot_writes_count_towards_the_next_wal_checkpoint(place: Path) -> None:
    """Each changed record may be on a page of its own."""
    records: tuple[Change, ...] = tuple((f"v/{number}", "v" * 3000) for number in range(300))
    with closing(opened(place, quickly)) as storage:
        for number in range(1, 40):
            storage.append(puts(1, 1, first=number))
            storage.save_snapshot(index(number), records, index(number))
            storage.sync()
        assert (place / ME / WAL).stat().st_size < 10_000_000


def with_80_000_entries(place: Path) -> SqliteStorage:
    """Write about 40 MB of entries, all covered by the snapshot and no longer needed."""
    storage = opened(place, quickly)
    for _ in range(80):
        storage.append(tuple(put(1, str(each), value="v" * 400) for each in range(1000)))
        storage.sync()
    last = storage.last_index()
    storage.save_snapshot(last, (), LogIndex(last + 1))
    return storage


@pytest.mark.sweep
def test_compacted_entries_count_towards_the_next_wal_checkpoint(place: Path) -> None:
    """The pages that they free are written too."""
    with closing(with_80_000_entries(place)) as storage:
        for term in range(2, 50):
            storage.save_hard_state(Term(term), None)
            storage.sync()
            assert (place / ME / WAL).stat().st_size <= WAL_BYTES_MAX, "the write-ahead log was not reset"
    assert first_of(place) == 80_001, "all compacted entries should be deleted"


def first_of(place: Path) -> int:
    """Return the index of the first entry in the database."""
    with closing(sqlite3.connect(place / ME / DATABASE)) as connection:
        (first,) = connection.execute("SELECT first_index FROM state").fetchone()
        (count, least) = connection.execute("SELECT count(*), min(log_index) FROM entries").fetchone()
    assert least == (first if count else None), "the reported first index differs from that in the database"
    return int(first)


@pytest.mark.sweep
def test_many_compacted_entries_are_deleted_in_steps(place: Path) -> None:
    """Deleting all at once would keep the disk busy while other writes wait."""
    with closing(with_80_000_entries(place)) as storage:
        firsts = [1]
        while firsts[-1] <= storage.last_index():
            storage.save_hard_state(Term(1 + len(firsts)), None)
            storage.sync()
            firsts.append(first_of(place))
    steps = [after - before for before, after in itertools.pairwise(firsts)]
    assert min(steps[:-1]) * 400 > DROPPED_BYTES // 2
    assert max(steps) * 400 < DROPPED_BYTES * 1.1


@pytest.mark.sweep
def test_compaction_interrupted_by_a_crash_continues_after_the_restart(place: Path) -> None:
    with closing(with_80_000_entries(place)) as storage:
        storage.sync()
    with closing(opened(place, quickly)) as storage:
        last, first = storage.last_index(), storage.first_index()
        assert 1 < first < last
        assert len(storage.read(first, 10)) == 10
        storage.append((put(2, "new"),))
        storage.save_snapshot(LogIndex(last + 1), (), LogIndex(last + 2))
        while first_of(place) <= last:
            storage.save_hard_state(Term(first_of(place)), None)
            storage.sync()
    assert found_in(place) is not None


@pytest.mark.parametrize(("count", "value"), [(100, "v" * 20_000), (50, "漢" * 20_000), (1000, "é" * 1010)])
def test_compaction_deletes_more_entries_per_step_under_heavy_writes(place: Path, count: int, value: str) -> None:
    """Otherwise the log would grow for as long as the load lasts."""
    sizes = []
    with closing(opened(place, quickly)) as storage:
        for _ in range(20):
            storage.append(tuple(put(1, str(each), value=value) for each in range(count)))
            storage.save_snapshot(storage.last_index(), (), storage.last_index())
            storage.sync()
            sizes.append(storage.last_index() - first_of(place))
    assert max(sizes) <= 2 * count


def bytes_read() -> int:
    """Return the number of bytes that this process has read from files."""
    return int(Path("/proc/self/io").read_text().split()[1])


@pytest.mark.skipif(not Path("/proc/self/io").exists(), reason="only Linux counts what a process reads")
def test_looking_up_snapshot_record_names_reads_no_large_contents(place: Path) -> None:
    """Otherwise a few large records make a snapshot of a few thousand small changes take minutes."""
    with closing(opened(place)) as storage:
        storage.append(puts(1, 2, first=1))
        storage.save_snapshot(index(1), tuple((f"v/{number}", "v" * 1_000_000) for number in range(9)), index(2))
        storage.sync()
        before = bytes_read()
        storage.save_snapshot(index(2), tuple((f"v/{number}", "1") for number in range(100, 400)), index(3))
        storage.sync()
        assert bytes_read() - before < 1_000_000


def test_snapshot_step_too_large_for_one_statement_is_written_completely(tmp_path: Path) -> None:
    """It is sorted and written in slices and many rows per statement, with a remainder of each."""
    records = {f"v/{number}": f"é{number}" for number in range(AT_ONCE + 150)}
    changes = {**dict.fromkeys(records, "new"), "v/7": None}
    with closing(opened(tmp_path)) as storage:
        storage.append(puts(1, 2))
        storage.save_snapshot(index(1), tuple(records.items()), index(1))
        storage.sync()
        assert records_of(storage, 5000) == tuple(sorted(records.items()))
        storage.save_snapshot(index(2), tuple(changes.items()), index(1))
        storage.sync()
        assert records_of(storage, 5000) == tuple((name, "new") for name in sorted(records) if name != "v/7")
    assert found_in(tmp_path) is not None


def test_snapshot_records_of_all_encodings_are_stored_and_replaced_in_one_step(tmp_path: Path) -> None:
    """New and existing names take different paths, and so do ASCII, other short and long binary contents."""
    contents = ("", "plain", "a\0b", "\xff", "é" * 2000, "a" * 2000, "123")
    new = {f"v/{number:04}": contents[number % 7] for number in range(0, 2468, 2)}
    mixed = {f"v/{number:04}{'é' * (number % 3 == 0)}": contents[number % 5] for number in range(2000, 3500)}
    with closing(SqliteStorage.open(tmp_path, me=ME, cluster=PEERS, version=VERSION_OF_CLUSTERS)) as storage:
        storage.append(puts(1, 2))
        for last, records in enumerate((new, mixed), 1):
            storage.save_snapshot(index(last), tuple(records.items()), index(1))
            storage.sync()
        assert joined(storage.restored()).records == tuple(sorted((new | mixed).items()))
    assert list(faults(tmp_path / ME)) == []


def test_preloaded_snapshot_is_restored_in_the_same_chunks_without_a_second_read(place: Path) -> None:
    compacted(place)
    with closing(opened(place)) as storage:
        expected = tuple(storage.restored(3))
    with closing(SqliteStorage.open(place, me=ME, cluster=PEERS, preloads=True)) as storage:
        statements: list[str] = []
        storage._connection.set_trace_callback(statements.append)
        assert tuple(storage.restored(3)) == expected
        assert not [each for each in statements if "FROM records" in each]
        assert tuple(storage.restored(3)) == expected
        assert [each for each in statements if "FROM records" in each], "the records should not stay in memory"


def test_preloaded_snapshot_is_not_restored_after_a_newer_one_was_saved(place: Path) -> None:
    kept(place)
    with closing(SqliteStorage.open(place, me=ME, cluster=PEERS, preloads=True)) as storage:
        storage.save_snapshot(index(3), (("v/colour", "red"),), index(1))
        storage.sync()
        assert ("v/colour", "red") in joined(storage.restored()).records
