"""The scrub finds damage in a database that is in use, and the repair loses no vote, entry or record."""

import os
import sqlite3
import tracemalloc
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
from storage import DamageError, SqliteStorage, StorageError
from storage.database.rows import entry_row, record_checksum
from storage.directory import opening
from storage.maintenance import row_scan
from storage.maintenance.rebuild import NewDatabase
from storage.schema import DATABASE, PAGE_BYTES
from tests.sizes import sampled, sized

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
        is_elected = random.random() < 0.2
        self.term = Term(self.term + is_elected)
        for each in (self.storage, self.model):
            if is_elected or not each.last_index():  # otherwise the entry can go to the journal
                each.save_hard_state(self.term, ME)
            each.append((Entry(term=self.term, batch=Batch(changes=tuple(changes.items()), answers=())),))
        self.unsaved |= changes
        self.memory = {name: content for name, content in (self.memory | changes).items() if content is not None}
        if random.random() < 0.3:
            self.snapshot()

    def snapshot(self) -> None:
        last = self.model.last_index()
        first = LogIndex(max(self.storage.first_index(), last - 10))
        for each in (self.storage, self.model) if self.unsaved else ():
            each.save_snapshot(last, tuple(self.unsaved.items()), first)
        self.unsaved = {}

    def sync(self) -> None:
        with suppress(RepairPendingError):
            self.storage.sync()

    def content(self) -> bytes:
        return os.pread(self.file, 10**7, 0)

    def flip(self, at: int, bit: int = 0) -> None:
        os.pwrite(self.file, bytes([os.pread(self.file, 1, at)[0] ^ 1 << bit]), at)

    def spoil(self, page: int) -> None:
        """Fill a sector, or the whole page, with zeros or random bytes."""
        size = self.random.choice((512, PAGE_BYTES))
        data = self.random.choice((bytes, self.random.randbytes))(size)
        os.pwrite(self.file, data, page * PAGE_BYTES + self.random.choice((0, PAGE_BYTES - size)))

    def reopen(self) -> None:
        self.storage = TimedStorage.open(self.directory, me=ME, cluster=(), version=NEWEST, preloads=True)
        self.storage.watch_files([], lambda _: None)
        parts = list(self.storage.restored())
        records = tuple(record for part in parts if hasattr(part, "chunk") for record in part.chunk.records)
        assert records == self.model.read_snapshot(0, "", 1000)
        assert parts[-1].entries == self.model.read(parts[-1].first, 1000)

    def settle(self) -> None:
        """Scrub while the writes continue, and repair any damage."""
        for _ in () if self.storage.damage else self.storage.scrub():
            self.write()
            self.sync()
        if self.storage.damage:
            with suppress(StorageError):  # a damaged page may spoil an entry that is written during the first attempt
                self.repair()
        if self.storage.damage:
            self.repair()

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
    replica.settle()
    replica.check_restart()


@pytest.mark.parametrize("seed", range(sized(160)))
def test_bad_sector_in_the_first_pages_is_no_loss_and_is_repaired(tmp_path: Path, seed: int) -> None:
    replica = Replica(tmp_path, seed)
    before = replica.content()
    replica.spoil(seed % 8)
    is_changed = replica.content() != before
    replica.storage.reclaim_space()
    assert (replica.storage.loss, bool(replica.storage.damage)) == ("", is_changed)
    replica.settle()
    replica.check_restart()


@pytest.mark.parametrize("damage", ["byte", "term", "row", "page", "outdated"])
def test_damage_to_entries_that_the_snapshot_covers_does_not_prevent_the_start(tmp_path: Path, damage: str) -> None:
    replica = Replica(tmp_path)
    replica.write({"k/gone": "covered" * 3000})
    covered = replica.model.last_index()
    for _ in range(4):
        replica.write({"k/gone": "\xe9" * 3000})
    replica.write({"k/gone": None})
    replica.snapshot()
    replica.write()
    replica.sync()
    replica.storage.close()
    changes = {"term": "UPDATE entries SET term = 0", "row": "DELETE FROM entries"}
    if damage in changes:
        with closing(sqlite3.connect(replica.path)) as other, other:
            other.execute(f"{changes[damage]} WHERE log_index = ?", (covered,))
    if damage == "outdated":  # as after a lost write: a truncated entry is back, with a valid checksum
        with closing(sqlite3.connect(replica.path)) as other, other:
            other.execute("REPLACE INTO entries VALUES (?, ?, ?, ?)", entry_row(covered, Entry(term=Term(1))))
    for page in range(0, len(content := replica.content()), PAGE_BYTES):
        if damage in {"byte", "page"} and content.count(b"covered", page, page + PAGE_BYTES) > 580:
            os.pwrite(replica.file, *((b"?", page + 100) if damage == "byte" else (bytes(PAGE_BYTES), page)))
    replica.reopen()
    assert replica.storage.damage
    replica.settle()
    replica.check_restart()


LOG = tuple(Entry(term=Term(n), batch=Batch(changes=(("k", "x" * 300),), answers=())) for n in range(1, 60))


def store_log(directory: Path) -> int:
    """Store `LOG`, and return the end of its interior page, where the tree's keys and pointers are."""
    with closing(SqliteStorage.open(directory, me=ME, cluster=(), version=NEWEST)) as storage:
        storage.append(LOG)
        storage.sync()
        (root,) = storage._connection.execute("SELECT rootpage FROM sqlite_master WHERE name = 'entries'").fetchone()
    return root * PAGE_BYTES


def flip_at(directory: Path, offset: int, bit: int) -> None:
    with (directory / ME / DATABASE).open("r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1 << bit]), offset)


@pytest.mark.parametrize("offset", range(1, 21))
@pytest.mark.parametrize("bit", [1, 3])
def test_start_is_refused_if_a_search_would_miss_an_entry_after_the_snapshot(tmp_path: Path, offset, bit) -> None:
    flip_at(tmp_path, store_log(tmp_path) - offset, bit)
    with suppress(DamageError), closing(TimedStorage.open(tmp_path, me=ME, cluster=(), version=NEWEST)) as storage:
        assert [storage.term_at(n) for n in range(1, 60)] == [each.term for each in LOG]
        assert tuple(storage.read(n, 1)[0] for n in range(1, 60)) == LOG


@pytest.mark.parametrize("offset", range(1, 21))
@pytest.mark.parametrize("bit", [1, 3])
def test_damaged_tree_never_gives_a_running_node_another_entry(tmp_path: Path, offset, bit) -> None:
    end = store_log(tmp_path)
    with closing(TimedStorage.open(tmp_path, me=ME, cluster=(), version=NEWEST)) as storage:
        flip_at(tmp_path, end - offset, bit)
        storage._connection.execute("PRAGMA shrink_memory")
        for index, entry in enumerate(LOG, 1):
            with suppress(RepairPendingError):
                assert storage.read(index, 1)[0] == entry


@pytest.mark.parametrize("seed", range(sized(300)))
def test_start_with_any_damage_is_refused_or_loses_nothing(tmp_path: Path, seed: int) -> None:
    replica = Replica(tmp_path, seed)
    random = replica.random
    replica.write()
    replica.sync()
    replica.storage.close()
    page = random.randrange(random.choice((8, len(replica.content()) // PAGE_BYTES)))
    if seed % 2:
        replica.spoil(page)
    else:
        replica.flip(page * PAGE_BYTES + random.randrange(random.choice((20, PAGE_BYTES))), random.randrange(8))
    damaged = replica.content()
    try:
        replica.reopen()
    except DamageError:
        assert replica.content() == damaged
        os.close(replica.file)
    else:
        replica.settle()
        replica.check_restart()


@pytest.mark.parametrize("offset", sampled([each for each in range(100) if each not in range(60, 64)], every=4))
@pytest.mark.parametrize("bit", [0, 2])
def test_flip_in_the_header_is_damage_unless_it_is_in_the_version(tmp_path: Path, offset: int, bit: int) -> None:
    replica = Replica(tmp_path)
    replica.storage.close()
    replica.flip(offset, bit)
    try:
        replica.reopen()
    except DamageError:
        os.close(replica.file)
    else:
        replica.settle()
        replica.check_restart()


LARGE = {
    "binary value": lambda size: {"k/large": "\xe9" * size + "needle"},
    "text value": lambda size: {"k/large": "x" * size + "needle"},
    "name": lambda size: {"k/" + "x" * size + "needle": ""},
    "many values": lambda size: {f"k/{n}": "x" * 994 + "needle" for n in range(size // 1000)},
}


@pytest.fixture(params=[True, False], ids=["shared", "exclusive"])
def _locking(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(opening, "can_share_index", lambda _: request.param)


@pytest.mark.usefixtures("_locking")
@pytest.mark.parametrize("kind", LARGE)
def test_scrub_reads_a_large_row_in_small_steps(tmp_path: Path, kind: str) -> None:
    replica = Replica(tmp_path)
    replica.write(LARGE[kind](12_000_000))
    replica.snapshot()
    replica.sync()
    tracemalloc.start()
    steps = len(list(replica.storage.scrub()))
    _, peak = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    replica.storage.close()
    assert not replica.storage.damage
    assert steps >= 24
    assert peak < 3 * row_scan.STEP_BYTES


@pytest.mark.usefixtures("_locking")
@pytest.mark.parametrize("kind", LARGE)
@pytest.mark.parametrize("row", ["entry", "record"])
def test_scrub_finds_a_changed_byte_at_the_end_of_a_large_row(tmp_path: Path, kind: str, row: str) -> None:
    replica = Replica(tmp_path)
    replica.write(LARGE[kind](2_100_000))
    replica.snapshot()
    replica.sync()
    table, columns = ("entries", ["write"]) if row == "entry" else ("records", ["name", "content"])
    connection = replica.storage._connection
    for column in columns:
        change = f"{column} = replace({column}, 'needle', 'noodle')"
        connection.execute(f"UPDATE {table} SET {change} WHERE instr({column}, 'needle')")
    list(replica.storage.scrub())
    replica.storage.close()
    assert replica.storage.damage.startswith(f"the checksum of {row}")


@pytest.mark.usefixtures("_locking")
@pytest.mark.parametrize("seed", range(sized(10)))
def test_large_rows_that_change_between_steps_are_no_damage(tmp_path: Path, seed: int, monkeypatch) -> None:
    monkeypatch.setattr(row_scan, "STEP_BYTES", 4000)
    replica = Replica(tmp_path, seed)
    for _ in replica.storage.scrub():
        values = (None, "short", "a" * 9000, "b" * 9000, "\xe9" * 5000)
        replica.write({f"k/{replica.random.randrange(60)}\xfc": replica.random.choice(values) for _ in range(20)})
        replica.sync()
    replica.storage.close()
    assert not replica.storage.damage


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


def test_scrub_reports_growing_progress(tmp_path: Path) -> None:
    with closing(Replica(tmp_path).storage) as storage:
        percents = list(storage.scrub())
    assert percents == sorted(percents)
    assert percents[0] < percents[-1] == 90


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
