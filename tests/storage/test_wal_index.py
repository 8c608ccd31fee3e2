"""Where a shared file may find no room, a replica keeps the others out; what it wrote is read all the same."""

from __future__ import annotations

import errno
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from actors.ports import DiskFullError
from messages.ids import Term
from storage import SqliteStorage, StorageError
from storage.connection import connect_read_only, entry_rows, state_of
from storage.disk_space import is_out_of_space
from storage.integrity import faults
from storage.schema import DATABASE, SHARED, WAL
from storage.transactions import CHECKPOINT_BYTES
from tests.actors.samples import ME, PEER, index, put, puts
from tests.storage.contract import joined
from tests.storage.faulty import Connected
from tests.storage.places import copied, opened


@pytest.fixture
def _alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """As on btrfs."""
    for module in ("opening", "connection"):
        monkeypatch.setattr(f"storage.{module}.can_share_index", lambda _: False)


@pytest.mark.usefixtures("_alone")
def test_there_is_no_shared_file(storage: SqliteStorage, place: Path) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    assert (place / ME / WAL).exists()
    assert not (place / ME / SHARED).exists() or (place / ME / SHARED).stat().st_size == 0


@pytest.mark.usefixtures("_alone")
def test_what_a_running_replica_wrote_is_read_in_a_copy(storage: SqliteStorage, place: Path) -> None:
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


@pytest.mark.usefixtures("_alone")
def test_after_a_crash_all_is_there(storage: SqliteStorage, place: Path) -> None:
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
def test_who_reads_for_long_is_named_as_what_keeps_a_replica_out(
    storage: SqliteStorage, place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    storage.append(puts(1, 3))
    storage.sync()
    replica = copied(place / ME, place / "killed")
    monkeypatch.setattr("storage.connection.BUSY_S", 0.01)
    with closing(sqlite3.connect(replica / DATABASE)) as reader:
        reader.execute("BEGIN")
        reader.execute("SELECT * FROM state").fetchone()
        with pytest.raises(StorageError, match=r"raft.sqlite is in use by another program, such as "):
            opened(replica.parent)
    opened(replica.parent).close()


def test_who_shares_reads_what_one_that_did_not_has_written(place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The disk was full when the replica started, and there has been room since."""
    with monkeypatch.context() as patched:
        patched.setattr("storage.opening.can_share_index", lambda _: False)
        storage = opened(place)
    with closing(storage):
        storage.append(puts(1, 3))
        storage.sync()
        assert not list(faults(place / ME))


# --- a quota -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("code", [sqlite3.SQLITE_IOERR_WRITE, sqlite3.SQLITE_IOERR_SHMSIZE])
def test_a_quota_that_is_used_up_is_a_full_disk(
    storage: SqliteStorage, connected: Connected, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    """The last time, there is room again by when it is looked."""
    looks = iter((True, True, False))
    monkeypatch.setattr("storage.disk_space.is_out_of_space", lambda _: next(looks))
    storage.save_hard_state(Term(1), PEER)
    connected.last.fail("COMMIT", code, failures=3)
    for _ in range(3):
        with pytest.raises(DiskFullError, match="what was written waits"):
            storage.sync()
    storage.sync()
    assert not storage.needs_sync()


def test_a_write_that_fails_where_there_is_room_is_final(storage: SqliteStorage, connected: Connected) -> None:
    storage.save_hard_state(Term(1), PEER)
    connected.last.fail("COMMIT", sqlite3.SQLITE_IOERR_WRITE)
    for _ in range(2):
        with pytest.raises(StorageError, match="failed permanently"):
            storage.sync()


def test_a_quota_that_is_used_up_puts_off_the_copying_of_pages(
    storage: SqliteStorage, connected: Connected, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("storage.disk_space.is_out_of_space", lambda _: True)
    connected.last.fail("PRAGMA wal_checkpoint", sqlite3.SQLITE_IOERR_WRITE)
    for number in range(2):
        storage.append((put(1, str(number), value="v" * CHECKPOINT_BYTES),))
        storage.sync()
    assert (connected.last.failures, storage.commits) == (0, 2)


@pytest.mark.parametrize(("number", "expected"), [(errno.EDQUOT, True), (errno.ENOSPC, True), (errno.EIO, False)])
def test_only_want_of_room_is_want_of_room(
    number: int, *, expected: bool, place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuses(**_: object) -> None:
        raise OSError(number, "a failure for the test")

    assert not is_out_of_space(place)
    monkeypatch.setattr("tempfile.TemporaryFile", refuses)
    assert is_out_of_space(place) == expected
