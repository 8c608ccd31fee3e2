"""The records of an incoming snapshot are staged as they arrive, so that installing it takes little work."""

import sqlite3
import sys
import tracemalloc
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Final

import pytest

from actors.ports import DiskFullError
from actors.settings import Settings
from actors.snapshots.store import Snapshots
from messages.ids import Term
from messages.snapshot import Chunk, Record
from storage import SqliteStorage
from storage.files.disk_space import RESERVE_BYTES, has_free_space
from storage.schema import DATABASE, WAL
from tests.actors.probes import AuditProbe
from tests.actors.samples import ME, PEER, index
from tests.storage.contract import joined
from tests.storage.faulty import Connected
from tests.storage.places import COMPACTED, compacted, found_in, opened

STEP: Final = 100
RECORDS: Final[tuple[Record, ...]] = tuple((f"v/{number:04}", f"{number:0500}") for number in range(10 * STEP))
OLD: Final[tuple[Record, ...]] = tuple((f"v/{number:04}", "an old one") for number in range(10 * STEP))


def stage(storage: SqliteStorage, records: tuple[Record, ...] = RECORDS) -> None:
    """Stage the records in steps, and sync each."""
    for start in range(0, len(records), STEP):
        storage.stage_records(start, records[start : start + STEP])
        storage.sync()


def written_by_install(place: Path, aside: tuple[Record, ...]) -> int:
    """Return the growth of the write-ahead log when RECORDS are installed after that many were staged."""
    compacted(place)
    with closing(opened(place)) as storage:
        stage(storage, aside)
        before = (place / ME / WAL).stat().st_size
        storage.install_snapshot(index(9), Term(4), RECORDS)
        storage.sync()
        return (place / ME / WAL).stat().st_size - before


def records_in(place: Path) -> tuple[Record, ...]:
    """Return the records that the next process restores."""
    found = found_in(place)
    assert found is not None
    return found.records


def tables(replica: Path) -> set[str]:
    """Return the tables of the database."""
    with closing(sqlite3.connect(replica / DATABASE)) as connection:
        return {name for (name,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'table'")}


def test_staged_snapshot_records_are_not_written_again_on_install(place: Path) -> None:
    at_once = written_by_install(place / "at once", ())
    at_last = written_by_install(place / "aside", RECORDS)
    assert at_once > 500_000
    assert at_last < at_once // 10
    for each in ("at once", "aside"):
        found = found_in(place / each)
        assert found is not None
        assert (found.records, found.snapshot) == (RECORDS, (9, 4))


def test_install_takes_no_more_memory_than_the_tuple_of_its_records(storage: SqliteStorage) -> None:
    """The node holds all data twice then, and small keys leave little of what the sizing rule allows."""
    snapshots = Snapshots(audit=AuditProbe().log, storage=storage, settings=Settings())
    records = tuple((f"v/{number:05}", "1") for number in range(22_000))
    last = {"last_included_index": index(9), "last_included_term": Term(4)}
    tracemalloc.start()
    try:
        snapshots.store(Chunk(**last, offset=0, records=records, done=False))
        storage.sync()
        tracemalloc.reset_peak()
        before = tracemalloc.get_traced_memory()[0]
        snapshots.store(Chunk(**last, offset=len(records), records=(), done=True))
        taken = tracemalloc.get_traced_memory()[1] - before
    finally:
        tracemalloc.stop()
    assert storage.snapshot_index() == 9
    listed = sys.getsizeof(records)  # Python collects a tuple's items in a list first
    assert taken - listed < 1.1 * sum(map(sys.getsizeof, (records, *records)))


def test_install_of_a_partly_staged_snapshot_writes_the_remaining_records(place: Path) -> None:
    assert written_by_install(place, RECORDS[: 9 * STEP]) in range(50_000, 150_000)
    assert records_in(place) == RECORDS


def test_staged_records_of_an_abandoned_snapshot_are_not_installed(place: Path) -> None:
    compacted(place)
    with closing(opened(place)) as storage:
        stage(storage, (*OLD, ("v/old", "1")))
        storage.install_snapshot(index(9), Term(4), RECORDS)
        storage.sync()
    assert records_in(place) == RECORDS


def test_records_staged_by_an_earlier_process_are_dropped(place: Path) -> None:
    replica = compacted(place)
    before = tables(replica)
    with closing(opened(place)) as storage:
        stage(storage)
    assert tables(replica) == before | {"staged"}
    with closing(opened(place)) as storage:
        assert joined(storage.restored()) == COMPACTED
        storage.save_hard_state(Term(9), None)
        storage.sync()
        assert tables(replica) == before
        storage.install_snapshot(index(9), Term(9), OLD[:3])
        storage.sync()
    assert records_in(place) == OLD[:3]


def test_installing_a_staged_snapshot_leaves_the_same_set_of_tables(place: Path) -> None:
    replica = compacted(place)
    before = tables(replica)
    for term in (4, 5):
        with closing(opened(place)) as storage:
            stage(storage, RECORDS if term == 4 else OLD)
            storage.install_snapshot(index(10 * term), Term(term), RECORDS if term == 4 else OLD)
            storage.sync()
        assert tables(replica) == before
    assert records_in(place) == OLD


def test_staged_record_damaged_before_the_install_is_detected(place: Path) -> None:
    """The record arrived intact, and the disk changed it before the rest of the snapshot came."""
    compacted(place)
    with closing(opened(place)) as storage:
        stage(storage)
        with closing(sqlite3.connect(place / ME / DATABASE)) as connection:
            connection.execute("UPDATE staged SET content = 'x' WHERE name = 'v/0007'")
            connection.commit()
        storage.install_snapshot(index(9), Term(4), RECORDS)
        storage.sync()
    assert found_in(place) is None


def test_full_disk_during_snapshot_staging_loses_nothing(place: Path, connected: Connected) -> None:
    compacted(place)
    with closing(opened(place, connected)) as storage:
        storage.stage_records(0, RECORDS[:STEP])
        connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
        storage.sync()
        storage.stage_records(STEP, RECORDS[STEP:])
        storage.sync()
        storage.install_snapshot(index(9), Term(4), RECORDS)
        connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
        with pytest.raises(DiskFullError):
            storage.sync()
        assert joined(storage.restored()) == COMPACTED
        storage.stage_records(0, OLD[:STEP])
        storage.sync()
    assert records_in(place) == RECORDS


# --- room ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("aside", [0, 10])
def test_vote_is_saved_although_staged_records_fill_the_disk(aside: int, place: Path, connected: Connected) -> None:
    """Nothing depends on staged records, and if they took the last free space, the replica could store nothing."""
    compacted(place)
    with closing(opened(place, connected)) as storage:
        (pages,) = connected.last.execute("PRAGMA page_count").fetchone()
        connected.last.execute(f"PRAGMA max_page_count = {pages + 20}")
        storage.stage_records(0, RECORDS[: aside * STEP])
        storage.save_hard_state(Term(9), PEER)
        storage.sync()
        assert not storage.needs_sync()
    found = found_in(place)
    assert found is not None
    assert (found.term, found.voted_for) == (9, PEER)


def test_no_snapshot_records_are_staged_when_disk_space_is_low(place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    replica = compacted(place)
    before = tables(replica)
    with closing(opened(place)) as storage:
        stage(storage, RECORDS[:STEP])
        assert tables(replica) == before | {"staged"}
        monkeypatch.setattr("storage.sqlite.has_free_space", lambda _: False)
        storage.stage_records(STEP, RECORDS[STEP : 2 * STEP])
        storage.sync()
        assert tables(replica) == before, "the staged records should have been dropped"
        commits = storage.commits
        storage.stage_records(2 * STEP, RECORDS[2 * STEP : 3 * STEP])
        storage.sync()
        assert storage.commits == commits
        storage.install_snapshot(index(9), Term(4), RECORDS)
        storage.sync()
    assert records_in(place) == RECORDS


def test_snapshot_staging_resumes_once_disk_space_is_free(place: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    replica = compacted(place)
    with closing(opened(place)) as storage:
        with monkeypatch.context() as patched:
            patched.setattr("storage.sqlite.has_free_space", lambda _: False)
            stage(storage, RECORDS[:STEP])
        storage.stage_records(STEP, RECORDS[STEP : 2 * STEP])
        storage.sync()
        assert "staged" not in tables(replica), "a snapshot whose first records were not staged must not be staged"
        stage(storage, OLD)
        assert "staged" in tables(replica)
        storage.install_snapshot(index(9), Term(4), RECORDS)
        storage.sync()
    assert records_in(place) == RECORDS


def test_failed_drop_of_staged_records_is_retried_only_when_the_next_snapshot_is_staged(
    place: Path, connected: Connected
) -> None:
    """Each attempt would leave the start of a transaction in the write-ahead log."""
    replica = compacted(place)
    with closing(opened(place, connected)) as storage:
        stage(storage, RECORDS[:STEP])
        connected.last.fail("DROP TABLE", sqlite3.SQLITE_FULL, failures=9)
        storage.stage_records(0, ())
        for term in (7, 8, 9):
            storage.save_hard_state(Term(term), None)
            storage.sync()
        assert (connected.last.failures, "staged" in tables(replica)) == (8, True)
        connected.last.failures = 0
        stage(storage, OLD)
        storage.install_snapshot(index(9), Term(9), OLD)
        storage.sync()
    assert records_in(place) == OLD


def test_pages_of_dropped_staged_records_are_reused(place: Path) -> None:
    replica = compacted(place)
    with closing(opened(place)) as storage:
        stage(storage)
        storage.stage_records(0, ())
        storage.sync()
        assert "staged" not in tables(replica)
        assert not storage.needs_sync()
    assert found_in(place) == COMPACTED


@pytest.mark.parametrize(("free", "expected"), [(RESERVE_BYTES, True), (RESERVE_BYTES - 1, False)])
def test_free_space_reported_by_the_storage_is_that_of_the_file_system(
    free: int, *, expected: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("shutil.disk_usage", {tmp_path: SimpleNamespace(free=free)}.__getitem__)
    assert has_free_space(tmp_path) == expected
