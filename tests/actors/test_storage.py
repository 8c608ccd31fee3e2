"""The in-memory storage implements the storage port, and refuses operations that Raft never performs."""

from collections.abc import Callable

import pytest

from actors.storage import MemoryStorage, SyncedMemoryStorage
from messages.ids import NodeId, Term
from tests.actors.samples import OTHER, PEER, index, puts

LOG = (*puts(1, 2), *puts(3, 2, first=3))


@pytest.fixture
def storage() -> MemoryStorage:
    storage = MemoryStorage()
    storage.append(LOG)
    return storage


def test_an_empty_log_ends_at_index_0_in_term_0() -> None:
    storage = MemoryStorage()
    assert storage.last_index() == 0
    assert storage.term_at(index(0)) == 0
    assert storage.read(index(1), 10) == ()


def test_storage_keeps_entries_in_order_from_index_1(storage: MemoryStorage) -> None:
    assert storage.last_index() == 4
    assert [storage.term_at(index(number)) for number in range(5)] == [0, 1, 1, 3, 3]
    assert storage.read(index(1), 10) == LOG


@pytest.mark.parametrize(
    ("first", "count_max", "expected"), [(1, 1, LOG[:1]), (2, 2, LOG[1:3]), (4, 5, LOG[3:]), (5, 5, ()), (2, 0, ())]
)
def test_storage_read_returns_a_bounded_range_from_its_first_index(
    storage: MemoryStorage, first: int, count_max: int, expected: object
) -> None:
    assert storage.read(index(first), count_max) == expected


def test_truncation_drops_all_entries_after_an_index_and_new_ones_replace_them(storage: MemoryStorage) -> None:
    storage.truncate(index(1))
    storage.append(puts(5, 1, first=2))
    assert storage.read(index(1), 10) == (LOG[0], *puts(5, 1, first=2))
    storage.truncate(index(0))
    assert storage.last_index() == 0


def test_storage_accepts_a_first_vote_in_a_term_and_the_same_vote_again() -> None:
    storage = MemoryStorage()
    storage.save_hard_state(Term(1), None)
    storage.save_hard_state(Term(1), PEER)
    storage.save_hard_state(Term(1), PEER)
    storage.save_hard_state(Term(2), None)


@pytest.mark.parametrize(("term", "vote"), [(1, PEER), (2, OTHER), (2, None)])
def test_storage_refuses_a_lower_term_or_a_changed_vote(term: int, vote: NodeId | None) -> None:
    storage = MemoryStorage()
    storage.save_hard_state(Term(2), PEER)
    with pytest.raises(AssertionError, match="would decrease"):
        storage.save_hard_state(Term(term), vote)


def test_memory_storage_never_needs_a_sync(storage: MemoryStorage) -> None:
    storage.save_hard_state(Term(1), PEER)
    assert not storage.needs_sync()


# --- a storage that must be told to sync -------------------------------------------------------------------------


@pytest.fixture
def synced() -> SyncedMemoryStorage:
    storage = SyncedMemoryStorage()
    storage.append(LOG)
    storage.sync()
    return storage


def test_storage_without_writes_needs_no_sync() -> None:
    assert not SyncedMemoryStorage().needs_sync()


@pytest.mark.parametrize(
    "write",
    [
        lambda storage: storage.append(puts(3, 1, first=5)),
        lambda storage: storage.truncate(index(1)),
        lambda storage: storage.save_hard_state(Term(3), PEER),
    ],
    ids=["append", "truncate", "save_hard_state"],
)
def test_every_kind_of_write_needs_one_sync(
    synced: SyncedMemoryStorage, write: Callable[[SyncedMemoryStorage], None]
) -> None:
    assert not synced.needs_sync()
    write(synced)
    assert synced.needs_sync()
    synced.sync()
    assert not synced.needs_sync()


def test_reading_from_the_storage_needs_no_sync(synced: SyncedMemoryStorage) -> None:
    assert synced.read(index(1), 10) == LOG
    assert (synced.last_index(), synced.term_at(index(4))) == (4, 3)
    assert not synced.needs_sync()


def test_unsynced_writes_are_readable() -> None:
    storage = SyncedMemoryStorage()
    storage.append(LOG)
    storage.truncate(index(3))
    assert storage.read(index(1), 10) == LOG[:3]


def test_synced_storage_also_refuses_operations_that_raft_never_performs(synced: SyncedMemoryStorage) -> None:
    synced.save_hard_state(Term(2), PEER)
    with pytest.raises(AssertionError, match="would decrease"):
        synced.save_hard_state(Term(2), OTHER)
