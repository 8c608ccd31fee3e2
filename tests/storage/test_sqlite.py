"""The SQLite storage groups commits, waits out a full disk, and treats any other error as fatal."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from actors.ports import DiskFullError
from messages.consensus import Restored, RestoredChunk
from messages.ids import DiskId, NodeId, Term
from messages.versions import NEWEST
from storage import SqliteStorage, StorageError
from storage.database.row_reader import PART_BYTES_MAX
from storage.database.wal import bytes_in
from storage.directory.opening import connect_for_writing
from storage.directory.transactions import CHECKPOINT_BYTES
from storage.files.disk_space import WAL_BYTES_MAX
from storage.schema import DATABASE, WAL
from tests.actors.samples import ME, OTHER, PEER, PEERS, index, put, puts
from tests.storage.contract import NOTHING, Parts, joined
from tests.storage.faulty import Connected, Faulty
from tests.storage.places import KEPT, altered, copied, kept, opened

# --- commits -----------------------------------------------------------------------------------------------------


def test_all_pending_storage_writes_commit_in_one_sqlite_transaction(storage: SqliteStorage) -> None:
    for number in range(1, 6):
        storage.append(puts(1, 2, first=2 * number - 1))
    storage.save_hard_state(Term(1), PEER)
    storage.sync()
    storage.sync()
    assert (storage.commits, storage.entries_committed) == (1, 10)


def test_new_data_directory_is_empty_and_has_a_unique_disk_id(storage: SqliteStorage, place: Path) -> None:
    assert joined(storage.restored()) == NOTHING
    with closing(opened(place / "another")) as another:
        assert named(another) != named(storage)


def named(storage: SqliteStorage) -> set[DiskId | None]:
    """Return the disk ID."""
    return {part.disk for part in storage.restored() if isinstance(part, Restored)}


@pytest.mark.parametrize(
    ("chunk", "records", "entries"),
    [(1, [1, 1, 1], [1, 1, 1, 1]), (2, [2, 1], [2, 2]), (3, [3], [3, 1]), (4, [3], [4]), (1000, [3], [4])],
)
def test_storage_restores_its_durable_state_in_several_messages(
    place: Path, chunk: int, records: list[int], entries: list[int]
) -> None:
    kept(place)
    with closing(opened(place)) as storage:
        parts = tuple(storage.restored(chunk))
        assert sizes(parts) == (records, entries)
        assert joined(parts) == KEPT


def sizes(parts: Parts) -> tuple[list[int], list[int]]:
    """How many records, and how many entries, are in each part."""
    chunks = [len(part.chunk.records) for part in parts if isinstance(part, RestoredChunk)]
    return chunks, [len(part.entries) for part in parts if isinstance(part, Restored)]


def test_messages_that_restore_the_stored_state_are_bounded_in_bytes(storage: SqliteStorage) -> None:
    """The exception is a single large record or entry."""
    large = "v" * (PART_BYTES_MAX // 2 + 1)
    storage.append(tuple(put(1, str(number), value=large) for number in range(5)))
    storage.save_snapshot(index(1), (("a", large), ("b", "1"), ("c", large), ("d", 2 * large), ("e", "2")), index(1))
    storage.sync()
    parts = tuple(storage.restored())
    assert sizes(parts) == ([3, 1, 1], [2, 2, 1])
    assert len(joined(parts).entries) == 5


def test_storage_read_stops_at_the_byte_limit_whatever_count_is_requested(storage: SqliteStorage) -> None:
    """A reader requests many entries or records, and cannot know that they are large."""
    large = "v" * (PART_BYTES_MAX // 2 + 1)
    entries = tuple(put(1, str(number), value=large) for number in range(5))
    storage.append(entries)
    storage.sync()
    storage.append((put(1, "not durable"),))
    assert storage.read(index(1), 10) == entries[:2]
    assert storage.read(index(5), 10) == (entries[4], put(1, "not durable"))
    records = tuple((name, large) for name in "abc")
    storage.save_snapshot(index(1), records, index(1))
    assert storage.read_snapshot(0, "", 10) == records[:2]
    storage.sync()
    assert storage.read_snapshot(0, "", 10) == records[:2]
    assert storage.read_snapshot(2, "b", 10) == records[2:]
    assert storage.read_snapshot(3, "c", 10) == ()


def test_checkpoints_keep_the_write_ahead_log_small(storage: SqliteStorage, place: Path) -> None:
    for number in range(1, 100):
        storage.append((put(1, str(number), value="v" * 200_000),))
        storage.sync()
    assert (place / ME / WAL).stat().st_size < 2 * CHECKPOINT_BYTES < WAL_BYTES_MAX
    assert storage.read(index(50), 1) == (put(1, "50", value="v" * 200_000),)


def test_deleting_snapshot_records_keeps_the_write_ahead_log_bounded(storage: SqliteStorage, place: Path) -> None:
    names = [str(number) for number in range(50_000)]
    Random(1).shuffle(names)
    storage.append(puts(1, 1))
    storage.save_snapshot(index(1), tuple((name, "value") for name in names), index(1))
    storage.sync()
    for number in range(2, 32):  # from all over the file, so that no page becomes free
        storage.append(puts(1, 1))
        storage.save_snapshot(index(number), tuple((name, None) for name in names[number::400]), index(number))
        storage.sync()
    assert bytes_in(place / ME / WAL) < 2 * CHECKPOINT_BYTES


def test_write_ahead_log_left_by_a_crash_is_reset_at_startup(place: Path) -> None:
    """Otherwise repeated crashes would let it grow."""
    wal = place / ME / WAL
    for number in range(1, 8):
        storage = opened(place)
        storage.append((put(1, str(number), value="v" * 1_000_000),))
        storage.sync()
        left = wal.read_bytes()
        storage.close()
        wal.write_bytes(left)
    assert wal.stat().st_size < 2_000_000


def test_writes_of_a_killed_process_are_synced_before_they_are_restored(
    place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The process may have been killed before its sync, and restored data must survive a power failure."""
    storage = opened(place / "first")
    storage.append(puts(1, 3))
    storage.sync()
    replica = copied(place / "first" / ME, place / "killed")
    storage.close()
    synced: set[int] = set()
    monkeypatch.setattr(os, "fsync", lambda descriptor: synced.add(os.fstat(descriptor).st_ino))
    with closing(opened(place / "killed")) as restarted:
        assert (replica / WAL).stat().st_ino in synced
        assert joined(restarted.restored()).entries == puts(1, 3)


# --- the disk is full --------------------------------------------------------------------------------------------


def test_writes_on_a_full_disk_are_committed_once_space_is_free(storage: SqliteStorage, connected: Connected) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    (pages,) = connected.last.execute("PRAGMA page_count").fetchone()
    connected.last.execute(f"PRAGMA max_page_count = {pages}")
    storage.truncate(index(2))
    storage.save_hard_state(Term(2), OTHER)
    entry = put(2, "large", value="v" * 100_000)
    storage.append((entry,))
    for _ in range(3):
        with pytest.raises(DiskFullError, match=r"no disk space for .* to grow: .*; writes wait until space is freed"):
            storage.sync()
        assert storage.needs_sync()
        assert joined(storage.restored()).entries == puts(1, 3)
        assert storage.read(index(1), 9) == (*puts(1, 2), entry)
    storage.append((put(2, "another"),))
    connected.last.execute("PRAGMA max_page_count = 1000000")
    storage.sync()
    assert joined(storage.restored()).entries == (*puts(1, 2), entry, put(2, "another"))
    assert (storage.commits, storage.entries_committed) == (2, 5)


def test_commit_that_fails_on_a_full_disk_is_retried_once_space_is_free(
    storage: SqliteStorage, connected: Connected
) -> None:
    storage.append(puts(1, 3))
    connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
    with pytest.raises(DiskFullError):
        storage.sync()
    storage.sync()
    assert joined(storage.restored()).entries == puts(1, 3)


def test_writes_waiting_for_disk_space_are_lost_in_a_crash(
    storage: SqliteStorage, connected: Connected, place: Path
) -> None:
    storage.append(puts(1, 3))
    connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
    with pytest.raises(DiskFullError):
        storage.sync()
    storage.close()
    with closing(opened(place)) as restarted:
        assert joined(restarted.restored()) == NOTHING


def test_full_disk_postpones_the_wal_checkpoint(storage: SqliteStorage, connected: Connected) -> None:
    connected.last.fail("PRAGMA wal_checkpoint", sqlite3.SQLITE_FULL)
    for number in range(1, 3):
        storage.append((put(1, str(number), value="v" * CHECKPOINT_BYTES),))
        storage.sync()
    assert connected.last.failures == 0
    assert storage.commits == 2


# --- the disk fails ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("statement", ["BEGIN", "DELETE", "UPDATE", "COMMIT"])
def test_sqlite_error_other_than_a_full_disk_is_fatal(
    storage: SqliteStorage, connected: Connected, statement: str
) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    storage.truncate(index(1))
    connected.last.fail(statement, sqlite3.SQLITE_IOERR | 4 << 8)
    for _ in range(3):
        with pytest.raises(StorageError, match=r"raft.sqlite failed permanently: .*; check the disk"):
            storage.sync()
    assert storage.needs_sync()
    storage.close()


def test_failed_sqlite_rollback_is_fatal(
    storage: SqliteStorage, connected: Connected, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fails(_: Faulty) -> None:
        raise sqlite3.OperationalError("disk I/O error")

    storage.append(puts(1, 3))
    connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
    monkeypatch.setattr(Faulty, "rollback", fails)
    for _ in range(2):
        with pytest.raises(StorageError, match="disk I/O error"):
            storage.sync()


def test_failed_wal_checkpoint_is_fatal(storage: SqliteStorage, connected: Connected) -> None:
    connected.last.fail("PRAGMA wal_checkpoint", sqlite3.SQLITE_IOERR)
    storage.append((put(1, "1", value="v" * CHECKPOINT_BYTES),))
    for _ in range(2):
        with pytest.raises(StorageError, match="failed permanently"):
            storage.sync()


def test_failed_read_raises_a_storage_error_that_names_the_file(storage: SqliteStorage, connected: Connected) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    connected.last.fail("SELECT", sqlite3.SQLITE_IOERR)
    with pytest.raises(StorageError, match=r"raft.sqlite cannot be read: a failure for the test\."):
        storage.read(index(1), 1)


# --- who may open ------------------------------------------------------------------------------------------------


def test_data_directory_in_use_is_refused_and_the_error_names_its_process(storage: SqliteStorage, place: Path) -> None:
    with pytest.raises(StorageError, match=rf"{ME} is in use by process \d+, replica {ME}; stop it first"):
        opened(place)
    storage.close()
    opened(place).close()


def test_two_replicas_keep_separate_storages_in_one_data_directory(storage: SqliteStorage, place: Path) -> None:
    with closing(SqliteStorage.open(place, me=PEER, cluster=[ME, *PEERS])) as other:
        other.append(puts(1, 1))
        other.sync()
    assert storage.last_index() == 0


def test_data_directory_of_another_replica_is_refused(place: Path) -> None:
    kept(place).rename(place / PEER)
    with pytest.raises(StorageError, match=rf"{PEER} is the directory of replica {ME}, not of {PEER}; "):
        SqliteStorage.open(place, me=PEER, cluster=[ME, *PEERS])


def test_data_directory_of_another_cluster_is_refused(place: Path) -> None:
    kept(place)
    with pytest.raises(StorageError, match="belongs to the cluster 0000, 0001, 0002, not to 0000, 0007; "):
        SqliteStorage.open(place, me=ME, cluster=[NodeId("0007")])


@pytest.mark.parametrize("version", [0, NEWEST + 1])
def test_data_directory_of_an_unknown_format_version_is_refused(place: Path, version: int) -> None:
    altered(kept(place), f"PRAGMA user_version = {version}")
    with pytest.raises(
        StorageError, match=rf"tables of version {version}, and .* knows only versions 1 to {NEWEST}: use "
    ):
        opened(place)


def test_storage_refuses_the_database_of_another_program(place: Path) -> None:
    altered(kept(place), "PRAGMA application_id = 7")
    with pytest.raises(StorageError, match=r"raft.sqlite is the database of another program; "):
        opened(place)


@pytest.mark.parametrize(("version", "is_refused"), [("3.25.3", True), ("3.26.0", False)])
def test_outdated_sqlite_library_is_refused_before_any_file_is_created(
    place: Path, version: str, *, is_refused: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sqlite3.sqlite_version", version)
    monkeypatch.setattr("sqlite3.sqlite_version_info", tuple(map(int, version.split("."))))
    if is_refused:
        with pytest.raises(
            StorageError, match=r"is version 3\.25\.3, but durable storage needs 3\.26\.0 or newer: use "
        ):
            opened(place)
        assert not (place / ME).exists()
    else:
        opened(place).close()


def test_data_path_that_is_not_a_directory_is_refused(place: Path) -> None:
    for path in (place / "file", place / ME):
        path.write_text("", "utf-8")
    for directory, file in ((place / "file", "file"), (place / "file" / "in it", "file"), (place, ME)):
        with pytest.raises(StorageError) as refused:
            opened(directory)
        assert str(refused.value) == (
            f"{place / file} is not a directory; use another directory, or move the file away."
        )


def test_sqlite_connection_that_cannot_be_set_up_is_closed(place: Path) -> None:
    closed = []

    class Refusing(Faulty):
        statement, error_code, failures = "PRAGMA synchronous", sqlite3.SQLITE_IOERR, 1

        def close(self) -> None:
            closed.append(self)
            super().close()

    with pytest.raises(sqlite3.OperationalError):
        connect_for_writing(kept(place) / DATABASE, Refusing)
    assert len(closed) == 1


def test_leftovers_of_an_interrupted_database_creation_are_removed(place: Path) -> None:
    (place / ME).mkdir()
    (place / ME / f"{DATABASE}.new").write_bytes(b"half a database")
    (place / ME / f"{DATABASE}.new-journal").write_bytes(b"and its journal")
    with closing(opened(place)) as storage:
        assert storage.last_index() == 0
    assert not list((place / ME).glob("*.new*"))


def test_refused_data_directory_is_left_unchanged(place: Path) -> None:
    replica = kept(place)
    altered(replica, "UPDATE entries SET term = 2 WHERE log_index = 3")
    before = {path.name: path.read_bytes() for path in replica.iterdir()}
    with pytest.raises(StorageError):
        opened(place)
    assert {path.name: path.read_bytes() for path in replica.iterdir()} == before
    altered(replica, "UPDATE entries SET term = 3 WHERE log_index = 3")
    opened(place).close()
