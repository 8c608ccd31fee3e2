"""The scrub finds damage in a database that is in use, and the repair loses no vote, entry or record."""

import os
import sqlite3
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from random import Random

import pytest

from actors.ports import RepairPendingError
from actors.storage import MemoryStorage
from messages.entry import Entry
from messages.ids import LogIndex, NodeId, Term
from messages.kvstore.batch import Batch
from messages.kvstore.integrity import RecordsRead
from messages.versions import NEWEST
from server.monitoring.monitored_storage import TimedStorage
from storage import SqliteStorage, StorageError
from storage.rebuild import NewDatabase
from storage.rows import record_checksum
from storage.schema import DATABASE, PAGE_BYTES
from tests.sizes import sized

ME = NodeId("0001")


class Replica:
    """A storage under random writes, with its model and the memory of its state machine."""

    def __init__(self, directory: Path, seed: int = 0) -> None:
        self.directory, self.path, self.random = directory, directory / ME / DATABASE, Random(seed)
        self.storage = TimedStorage.open(directory, me=ME, cluster=(), version=NEWEST)
        self.storage.watch_files([], lambda _: None)
        self.file = os.open(self.path, os.O_RDWR)
        self.model, self.term = MemoryStorage(), Term(1)
        self.memory: dict[str, str] = {}
        self.unsaved: dict[str, str | None] = {}
        for _ in range(30):
            self.write()
        self.write({"k/name": "cold value"})
        self.snapshot()
        self.sync()
        list(self.storage.scrub())
        assert not self.storage.damage

    def write(self, changes: dict[str, str | None] | None = None) -> None:
        random, values = self.random, (None, "", "a\0b, c", "x" * 300, "\xe9" * 5000, str(self.model.last_index()))
        changes = changes or {f"k/{random.randrange(60)}\xfc": random.choice(values) for _ in range(3)}
        self.term = Term(self.term + (random.random() < 0.2))
        for each in (self.storage, self.model):
            each.save_hard_state(self.term, ME)
            each.append((Entry(term=self.term, batch=Batch(changes=tuple(changes.items()), answers=())),))
        self.unsaved |= changes
        self.memory = {name: content for name, content in (self.memory | changes).items() if content is not None}
        if random.random() < 0.3:
            self.snapshot()

    def snapshot(self) -> None:
        last = self.model.last_index()
        for each in (self.storage, self.model) if self.unsaved else ():
            each.save_snapshot(last, tuple(self.unsaved.items()), LogIndex(max(each.first_index(), last - 10)))
        self.unsaved = {}

    def sync(self) -> None:
        with suppress(RepairPendingError):
            self.storage.sync()

    def content(self) -> bytes:
        return os.pread(self.file, 10**7, 0)

    def flip(self, at: int, bit: int = 0) -> None:
        os.pwrite(self.file, bytes([os.pread(self.file, 1, at)[0] ^ 1 << bit]), at)

    def read_memory(self, _: LogIndex) -> Iterator[RecordsRead]:
        names = list(self.memory)
        for start in range(0, len(names), 10):
            records = tuple((name, self.memory[name]) for name in names[start : start + 10] if name in self.memory)
            yield RecordsRead(records=records, index=self.model.last_index(), done=start + 10 >= len(names))

    def repair(self) -> None:
        for _ in self.storage.repair(self.read_memory):
            self.write()
            self.sync()
        assert not self.storage.damage

    def check_restart(self) -> None:
        self.storage.sync()
        self.storage.close()
        os.close(self.file)
        assert not list(self.path.parent.glob("*.new*"))
        with closing(SqliteStorage.open(self.directory, me=ME, cluster=(), version=NEWEST)) as found:
            *_, restored = found.restored()
            assert (restored.term, restored.voted_for) == (self.term, ME)
            assert found.snapshot_index() == self.model.snapshot_index()
            assert found.read_snapshot(0, "", 1000) == self.model.read_snapshot(0, "", 1000)
            first = max(found.first_index(), self.model.first_index())
            assert found.read(first, 1000) == self.model.read(first, 1000)


@pytest.mark.parametrize("seed", range(sized(100)))
def test_any_flipped_bit_is_repaired_or_harmless(tmp_path: Path, seed: int) -> None:
    replica = Replica(tmp_path, seed)
    random = replica.random
    page = random.randrange(random.choice((8, len(replica.content()) // PAGE_BYTES)))
    within = random.choice((range(20), range(120), range(PAGE_BYTES), range(PAGE_BYTES - 100, PAGE_BYTES)))
    replica.flip(page * PAGE_BYTES + random.choice(within), random.randrange(8))
    for _ in replica.storage.scrub():
        replica.write()
        replica.sync()
    if replica.storage.damage:
        with suppress(StorageError):  # a damaged page may spoil an entry that is written during the first attempt
            replica.repair()
    if replica.storage.damage:
        replica.repair()
    replica.check_restart()


@pytest.mark.parametrize("seed", range(sized(20)))
def test_scrub_finds_nothing_while_the_data_changes(tmp_path: Path, seed: int) -> None:
    replica = Replica(tmp_path, seed)
    replica.write({f"k/many{n}": "v" for n in range(2500)})
    replica.snapshot()
    for _ in replica.storage.scrub():
        replica.write(
            {f"k/many{replica.random.randrange(3000)}": replica.random.choice((None, "w")) for _ in range(99)}
        )
        replica.sync()
    replica.storage.close()
    assert not replica.storage.damage


def test_scrub_finds_an_outdated_record_with_a_valid_checksum(tmp_path: Path) -> None:
    replica = Replica(tmp_path)
    with closing(sqlite3.connect(replica.path)) as other, other:
        checksum = record_checksum(b"k/name", b"old")
        other.execute("UPDATE records SET content = 'old', checksum = ? WHERE name = 'k/name'", (checksum,))
    list(replica.storage.scrub())
    assert "outdated" in replica.storage.damage
    replica.repair()
    replica.check_restart()


@pytest.mark.parametrize("reader", ["snapshot", "log", "archiver", "overwrite"])
def test_each_reader_reports_damage_and_writes_stay_durable(tmp_path: Path, reader: str) -> None:
    replica = Replica(tmp_path)
    storage, last = replica.storage, replica.model.last_index()
    with closing(sqlite3.connect(replica.path)) as other, other:
        other.execute("UPDATE records SET content = 'bad' WHERE name = 'k/name'")
        other.execute("UPDATE entries SET write = 'bad' WHERE log_index = ?", (last,))
    reads = {
        "snapshot": lambda: storage.read_snapshot(0, "", 1000),
        "log": lambda: storage.read(last, 1),
        "archiver": lambda: storage.stored_log.rows(last, last),
    }
    if reader in reads:
        with pytest.raises(StorageError if reader == "archiver" else RepairPendingError):
            reads[reader]()
        assert storage.damage
    replica.write({"k/name": "new"})
    replica.snapshot()
    storage.sync()
    assert "checksum" in storage.damage
    assert storage.stored_log.rows(LogIndex(last + 1), LogIndex(last + 1))
    replica.repair()
    assert storage.stored_log.first_index > last
    replica.check_restart()


@pytest.mark.parametrize("step", ["write_records", "append", "finish"])
def test_repair_that_fails_can_be_retried(tmp_path: Path, step: str, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError("no space")

    replica = Replica(tmp_path)
    replica.storage.report_damage("a fault")
    with monkeypatch.context() as patch:
        patch.setattr(NewDatabase, step, fail)
        with pytest.raises(OSError, match="no space"):
            replica.repair()
    replica.repair()
    replica.check_restart()


def test_snapshot_from_the_leader_restarts_the_repair_and_is_not_acknowledged_before(tmp_path: Path) -> None:
    replica = Replica(tmp_path)
    replica.storage.report_damage("a fault")
    steps = replica.storage.repair(replica.read_memory)
    next(steps)
    replica.memory = {"k/other": "data"}
    for each in (replica.storage, replica.model):
        each.install_snapshot(LogIndex(500), replica.term, tuple(replica.memory.items()))
    with pytest.raises(RepairPendingError):
        replica.storage.sync()
    with pytest.raises(StorageError, match="snapshot"):
        next(steps)
    replica.repair()
    replica.check_restart()


def test_damaged_entry_that_is_not_committed_survives(tmp_path: Path) -> None:
    replica = Replica(tmp_path)
    last, memory = replica.model.last_index(), list(replica.read_memory(LogIndex(0)))
    for each in (replica.storage, replica.model):
        each.append((Entry(term=replica.term),) * 3)
        each.truncate(LogIndex(last + 2))
        each.sync()
    with closing(sqlite3.connect(replica.path)) as other, other:
        other.execute("UPDATE entries SET write = 'bad' WHERE log_index > ?", (last,))
    list(replica.storage.scrub())
    for _ in replica.storage.repair(lambda _: iter(memory)):
        replica.sync()
    replica.check_restart()


@pytest.mark.parametrize(("size", "kept"), [(10, 12), (3_000_000, 2), (8_000_001, 1)])
def test_entries_kept_in_memory_for_a_repair_are_limited_by_size(tmp_path: Path, size: int, kept: int) -> None:
    with closing(TimedStorage.open(tmp_path, me=ME, cluster=(), version=NEWEST)) as storage:
        for _ in range(12):
            storage.append((Entry(term=Term(1), batch=Batch(changes=(("k/large", "x" * size),), answers=())),))
        assert len(storage._recent) == kept
