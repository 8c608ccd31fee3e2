"""Snapshots in the in-memory storage, beyond the contract of all storages in `tests/storage/test_contract.py`."""

import pytest

from actors.storage import MemoryStorage
from messages.consensus import Restored, RestoredChunk
from messages.ids import LogIndex, Term
from messages.snapshot import Chunk, Record
from tests.actors.samples import index, puts

LOG = (*puts(1, 3), *puts(2, 3, first=4))
RECORDS: tuple[Record, ...] = (("v/a", "1"), ("v/b", "2"), ("v/c", "3"))


@pytest.fixture
def storage() -> MemoryStorage:
    storage = MemoryStorage()
    storage.append(LOG)
    return storage


def ends(storage: MemoryStorage) -> tuple[LogIndex, LogIndex, LogIndex]:
    return storage.first_index(), storage.snapshot_index(), storage.last_index()


def test_later_of_two_changes_to_a_snapshot_record_wins(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(2), (("w/1", "x"), ("w/1", None), ("w/2", None), ("w/2", "y")), index(1))
    assert storage.read_snapshot(0, "", 10) == (("w/2", "y"),)


def test_storage_refuses_to_truncate_entries_covered_by_the_snapshot(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(4), RECORDS, index(2))
    with pytest.raises(AssertionError, match="snapshot includes"):
        storage.truncate(index(3))
    storage.truncate(index(4))
    assert ends(storage) == (2, 4, 4)


def test_chunks_read_after_a_later_snapshot_have_its_records(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(2), RECORDS, index(1))
    storage.read_snapshot(0, "", 10)
    storage.save_snapshot(index(3), (("v/d", "4"),), index(1))
    assert dict(storage.read_snapshot(0, "", 10)) == dict((*RECORDS, ("v/d", "4")))
    storage.install_snapshot(index(9), Term(3), RECORDS[:1])
    assert storage.read_snapshot(0, "", 10) == RECORDS[:1]


def test_storage_restores_snapshot_records_and_then_entries() -> None:
    storage = MemoryStorage()
    for records, offset in ((RECORDS[:2], 0), (RECORDS[2:], 2)):
        chunk = Chunk(
            last_included_index=index(4), last_included_term=Term(2), offset=offset, records=records, done=offset > 0
        )
        storage.restore(RestoredChunk(chunk=chunk))
    for first in (3, 5):
        entries = LOG[first - 1 : first + 1]
        storage.restore(Restored(term=Term(7), voted_for=None, first=index(first), entries=entries))
    assert ends(storage) == (3, 4, 6)
    assert storage.read_snapshot(0, "", 10) == RECORDS
    assert storage.read(index(3), 10) == LOG[2:]


def test_storage_restores_a_snapshot_without_later_entries() -> None:
    storage = MemoryStorage()
    chunk = Chunk(last_included_index=index(4), last_included_term=Term(2), offset=0, records=RECORDS, done=True)
    storage.restore(RestoredChunk(chunk=chunk))
    storage.restore(Restored(term=Term(7), voted_for=None, first=index(5), entries=()))
    assert ends(storage) == (5, 4, 4)
    assert storage.term_at(index(4)) == 2
