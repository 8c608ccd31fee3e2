"""Virtual storage reports its writes to the monitor; they are durable at once, or after a sync."""

import pytest

from actors.ports import DiskFullError
from actors.storage import MemoryStorage, SyncedMemoryStorage
from messages.consensus import Restored
from messages.entry import no_op
from messages.ids import LogIndex, Term
from simulator.virtual.world.disk import Disk, DiskError
from simulator.virtual.world.disk_storage import DiskStorage
from simulator.virtual.world.monitored_storage import MonitoredStorage
from tests.actors.probes import of_kind
from tests.actors.samples import puts
from tests.simulator.virtual.stage import FIRST
from tests.simulator.virtual.world.monitor_stage import MonitoredNodes


def test_simulated_storage_stores_every_write_and_reports_it_to_the_invariant_monitor() -> None:
    scene = MonitoredNodes()
    storage = MonitoredStorage(scene.nodes[FIRST], MemoryStorage())
    storage.save_hard_state(Term(1), FIRST)
    storage.append((no_op(Term(1)), no_op(Term(1))))
    storage.truncate(LogIndex(1))
    shown = scene.monitor.replicas[FIRST]
    assert shown.hard_state == (1, FIRST)
    assert shown.log.last_index == storage.last_index() == 1


@pytest.mark.parametrize(
    ("kind", "syncs"), [(MemoryStorage(), False), (SyncedMemoryStorage(), True), (DiskStorage(Disk()), True)]
)
def test_simulated_durable_storage_needs_one_sync_after_a_write(kind: MemoryStorage, *, syncs: bool) -> None:
    storage = MonitoredStorage(MonitoredNodes("synced").nodes[FIRST], kind)
    storage.append((no_op(Term(1)),))
    needed = [storage.needs_sync()]
    storage.sync()
    needed.append(storage.needs_sync())
    assert needed == [syncs, False]


def test_write_to_a_simulated_disk_becomes_durable_at_the_sync() -> None:
    scene = MonitoredNodes("synced")
    storage = MonitoredStorage(scene.nodes[FIRST], SyncedMemoryStorage())
    shown = scene.monitor.replicas[FIRST]
    storage.save_hard_state(Term(1), FIRST)
    storage.append((no_op(Term(1)),))
    assert (shown.durable_state, shown.durable_index) == ((0, None), 0)
    storage.sync()
    assert (shown.durable_state, shown.durable_index) == ((1, FIRST), 1)


def test_write_to_simulated_memory_storage_counts_as_durable_at_once() -> None:
    scene = MonitoredNodes()
    MonitoredStorage(scene.nodes[FIRST], MemoryStorage()).append((no_op(Term(1)),))
    assert scene.monitor.replicas[FIRST].durable_index == 1


# --- the disk ---


LOG = (*puts(1, 60), *puts(3, 60, first=61))


def written(disk: Disk) -> DiskStorage:
    """A storage on `disk` that has synced a vote and a log, and written more."""
    storage = DiskStorage(disk)
    storage.save_hard_state(Term(3), FIRST)
    storage.append(LOG)
    storage.sync()
    storage.truncate(LogIndex(100))
    storage.append(puts(4, 1, first=101))
    storage.save_hard_state(Term(4), None)
    return storage


def test_simulated_disk_restores_synced_entries_in_several_chunks() -> None:
    disk = Disk()
    written(disk)
    parts = of_kind(disk.restored(), Restored)
    assert [(part.term, part.voted_for, len(part.entries)) for part in parts] == [(3, FIRST, n) for n in (50, 50, 20)]
    again = DiskStorage(disk)
    assert again.read(LogIndex(1), 200) == LOG
    assert not again.needs_sync()


def test_empty_simulated_disk_restores_one_empty_chunk() -> None:
    (part,) = of_kind(Disk().restored(), Restored)
    assert (part.term, part.voted_for, part.entries) == (0, None, ())


def test_sync_of_a_simulated_disk_replaces_the_durable_state_with_the_written_one() -> None:
    disk = Disk()
    written(disk).sync()
    assert (disk.term, disk.voted_for, disk.entries) == (4, None, [*LOG[:100], *puts(4, 1, first=101)])


@pytest.mark.parametrize(("drawn", "is_there"), [(0.4, True), (0.6, False)])
def test_simulated_crash_keeps_all_of_a_pending_transaction_or_nothing(drawn: float, *, is_there: bool) -> None:
    disk = Disk()
    storage = written(disk)
    disk.crash(storage.unfinished(), lambda: drawn)
    assert (disk.term, len(disk.entries)) == ((4, 101) if is_there else (3, 120))


def test_simulated_crash_changes_nothing_on_a_disk_that_was_fully_synced() -> None:
    disk = Disk()
    storage = written(disk)
    storage.sync()
    disk.crash(storage.unfinished(), lambda: 0.0)
    assert disk.transactions == 2


def test_sync_to_a_full_simulated_disk_writes_nothing_and_can_be_retried() -> None:
    disk = Disk()
    storage = written(disk)
    disk.is_full = True
    with pytest.raises(DiskFullError):
        storage.sync()
    assert (disk.term, len(disk.entries), storage.needs_sync()) == (3, 120, True)
    disk.heal()
    storage.sync()
    assert (disk.term, len(disk.entries), storage.needs_sync()) == (4, 101, False)


def test_simulated_disk_syncs_staged_snapshot_records_without_free_space() -> None:
    disk = Disk(is_full=True)
    storage = DiskStorage(disk)
    storage.stage_records(0, (("v/k", "v"),))
    assert storage.needs_sync()
    storage.sync()
    assert (storage.needs_sync(), disk.full_count) == (False, 0)


def test_simulated_disk_error_is_permanent() -> None:
    disk = Disk(is_broken=True)
    storage = DiskStorage(disk)
    storage.append(LOG)
    disk.heal()
    for _ in range(2):
        with pytest.raises(DiskError):
            storage.sync()
    assert disk.has_failed
