"""A directory of an earlier release opens whole, and its version rises only with its contents."""

from __future__ import annotations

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
from storage import SqliteStorage
from storage.directory.transactions import CHECKPOINT_BYTES
from storage.schema import DATABASE, RECORDS, VERSION_OF_CLUSTERS
from tests.actors.samples import ME, PEERS, index
from tests.storage.contract import joined, records_of
from tests.storage.places import altered, kept, opened

LARGE = (("v/a", "a" * CHECKPOINT_BYTES), ("v/b", "é\x00" * 700_000), ("v/c", ""), ("v/d", "d" * CHECKPOINT_BYTES))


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


def test_records_table_without_row_ids_is_read_and_written(place: Path) -> None:
    former(place)
    with closing(opened(place)) as storage:
        records = dict(records_of(storage))
        assert set(LARGE) < set(records.items())
        storage.append((Entry(term=Term(9)),) * 4)
        storage.save_snapshot(index(5), (("v/a", None), ("v/c", "new"), ("v/e", "é")), index(1))
        storage.sync()
    del records["v/a"]
    with closing(opened(place)) as storage:
        assert dict(records_of(storage)) == records | {"v/c": "new", "v/e": "é"}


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
