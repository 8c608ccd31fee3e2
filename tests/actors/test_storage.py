"""What the in-memory storage does beyond the contract of all storages in `tests/storage/test_contract.py`."""

import pytest

from actors.storage import MemoryStorage, SyncedMemoryStorage
from messages.ids import Term
from tests.actors.samples import PEER, index, puts

LOG = (*puts(1, 2), *puts(3, 2, first=3))


@pytest.fixture
def storage() -> MemoryStorage:
    storage = MemoryStorage()
    storage.append(LOG)
    return storage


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


def test_reading_from_the_storage_needs_no_sync(synced: SyncedMemoryStorage) -> None:
    assert synced.read(index(1), 10) == LOG
    assert (synced.last_index(), synced.term_at(index(4))) == (4, 3)
    assert synced.read_snapshot(0, "", 10) == ()
    assert not synced.needs_sync()
