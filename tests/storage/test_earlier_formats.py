"""A directory of an earlier release is migrated to the current tables, wherever the migration is interrupted."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec import UNSET

from actors.snapshots.records import configuration_record
from messages.entry import Entry
from messages.ids import Term
from messages.kvstore.batch import Batch, StoredReply
from messages.members import Configuration, Member
from messages.versions import NEWEST
from server.monitoring.monitored_storage import TimedStorage
from storage import SqliteStorage, StorageError
from storage.directory.transactions import CHECKPOINT_BYTES
from storage.schema import DATABASE, RECORDS, VERSION_OF_CLUSTERS
from tests.actors.samples import ME, PEERS, index
from tests.storage.contract import joined, records_of
from tests.storage.faulty import Connected
from tests.storage.places import altered, copied, kept, opened

LARGE = (("v/a", "a" * CHECKPOINT_BYTES), ("v/b", "é\x00" * 700_000), ("v/c", ""), ("v/d", "d" * CHECKPOINT_BYTES))
"""Records that take more than one step to copy."""


def former(place: Path) -> Path:
    """A directory whose records have names and contents in one tree."""
    kept(place)
    with closing(opened(place)) as storage:
        storage.save_snapshot(index(3), LARGE, index(1))
        storage.sync()
    altered(
        place / ME,
        RECORDS.replace("records", "former") + " WITHOUT ROWID",
        "INSERT INTO former SELECT * FROM records",
        "DROP TABLE records",
        "ALTER TABLE former RENAME TO records",
    )
    return place / ME


def tables(replica: Path) -> dict[str, str]:
    with closing(sqlite3.connect(replica / DATABASE)) as connection:
        return dict(connection.execute("SELECT name, sql FROM sqlite_master WHERE type = 'table'"))


def test_migration_of_the_snapshot_records_table_adds_row_ids_and_keeps_all_records(place: Path) -> None:
    replica = former(place)
    assert "WITHOUT ROWID" in tables(replica)["records"]
    with closing(opened(place)) as storage:
        records = records_of(storage)
        assert set(LARGE) < set(records)
    assert "WITHOUT ROWID" not in tables(replica)["records"]
    assert "staged" not in tables(replica)
    with closing(opened(place)) as storage:
        assert records_of(storage) == records


def test_scrub_finds_no_damage_in_a_directory_that_had_no_row_ids(place: Path) -> None:
    former(place)
    with closing(TimedStorage.open(place, me=ME, cluster=PEERS)) as storage:
        assert list(storage.scrub())
        assert not storage.damage


@pytest.mark.parametrize("error_code", [sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR])
@pytest.mark.parametrize("statement", ["BEGIN", "DROP TABLE records", "ALTER", "UPDATE state", "COMMIT"])
@pytest.mark.sweep
def test_failed_migration_of_snapshot_records_changes_nothing(place: Path, statement: str, error_code: int) -> None:
    """A full disk does not keep a replica from starting, but a failing disk does."""
    former(place)
    if error_code == sqlite3.SQLITE_FULL:
        with closing(opened(place, Connected(statement, error_code))) as storage:
            assert set(LARGE) < set(records_of(storage))
    else:
        with pytest.raises(StorageError, match="failed permanently: a failure for the test"):
            opened(place, Connected(statement, error_code))
    with closing(opened(place)) as storage:
        assert set(LARGE) < set(records_of(storage))
    assert "WITHOUT ROWID" not in tables(place / ME)["records"]


@pytest.mark.sweep
def test_crash_during_the_migration_of_snapshot_records_loses_nothing(place: Path) -> None:
    replica = former(place)
    crashes = []

    def crash() -> None:
        crashes.append(copied(replica, place / f"crash{len(crashes)}"))

    class Crashing(Connected):
        def __call__(self, path: Path) -> sqlite3.Connection:
            connection = super().__call__(path)
            self.last.before_commit = crash
            return connection

    opened(place, Crashing()).close()
    assert len(crashes) > 4
    for crashed in crashes:
        with closing(opened(crashed.parent)) as storage:
            assert set(LARGE) < set(records_of(storage))
        assert "staged" not in tables(crashed)


# --- entries of clusters -------------------------------------------------------------------------------------------

BYTES = "".join(map(chr, range(256))) * 100
ENTRIES = (
    Entry(term=Term(1), batch=Batch(changes=(("k/a", BYTES), ("k/b", None), ("k/c", "short")), answers=())),
    Entry(
        term=Term(1),
        batch=Batch(changes=(("k/d", "short"),), answers=(StoredReply(asker="a", number=1, answer="+OK\r\n"),)),
    ),
    Entry(term=Term(1)),
)


def of_a_cluster(place: Path, version: int = VERSION_OF_CLUSTERS) -> SqliteStorage:
    return SqliteStorage.open(place, me=ME, cluster=PEERS, version=version)


def version_in(replica: Path) -> int:
    with closing(sqlite3.connect(replica / DATABASE)) as connection:
        return int(connection.execute("PRAGMA user_version").fetchone()[0])


def test_binary_entries_are_read_back_unchanged_and_take_no_extra_space(place: Path) -> None:
    with closing(of_a_cluster(place)) as storage:
        storage.append(ENTRIES)
        storage.sync()
        assert storage.read(index(1), 9) == ENTRIES
    with closing(of_a_cluster(place)) as storage:
        assert joined(storage.restored()).entries == ENTRIES
    with closing(sqlite3.connect(place / ME / DATABASE)) as connection:
        ((size,),) = connection.execute("SELECT length(write) FROM entries WHERE log_index = 1")
    assert size < len(BYTES) + 200


@pytest.mark.parametrize("version", [3, 4])
def test_first_write_upgrades_a_directory_of_an_older_format_version(place: Path, version: int) -> None:
    """From then on, it may hold entries that an older release would misread or drop."""
    of_a_cluster(place, version=version).close()
    assert version_in(place / ME) == version
    with closing(of_a_cluster(place)) as storage:
        storage.append(ENTRIES)
        storage.sync()
    assert version_in(place / ME) == VERSION_OF_CLUSTERS
    with closing(of_a_cluster(place)) as storage:
        assert joined(storage.restored()).entries == ENTRIES


@pytest.mark.parametrize("how", ["entry", "snapshot"])
def test_directory_format_version_is_raised_only_with_the_data_version_of_its_cluster(place: Path, how: str) -> None:
    """Until then, the previous release can still open it."""
    raised = Configuration(members=(Member(node=ME),), next=2, version=NEWEST)
    with closing(of_a_cluster(place)) as storage:
        storage.append((*ENTRIES, Entry(term=Term(1), configuration=replace(raised, version=UNSET))))
        storage.sync()
        assert version_in(place / ME) == VERSION_OF_CLUSTERS < NEWEST
        if how == "entry":
            storage.append((Entry(term=Term(1), configuration=raised),))
        else:
            storage.install_snapshot(index(9), Term(1), (configuration_record(raised),))
        storage.sync()
        assert version_in(place / ME) == NEWEST
    with closing(of_a_cluster(place)) as storage:
        storage.append(ENTRIES)
        storage.sync()
    assert version_in(place / ME) == NEWEST, "the format version must never be lowered"
