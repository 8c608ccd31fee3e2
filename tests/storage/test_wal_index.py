"""Where a shared WAL index might not get disk space, a replica locks exclusively, and its data is still readable."""

import errno
import sqlite3
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from actors.ports import DiskFullError
from messages.ids import Term
from storage import SqliteStorage, StorageError
from storage.database import live_copy
from storage.database.connection import connect_read_only, entry_rows, state_of
from storage.database.wal import bytes_in
from storage.directory.integrity import faults
from storage.directory.transactions import CHECKPOINT_BYTES
from storage.files.disk_space import RESERVE_BYTES, is_out_of_space
from storage.schema import DATABASE, SHARED, WAL
from tests.actors.samples import ME, PEER, index, put, puts
from tests.storage.contract import joined
from tests.storage.faulty import Connected
from tests.storage.places import copied, opened


@pytest.fixture
def _alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """Force exclusive mode, as on btrfs."""
    for module in ("directory.opening", "database.connection"):
        monkeypatch.setattr(f"storage.{module}.can_share_index", lambda _: False)


@pytest.mark.usefixtures("_alone")
def test_sqlite_exclusive_mode_creates_no_shared_memory_file(storage: SqliteStorage, place: Path) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    assert (place / ME / WAL).exists()
    assert not (place / ME / SHARED).exists() or (place / ME / SHARED).stat().st_size == 0


@pytest.mark.usefixtures("_alone")
def test_writes_of_a_running_replica_in_exclusive_mode_are_readable_in_a_copy(
    storage: SqliteStorage, place: Path
) -> None:
    for number in range(1, 4):
        storage.append((put(1, str(number), value="v" * CHECKPOINT_BYTES),))
        storage.sync()
        with closing(connect_read_only(place / ME)) as connection:
            state = state_of(connection)
            assert state is not None
            assert state.last_index == number == len(list(entry_rows(connection)))
        assert not list(faults(place / ME))
    storage.append(puts(1, 1))
    storage.sync()
    assert storage.last_index() == 4


def write_during_each_copy(storage: SqliteStorage, monkeypatch: pytest.MonkeyPatch) -> None:
    """Make a checkpoint due after each file that a reader copies."""

    def copy_and_write(path: Path, to: Path, copy=live_copy.copy_file) -> None:
        copy(path, to)
        storage.append(puts(1, 1))
        storage.sync()

    monkeypatch.setattr("storage.directory.transactions.CHECKPOINT_BYTES", 1)
    monkeypatch.setattr(live_copy, "copy_file", copy_and_write)


@pytest.mark.usefixtures("_alone")
def test_busy_replica_in_exclusive_mode_is_read_from_deleted_files(storage: SqliteStorage, place, monkeypatch) -> None:
    write_during_each_copy(storage, monkeypatch)
    with closing(connect_read_only(place / ME)) as connection:
        path = Path(connection.execute("PRAGMA database_list").fetchone()[2].decode())
        assert (path.name, path.parent.exists()) == (DATABASE, False)
        copied_up_to, grown = storage.last_index() - 1, bytes_in(place / ME / WAL)
        for _ in range(2):
            storage.append(puts(1, 1))
            storage.sync()
        assert bytes_in(place / ME / WAL) < grown, "checkpoints resume while the copy is read"
        assert len(list(entry_rows(connection))) == copied_up_to
        assert connection.execute("PRAGMA integrity_check").fetchall() == [(b"ok",)]


@pytest.mark.usefixtures("_alone")
def test_copy_postpones_no_checkpoint_that_would_not_fit(storage: SqliteStorage, place, monkeypatch) -> None:
    write_during_each_copy(storage, monkeypatch)
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=RESERVE_BYTES + 1))
    with pytest.raises(sqlite3.OperationalError, match="changes faster than it can be copied"):
        connect_read_only(place / ME)


@pytest.mark.usefixtures("_alone")
def test_sqlite_exclusive_mode_keeps_all_synced_writes_after_a_crash(storage: SqliteStorage, place: Path) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    copied(place / ME, place / "killed")
    with closing(opened(place / "killed")) as restarted:
        assert joined(restarted.restored()).entries == puts(1, 3)
        restarted.truncate(index(1))
        restarted.sync()
    with closing(opened(place / "killed")) as again:
        assert again.last_index() == 1


@pytest.mark.usefixtures("_alone")
def test_long_running_reader_is_named_as_the_reason_that_a_replica_cannot_start(
    storage: SqliteStorage, place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    replica = copied(place / ME, place / "killed")
    monkeypatch.setattr("storage.database.connection.BUSY_S", 0.01)
    with closing(sqlite3.connect(replica / DATABASE)) as reader:
        reader.execute("BEGIN")
        reader.execute("SELECT * FROM state").fetchone()
        with pytest.raises(StorageError, match=r"raft.sqlite is in use by another program, such as "):
            opened(replica.parent)
    opened(replica.parent).close()


def test_shared_mode_reader_can_check_a_database_opened_in_exclusive_mode(
    place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The disk was full when the replica started, and has had free space since."""
    with monkeypatch.context() as patched:
        patched.setattr("storage.directory.opening.can_share_index", lambda _: False)
        storage = opened(place)
    with closing(storage):
        storage.append(puts(1, 3))
        storage.sync()
        assert not list(faults(place / ME))


# --- a quota -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("code", [sqlite3.SQLITE_IOERR_WRITE, sqlite3.SQLITE_IOERR_SHMSIZE])
def test_exhausted_quota_counts_as_a_full_disk(
    storage: SqliteStorage, connected: Connected, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    """In the last round, space is free again by the time it is checked."""
    looks = iter((True, True, False))
    monkeypatch.setattr("storage.files.disk_space.is_out_of_space", lambda _: next(looks))
    storage.save_hard_state(Term(1), PEER)
    connected.last.fail("COMMIT", code, failures=3)
    for _ in range(3):
        with pytest.raises(DiskFullError, match="writes wait until space is freed"):
            storage.sync()
    storage.sync()
    assert not storage.needs_sync()


def test_write_error_with_free_disk_space_is_fatal(storage: SqliteStorage, connected: Connected) -> None:
    storage.save_hard_state(Term(1), PEER)
    connected.last.fail("COMMIT", sqlite3.SQLITE_IOERR_WRITE)
    for _ in range(2):
        with pytest.raises(StorageError, match="failed permanently"):
            storage.sync()


def test_exhausted_quota_postpones_the_wal_checkpoint(
    storage: SqliteStorage, connected: Connected, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("storage.files.disk_space.is_out_of_space", lambda _: True)
    connected.last.fail("PRAGMA wal_checkpoint", sqlite3.SQLITE_IOERR_WRITE)
    for number in range(2):
        storage.append((put(1, str(number), value="v" * CHECKPOINT_BYTES),))
        storage.sync()
    assert (connected.last.failures, storage.commits) == (0, 2)


@pytest.mark.parametrize(("number", "expected"), [(errno.EDQUOT, True), (errno.ENOSPC, True), (errno.EIO, False)])
def test_only_enospc_and_edquot_count_as_out_of_space(
    number: int, *, expected: bool, place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuses(**_: object) -> None:
        raise OSError(number, "a failure for the test")

    assert not is_out_of_space(place)
    monkeypatch.setattr("tempfile.TemporaryFile", refuses)
    assert is_out_of_space(place) == expected
