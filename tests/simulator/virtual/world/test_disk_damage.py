"""Damaged disk content is never used, and rewriting it repairs it."""

import pytest

from messages.ids import LogIndex, Term
from simulator.virtual.world.disk import Disk
from simulator.virtual.world.disk_rows import STATE, Row
from simulator.virtual.world.disk_storage import DiskStorage
from storage.errors import DamageError
from tests.actors.samples import PEER, puts

RECORDS = (("v/a", "1"), ("v/b", "2"), ("v/c", ""))
ENTRY = Row("entry", 4)
RECORD = Row("record", "v/b")
NOTHING = Row("record", "v/c")
"""A record with an empty value, as those of set members have."""
ROWS = (STATE, ENTRY, RECORD, NOTHING)


def written() -> tuple[Disk, DiskStorage]:
    """A disk with a vote, a snapshot and a log after it, and the storage that wrote it."""
    disk = Disk()
    storage = DiskStorage(disk)
    storage.save_hard_state(Term(2), PEER)
    storage.append(puts(1, 6))
    storage.save_snapshot(LogIndex(3), RECORDS, LogIndex(3))
    storage.sync()
    return disk, storage


def is_refused(disk: Disk) -> bool:
    try:
        disk.verify_all()
    except DamageError:
        return True
    return False


def test_every_written_row_of_a_simulated_disk_can_be_damaged() -> None:
    disk, _ = written()
    entries = [Row("entry", index) for index in (3, 4, 5, 6)]
    assert disk.rows() == (STATE, *entries, *(Row("record", name) for name, _ in RECORDS))


@pytest.mark.parametrize("row", ROWS, ids=str)
@pytest.mark.parametrize("drawn", [0.0, 0.37, 0.999_999])
def test_flipped_bit_on_a_simulated_disk_is_detected_at_startup(row: Row, drawn: float) -> None:
    disk, _ = written()
    assert not is_refused(disk)
    disk.damage.flip(row, disk.content(row), drawn)
    assert is_refused(disk)
    assert disk.has_failed


@pytest.mark.parametrize("row", ROWS, ids=str)
def test_misdirected_write_on_a_simulated_disk_is_detected_at_startup(row: Row) -> None:
    disk, _ = written()
    other = next(each for each in disk.rows() if each != row)
    disk.damage.misdirect(row, other, disk.content(other))
    assert is_refused(disk)


def test_simulated_disk_damage_error_names_the_row() -> None:
    disk, _ = written()
    disk.damage.flip(ENTRY, disk.content(ENTRY), 0.5)
    with pytest.raises(DamageError, match="the disk disk is damaged: the entry at 4 is not as it was written; "):
        disk.verify_all()


def test_reading_a_damaged_entry_from_a_simulated_disk_raises() -> None:
    disk, storage = written()
    disk.damage.flip(ENTRY, disk.content(ENTRY), 0.5)
    assert storage.read(LogIndex(3), 1) == puts(1, 1, first=3)
    assert len(storage.read(LogIndex(5), 10)) == 2
    with pytest.raises(DamageError):
        storage.read(LogIndex(3), 2)


def test_reading_a_damaged_snapshot_record_from_a_simulated_disk_raises() -> None:
    disk, storage = written()
    disk.damage.flip(RECORD, disk.content(RECORD), 0.5)
    assert storage.read_snapshot(0, "", 1) == RECORDS[:1]
    with pytest.raises(DamageError):
        storage.read_snapshot(1, "v/a", 1)


def test_unsynced_writes_are_read_from_memory_not_from_the_damaged_simulated_disk() -> None:
    disk, storage = written()
    disk.damage.flip(ENTRY, disk.content(ENTRY), 0.5)
    disk.damage.flip(RECORD, disk.content(RECORD), 0.5)
    storage.truncate(LogIndex(3))
    storage.append(puts(2, 3, first=4))
    storage.save_snapshot(LogIndex(4), (("v/b", "new"),), LogIndex(3))
    assert len(storage.read(LogIndex(3), 10)) == 4
    assert storage.read_snapshot(0, "", 9)[1] == ("v/b", "new")


def test_rewriting_a_damaged_row_of_a_simulated_disk_repairs_it() -> None:
    disk, storage = written()
    for row in ROWS:
        disk.damage.flip(row, disk.content(row), 0.5)
    storage.truncate(LogIndex(3))
    storage.append(puts(2, 3, first=4))
    storage.save_snapshot(LogIndex(5), (("v/b", None), ("v/c", "3")), LogIndex(3))
    assert is_refused(disk)
    storage.sync()
    assert not disk.damage


def test_compaction_discards_damage_in_dropped_entries_of_a_simulated_disk() -> None:
    disk, storage = written()
    disk.damage.flip(ENTRY, disk.content(ENTRY), 0.5)
    storage.save_snapshot(LogIndex(5), (), LogIndex(5))
    storage.sync()
    assert not disk.damage


def test_installed_snapshot_discards_damage_in_replaced_rows_of_a_simulated_disk() -> None:
    disk, storage = written()
    for row in (ENTRY, RECORD, Row("record", "v/c")):
        disk.damage.flip(row, disk.content(row), 0.5)
    storage.install_snapshot(LogIndex(40), Term(2), (("v/a", "9"),))
    assert storage.read_snapshot(0, "", 9) == (("v/a", "9"),)
    storage.sync()
    assert not disk.damage


# --- torn transactions -------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("drawn", "torn"), [(0.51, 0), (0.75, 1), (0.99, 1)])
def test_torn_simulated_disk_transaction_is_lost_entirely(drawn: float, torn: int) -> None:
    disk, storage = written()
    storage.save_hard_state(Term(3), None)
    storage.append(puts(3, 5, first=7))
    storage.save_snapshot(LogIndex(5), (("v/b", None), ("v/d", "4")), LogIndex(5))
    disk.crash(storage.unfinished(), lambda: drawn)
    assert (disk.term, disk.first, len(disk.entries), disk.snapshot_index) == (2, 3, 4, 3)
    assert (tuple(disk.records.items()), disk.torn_count) == (RECORDS, torn)
    assert not is_refused(disk)


def test_complete_simulated_disk_transaction_survives_a_crash_with_its_snapshot() -> None:
    disk, storage = written()
    storage.append(puts(3, 5, first=7))
    storage.save_snapshot(LogIndex(5), (("v/b", None), ("v/d", "4")), LogIndex(5))
    disk.crash(storage.unfinished(), lambda: 0.49)
    assert (disk.first, len(disk.entries), disk.snapshot_index, disk.torn_count) == (5, 7, 5, 0)
    assert dict(disk.records) == {"v/a": "1", "v/c": "", "v/d": "4"}
