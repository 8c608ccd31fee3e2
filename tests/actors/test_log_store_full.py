"""With a full disk, nothing is acknowledged before it is durable, and everything once space is free (scenario 29)."""

import pytest

from actors.log_store import UNREPORTED_MAX
from actors.ports import DiskFullError
from messages.replicator import EntriesRead
from tests.actors.log_store_stage import Store, accepted, appended, saved
from tests.actors.samples import PEER, puts


@pytest.fixture
def full() -> Store:
    """A store that has just found its disk to be full."""
    store = Store()
    store.disk.error = DiskFullError("the disk is full")
    store.append(0, puts(1, 2))
    assert store.flush() == []
    return store


def test_nothing_is_reported_or_acknowledged_while_the_disk_is_full(full: Store) -> None:
    full.save(2, PEER)
    full.acknowledge(accepted(1, 2))
    assert full.flush() == []


def test_pending_writes_are_reported_in_order_once_disk_space_is_free(full: Store) -> None:
    full.acknowledge(accepted(1, 2))
    full.save(2, PEER)
    full.flush()
    full.disk.error = None
    full.append(2, puts(2, 1, first=3))
    assert full.flush() == [appended(1, 3, 2), accepted(1, 2), saved(2, PEER, 3, 2), appended(2, 3, 2)]


def test_full_disk_and_its_recovery_are_each_audited_once(full: Store) -> None:
    full.save(2, PEER)
    full.flush()
    full.disk.error = None
    full.save(3, PEER)
    full.flush()
    assert len(full.audit.events("storage.full")) == len(full.audit.events("storage.has_room")) == 1


def test_any_message_makes_the_log_store_retry_a_full_disk(full: Store) -> None:
    full.acknowledge(accepted(1, 2))
    assert len(full.notes.told) == 1
    full.disk.error = None
    assert full.flush() == [appended(1, 2, 1), accepted(1, 2)]


def test_acknowledgements_waiting_for_a_full_disk_are_bounded_and_the_rest_dropped(full: Store) -> None:
    for _ in range(UNREPORTED_MAX + 10):
        full.acknowledge(accepted(1, 2))
    full.disk.error = None
    assert len(full.flush()) == UNREPORTED_MAX


def test_unsynced_entries_are_readable_while_the_disk_is_full(full: Store) -> None:
    full.read(1)
    (read,) = full.replicators[PEER].only(EntriesRead)
    assert read.entries == puts(1, 2)


def test_disk_error_other_than_a_full_disk_is_not_retried() -> None:
    """Scenario 27: an fsync that failed once is never tried again; the node stops."""
    store = Store()
    store.disk.error = OSError(5, "Input/output error")
    store.append(0, puts(1, 1))
    with pytest.raises(OSError, match="Input/output"):
        store.flush()
