"""The journal: which writes it takes, what its readers see, and which damage to it is found."""

import errno
import os
import shutil
import sqlite3
import sys
from contextlib import closing
from pathlib import Path

import pytest

from actors.ports import DiskFullError
from messages.entry import Entry
from messages.ids import Term
from messages.kvstore.batch import Batch
from messages.members import Configuration, Member
from messages.versions import JOURNALS
from server.backup.format import BackupError
from server.backup.image import LogPosition, open_image
from server.backup.salvage import open_newest_image
from server.monitoring import monitored_storage
from server.monitoring.monitored_storage import TimedStorage
from storage import SqliteStorage, StorageError
from storage.directory import view
from storage.directory.integrity import faults
from storage.directory.journal import BLOCK_BYTES, ENTRIES_MAX, JOURNAL_BYTES, RECORD_BYTES_MAX
from storage.directory.view import open_view
from storage.schema import ACKNOWLEDGED, DATABASE, JOURNAL, WAL
from tests.actors.samples import ME, PEER, index
from tests.storage.faulty import Connected
from tests.storage.places import blanked, copied, flipped, found_in
from typed_raft.command import main

RAISE = Entry(term=Term(1), configuration=Configuration(members=(Member(node=ME),), next=2, version=JOURNALS))


def entry(number: int, size: int = 1) -> Entry:
    return Entry(term=Term(1), batch=Batch(changes=((f"k/0.0/{number}", "é" * size),), answers=()))


def add(storage: SqliteStorage, count: int = 1, size: int = 1) -> None:
    for _ in range(count):
        storage.append((entry(storage.last_index() + 1, size),))
        storage.sync()


def journaled(replica: Path) -> int:
    with open_view(replica) as found:
        assert not found.losses
        return len(found.journaled)


def crashed(place: Path) -> Path:
    return copied(place / ME, place / "crashed")


def restarted(replica: Path) -> int | None:
    """Return the last index after a start, or None if that refuses the directory."""
    found = found_in(replica.parent, JOURNALS)
    return None if found is None else found.last


@pytest.fixture
def storage(place, connected, monkeypatch):
    """A storage with entry 1 in its database, and entries 2 to 4 in its journal."""
    monkeypatch.setattr(monitored_storage, "FILES_CHECKED_S", 0.0)
    with closing(TimedStorage.open(place, me=ME, cluster=(), version=JOURNALS, connect=connected)) as opened:
        opened.watch_files([], lambda _: None)
        add(opened, 4)
        assert journaled(place / ME) == 3
        yield opened


def fail_next_record(monkeypatch, code: int) -> None:
    def failing(*_):
        monkeypatch.setattr(os, "pwrite", pwrite)
        raise OSError(code, os.strerror(code))

    pwrite = os.pwrite
    monkeypatch.setattr(os, "pwrite", failing)


# --- writing -----------------------------------------------------------------------------------------------------

OTHER_WRITES = {
    "vote": lambda storage: storage.save_hard_state(Term(2), PEER),
    "disk": lambda storage: storage.save_disk(PEER, "a disk"),
    "members": lambda storage: storage.save_members((ME, PEER)),
    "truncation": lambda storage: storage.truncate(index(3)),
    "snapshot": lambda storage: storage.save_snapshot(index(3), (), index(2)),
    "large entry": lambda storage: storage.append((entry(0, RECORD_BYTES_MAX),)),
    "many entries": lambda storage: storage.append((Entry(term=Term(1)),) * ENTRIES_MAX),
}


@pytest.mark.parametrize("write", OTHER_WRITES)
@pytest.mark.parametrize("is_first", [False, True])
def test_any_write_but_a_small_append_moves_the_journal_into_the_database(storage, place, write, is_first) -> None:
    if not is_first:
        storage.append((entry(5),))
    OTHER_WRITES[write](storage)
    add(storage)
    assert journaled(place / ME) == 0
    assert restarted(crashed(place)) == storage.last_index()


def test_full_journal_is_reused_and_its_stale_records_are_not_replayed(storage, place) -> None:
    add(storage, 255)
    assert journaled(place / ME) == 2
    assert (place / ME / JOURNAL).stat().st_size == JOURNAL_BYTES
    assert found_in(crashed(place).parent, JOURNALS).entries == tuple(map(entry, range(1, 260)))


def test_clean_stop_leaves_the_journal_empty(storage, place) -> None:
    replica = crashed(place)
    assert (journaled(replica), restarted(replica), journaled(replica)) == (3, 4, 0)


def test_first_write_after_a_restart_is_a_transaction(storage, place) -> None:
    replica = crashed(place)
    restarted(replica)
    with closing(SqliteStorage.open(replica.parent, me=ME, cluster=(), version=JOURNALS)) as again:
        add(again)
        assert journaled(replica) == 0


def test_no_record_follows_a_failed_transaction_which_may_be_durable(storage, place, connected) -> None:
    connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
    storage.empty_journal()
    assert journaled(place / ME) == 3
    add(storage)
    assert (journaled(place / ME), restarted(crashed(place))) == (0, 5)


def test_no_record_follows_a_failed_one_which_may_be_durable(storage, place, connected, monkeypatch) -> None:
    fail_next_record(monkeypatch, errno.ENOSPC)
    connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
    with pytest.raises(DiskFullError):
        add(storage)
    storage.sync()
    assert (journaled(place / ME), restarted(crashed(place))) == (0, 5)


def test_short_write_of_a_record_is_completed(storage, place, monkeypatch) -> None:
    pwrite = os.pwrite
    monkeypatch.setattr(os, "pwrite", lambda file, data, at: pwrite(file, data[:40], at))
    add(storage)
    assert journaled(place / ME) == 4


def test_write_error_in_the_journal_is_permanent(storage, monkeypatch) -> None:
    fail_next_record(monkeypatch, errno.EIO)
    for _ in range(2):
        with pytest.raises(StorageError, match="JOURNAL failed permanently"):
            add(storage)


def test_start_syncs_the_records_of_a_killed_process(storage, place, monkeypatch) -> None:
    replica, synced = crashed(place), []
    monkeypatch.setattr(os, "fsync", lambda file: synced.append(os.fstat(file).st_ino))
    restarted(replica)
    assert (replica / JOURNAL).stat().st_ino in synced


def test_journal_begins_only_with_its_data_version_and_waits_for_disk_space(place, monkeypatch) -> None:
    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(monitored_storage, "FILES_CHECKED_S", 0.0)
    with closing(TimedStorage.open(place, me=ME, cluster=(), version=JOURNALS - 1)) as storage:
        storage.watch_files([], lambda _: None)
        add(storage, 3)
        storage.append((RAISE,))
        with monkeypatch.context() as patch, pytest.raises(DiskFullError):  # noqa: PT012
            patch.setattr(os, "fsync", full)
            storage.sync()
        with open_view(place / ME) as found:
            assert (found.version, found.state.last_index) == (JOURNALS - 1, 3)
        assert not (place / ME / JOURNAL).exists()
        storage.sync()
        add(storage, 2)
        assert (journaled(place / ME), restarted(crashed(place))) == (2, 6)
        (place / ME / JOURNAL).unlink()
        with pytest.raises(DiskFullError, match="JOURNAL was deleted"):
            add(storage)


@pytest.mark.parametrize("moment", ["BEGIN IMMEDIATE", "COMMIT"])
@pytest.mark.parametrize("size", [1, RECORD_BYTES_MAX])
def test_upgrade_may_arrive_during_a_transaction_of_another_thread(place, connected, monkeypatch, moment, size) -> None:
    """The scrub and `reclaim_space` commit while the log store's thread appends, which takes no lock."""

    def append_at_moment(sql: str, *parameters):
        if sql == moment and not storage.last_index():
            storage.append((RAISE,))
        return execute(sql, *parameters)

    with closing(TimedStorage.open(place, me=ME, cluster=(), version=JOURNALS - 1, connect=connected)) as storage:
        execute = connected.last.execute
        monkeypatch.setattr(connected.last, "execute", append_at_moment)
        list(storage.scrub())
        assert restarted(crashed(place)) == 0
        add(storage, size=size)
        add(storage, 2)
        assert (journaled(place / ME), restarted(crashed(place))) == (2, 4)


def test_start_does_not_rely_on_a_record_that_only_the_page_cache_has(storage, place) -> None:
    """After a failed sync, Linux keeps the page but never writes it. A restarted follower acknowledges its entries."""
    replica = crashed(place)
    with closing(SqliteStorage.open(replica.parent, me=ME, cluster=(), version=JOURNALS)) as again:
        assert (again.last_index(), again.needs_sync()) == (4, False)
        blanked(replica / JOURNAL, [(3 * BLOCK_BYTES, 4 * BLOCK_BYTES)])
        assert restarted(copied(replica, place / "again")) == 4


# --- damage ------------------------------------------------------------------------------------------------------


def test_flipped_bit_in_the_journal_is_harmless_or_refused(storage, place) -> None:
    replica = crashed(place)
    for block in range(5):
        for offset in (*range(0, 110, 3), BLOCK_BYTES - 1):
            at = block * BLOCK_BYTES + offset
            flipped(replica / JOURNAL, at, 1 << offset % 8)
            with open_view(replica) as found:
                assert found.losses or found.journaled == storage._place.journal.rows, at
                assert block in {1, 2, 3} or not found.losses, at
            flipped(replica / JOURNAL, at, 1 << offset % 8)


def foreign(replica: Path) -> None:
    with closing(SqliteStorage.open(replica.parent / "other", me=ME, cluster=(), version=JOURNALS)) as other:
        add(other, 4)
        shutil.copy(replica.parent / "other" / ME / JOURNAL, replica)


LOSSES = {
    "deleted": lambda replica: (replica / JOURNAL).unlink(),
    "zeroed": lambda replica: blanked(replica / JOURNAL, [(0, JOURNAL_BYTES)]),
    "truncated": lambda replica: os.truncate(replica / JOURNAL, BLOCK_BYTES),
    "foreign": foreign,
    "first record": lambda replica: blanked(replica / JOURNAL, [(BLOCK_BYTES, 2 * BLOCK_BYTES)]),
    "middle record": lambda replica: flipped(replica / JOURNAL, 2 * BLOCK_BYTES + 50),
    "write-ahead log": lambda replica: (replica / f"{DATABASE}-wal").unlink(),
}


@pytest.mark.parametrize("loss", LOSSES)
def test_lost_records_are_found_even_if_the_watermark_is_outdated(storage, place, loss) -> None:
    replica = crashed(place)
    SqliteStorage.open(place / "new", me=ME, cluster=()).close()
    shutil.copy(place / "new" / ME / ACKNOWLEDGED, replica)
    LOSSES[loss](replica)
    assert JOURNAL in next(faults(replica))
    assert restarted(replica) is None


def test_damaged_last_record_is_not_taken_for_the_end_by_any_reader(storage, place, capsys) -> None:
    replica = crashed(place)
    flipped(replica / JOURNAL, 3 * BLOCK_BYTES + 50)
    assert restarted(replica) is None
    assert [main(["audit", command, str(replica)]) for command in ("check", "log")] == [1, 1]
    assert "JOURNAL had 3 acknowledged entries, and only 2 can be read" in capsys.readouterr().out
    with pytest.raises(BackupError, match="use --incomplete"), open_newest_image([replica], incomplete=False):
        pass
    with open_newest_image([replica], incomplete=True) as image:
        assert image.last.index == 3


def test_start_on_a_full_disk_keeps_the_journal_under_the_watermark(storage, place) -> None:
    replica, full = crashed(place), Connected("COMMIT", sqlite3.SQLITE_FULL)
    again = SqliteStorage.open(replica.parent, me=ME, cluster=(), version=JOURNALS, connect=full)
    assert (again.term_at(index(4)), again.read(index(4), 1)) == (1, (entry(4),))
    again._place.close()
    flipped(replica / JOURNAL, 3 * BLOCK_BYTES + 50)
    assert restarted(replica) is None


@pytest.mark.parametrize("loss", ["zeroed", "truncated", "foreign", "middle record"])
def test_running_node_undoes_damage_to_its_journal(storage, place, loss) -> None:
    LOSSES[loss](place / ME)
    storage.repair_journal()
    add(storage)
    assert (journaled(place / ME), restarted(crashed(place))) == (1, 5)


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux drops cached pages")
def test_scrub_reveals_damage_to_the_journal_that_the_page_cache_hides(storage, place, monkeypatch) -> None:
    def evict(descriptor: int, *_) -> None:
        if os.path.samestat(os.fstat(descriptor), (place / ME / JOURNAL).stat()):
            blanked(place / ME / JOURNAL, [(0, BLOCK_BYTES)])
            evicted.append(descriptor)

    evicted = []
    monkeypatch.setattr(os, "posix_fadvise", evict)
    list(storage.scrub())
    storage.repair_journal()
    assert (len(evicted), list(faults(place / ME))) == (1, [])


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux drops cached pages")
def test_scrub_keeps_the_files_cached_whose_writes_would_have_to_read_the_disk(storage, place, monkeypatch) -> None:
    """A write of part of an uncached page reads it first, so it would fail at a bad sector instead of replacing it."""
    evicted = set()
    monkeypatch.setattr(os, "posix_fadvise", lambda descriptor, *_: evicted.add(os.fstat(descriptor).st_ino))
    list(storage.scrub())
    assert evicted == {(place / ME / name).stat().st_ino for name in (DATABASE, JOURNAL)}


def test_upkeep_of_an_intact_journal_makes_no_sync(storage) -> None:
    before = storage.commits
    for number in range(300):
        add(storage, size=RECORD_BYTES_MAX if number == 10 else number * 10)
        storage.repair_journal()
    assert storage.commits == before + 300


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux drops cached pages")
@pytest.mark.parametrize(("name", "size"), [(JOURNAL, 1), (WAL, RECORD_BYTES_MAX)])
def test_start_ignores_a_write_that_only_the_page_cache_has(storage, place, monkeypatch, name, size) -> None:
    def evict(descriptor: int, _start: int, _size: int, advice: int) -> None:
        is_file = name in on_disk and os.path.samestat(os.fstat(descriptor), (replica / name).stat())
        if is_file and advice == os.POSIX_FADV_DONTNEED:
            (replica / name).write_bytes(on_disk.pop(name))

    on_disk = {each: (place / ME / each).read_bytes() for each in (name, ACKNOWLEDGED)}
    add(storage, size=size)
    replica = crashed(place)
    (replica / ACKNOWLEDGED).write_bytes(on_disk[ACKNOWLEDGED])  # the sync has failed
    monkeypatch.setattr(os, "posix_fadvise", evict)
    assert restarted(replica) == 4


def test_unreadable_sector_of_the_journal_is_written_anew(storage, place, monkeypatch) -> None:
    def read_unless_bad(descriptor: int, size: int, offset: int) -> bytes:
        if offset + size >= JOURNAL_BYTES:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        return pread(descriptor, size, offset)

    pread = os.pread
    flipped(place / ME / JOURNAL, JOURNAL_BYTES - 1)
    monkeypatch.setattr(os, "pread", read_unless_bad)
    storage.repair_journal()
    assert ((place / ME / JOURNAL).read_bytes()[-1], restarted(crashed(place))) == (0, 4)


@pytest.mark.parametrize("bit", range(32))
def test_flipped_bit_in_the_data_version_is_damage(storage, place, bit) -> None:
    replica = crashed(place)
    restarted(replica)
    flipped(replica / DATABASE, 63 - bit // 8, 1 << bit % 8)
    assert list(faults(replica)) == ["the data version in the header of raft.sqlite is not as it was written"]
    assert restarted(replica) is None


# --- readers -----------------------------------------------------------------------------------------------------


def test_every_reader_of_a_running_node_sees_the_entries_in_the_journal(storage, place, capsys) -> None:
    assert storage.read(index(1), 9) == tuple(map(entry, range(1, 5)))
    assert [row[0] for row in storage.stored_log.rows(index(1), index(3))] == [1, 2, 3]
    assert [storage.stored_log.term_at(index(each)) for each in (1, 2, 4, 5)] == [1, 1, 1, None]
    with open_image(place / ME, LogPosition(index=index(3), term=Term(1))) as image:
        assert [name for name, _ in image.rows if name.startswith(b"k/")] == [b"k/0.0/1", b"k/0.0/2", b"k/0.0/3"]
    assert [main(["audit", command, str(place / ME)]) for command in ("check", "log")] == [0, 0]
    assert "k/0.0/4" in capsys.readouterr().out
    for _ in storage.scrub():
        add(storage)
    assert not storage.damage


def test_copy_of_deleted_files_has_the_entries_in_the_journal(storage, place) -> None:
    shutil.rmtree(place / ME)
    (place / "copy").mkdir()
    storage.copy_files_to(place / "copy")
    assert journaled(place / "copy") == 3


@pytest.mark.parametrize("moment", range(4))
@pytest.mark.parametrize("reuses", [False, True])
def test_reader_sees_all_earlier_writes_whenever_the_node_writes_more(storage, place, monkeypatch, moment, reuses):
    """The node writes in the middle of one of the reader's three reads of a file, or before it connects."""
    moments, read_bytes, connect = iter(range(9)), Path.read_bytes, view.connect_read_only

    def write_if_due() -> None:
        if next(moments) == moment:
            if reuses:
                storage.empty_journal()
            add(storage, 6)

    def slow_read(path: Path) -> bytes:
        start = read_bytes(path)[: 5 * BLOCK_BYTES]
        write_if_due()
        return start + read_bytes(path)[len(start) :]

    monkeypatch.setattr(Path, "read_bytes", slow_read)
    monkeypatch.setattr(view, "connect_read_only", lambda directory: write_if_due() or connect(directory))
    with open_view(place / ME) as found:
        assert (storage.last_index(), found.losses) == (10, [])
        assert [row[0] for row in found.entry_rows()] == list(range(1, max(found.state.last_index, 4) + 1))


def test_reader_reports_no_loss_if_the_node_creates_its_journal_meanwhile(place, monkeypatch) -> None:
    def connect_after_upgrade(directory: Path):
        storage.append((RAISE,))
        storage.sync()
        return connect(directory)

    connect = view.connect_read_only
    with closing(SqliteStorage.open(place, me=ME, cluster=(), version=JOURNALS - 1)) as storage:
        monkeypatch.setattr(view, "connect_read_only", connect_after_upgrade)
        assert journaled(place / ME) == 0
