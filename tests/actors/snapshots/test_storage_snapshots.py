"""Snapshots in the in-memory storage: updates in place, compaction, installation, chunked reads and restoring."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from actors.storage import MemoryStorage, SyncedMemoryStorage
from messages.consensus import Restored, RestoredChunk
from messages.ids import LogIndex, Term
from messages.snapshot import Change, Chunk, Record
from tests.actors.samples import index, puts

LOG = (*puts(1, 3), *puts(2, 3, first=4))
RECORDS: tuple[Record, ...] = (("v/a", "1"), ("v/b", "2"), ("v/c", "3"))


def storage_of(kind: type[MemoryStorage] = MemoryStorage) -> MemoryStorage:
    storage = kind()
    storage.append(LOG)
    storage.sync()
    return storage


@pytest.fixture
def storage() -> MemoryStorage:
    return storage_of()


def ends(storage: MemoryStorage) -> tuple[LogIndex, LogIndex, LogIndex]:
    return storage.first_index(), storage.snapshot_index(), storage.last_index()


def test_new_storage_has_no_snapshot(storage: MemoryStorage) -> None:
    assert ends(storage) == (1, 0, 6)
    assert storage.read_snapshot(0, "", 10) == ()


def test_saving_a_snapshot_drops_the_entries_before_the_first_retained_one(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(4), RECORDS, index(3))
    assert ends(storage) == (3, 4, 6)
    assert storage.read(index(3), 10) == LOG[2:]
    assert [storage.term_at(index(number)) for number in range(3, 7)] == [1, 2, 2, 2]


def test_compacted_entries_cannot_be_read(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(4), RECORDS, index(3))
    with pytest.raises(AssertionError, match="compaction has discarded"):
        storage.read(index(2), 1)
    with pytest.raises(AssertionError, match="compacted entry"):
        storage.term_at(index(2))


def test_compaction_may_drop_all_entries_that_the_snapshot_covers(storage: MemoryStorage) -> None:
    """The term of the last of them stays known."""
    storage.save_snapshot(index(6), RECORDS, index(7))
    assert ends(storage) == (7, 6, 6)
    assert storage.term_at(index(6)) == 2
    assert storage.read(index(7), 10) == ()
    storage.append(puts(3, 1, first=7))
    assert (storage.last_index(), storage.term_at(index(7))) == (7, 3)


def test_a_later_snapshot_changes_records_by_their_names(storage: MemoryStorage) -> None:
    changes: tuple[Change, ...] = (("v/b", None), ("v/d", "4"), ("v/a", "new"), ("v/never", None))
    storage.save_snapshot(index(2), RECORDS, index(1))
    storage.save_snapshot(index(4), changes, index(1))
    assert dict(storage.read_snapshot(0, "", 10)) == {"v/a": "new", "v/c": "3", "v/d": "4"}


def test_later_of_two_changes_to_a_snapshot_record_wins(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(2), (("w/1", "x"), ("w/1", None), ("w/2", None), ("w/2", "y")), index(1))
    assert storage.read_snapshot(0, "", 10) == (("w/2", "y"),)


@pytest.mark.parametrize(
    ("last", "first", "why"), [(2, 1, "not newer"), (7, 1, "beyond"), (4, 1, "below"), (4, 6, "beyond")]
)
def test_storage_refuses_a_snapshot_that_goes_back_or_drops_uncovered_entries(
    storage: MemoryStorage, last: int, first: int, why: str
) -> None:
    storage.save_snapshot(index(2), RECORDS, index(2))
    with pytest.raises(AssertionError, match=why):
        storage.save_snapshot(index(last), (), index(first))


def test_storage_refuses_to_truncate_entries_covered_by_the_snapshot(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(4), RECORDS, index(2))
    with pytest.raises(AssertionError, match="snapshot includes"):
        storage.truncate(index(3))
    storage.truncate(index(4))
    assert ends(storage) == (2, 4, 4)


@pytest.mark.parametrize("last", [5, 6, 100])
def test_installed_snapshot_replaces_the_stored_snapshot_and_log(storage: MemoryStorage, last: int) -> None:
    storage.save_snapshot(index(4), (("v/mine", "x"),), index(2))
    storage.install_snapshot(index(last), Term(3), RECORDS)
    assert ends(storage) == (last + 1, last, last)
    assert storage.term_at(index(last)) == 3
    assert storage.read_snapshot(0, "", 10) == RECORDS
    storage.append(puts(3, 1, first=last + 1))
    assert storage.read(index(last + 1), 10) == puts(3, 1, first=last + 1)


def test_storage_refuses_to_install_a_snapshot_that_is_not_newer(storage: MemoryStorage) -> None:
    storage.save_snapshot(index(4), RECORDS, index(2))
    with pytest.raises(AssertionError, match="not newer"):
        storage.install_snapshot(index(4), Term(2), RECORDS)


@pytest.mark.parametrize(("offset", "after", "count", "expected"), [(0, "", 2, (0, 2)), (2, "v/b", 2, (2, 3))])
def test_stored_snapshot_is_read_in_chunks(
    storage: MemoryStorage, offset: int, after: str, count: int, expected: tuple[int, int]
) -> None:
    storage.save_snapshot(index(4), RECORDS, index(2))
    assert storage.read_snapshot(offset, after, count) == RECORDS[slice(*expected)]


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


@pytest.mark.parametrize(
    "write",
    [
        lambda storage: storage.save_snapshot(index(2), RECORDS, index(1)),
        lambda storage: storage.install_snapshot(index(9), Term(2), RECORDS),
    ],
    ids=["save_snapshot", "install_snapshot"],
)
def test_saving_a_snapshot_needs_one_sync(write: Callable[[MemoryStorage], None]) -> None:
    storage = storage_of(SyncedMemoryStorage)
    write(storage)
    assert storage.needs_sync()
    storage.sync()
    storage.read_snapshot(0, "", 10)
    assert not storage.needs_sync()
