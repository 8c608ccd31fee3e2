"""From a damaged write-ahead log, a replica restores all transactions but possibly the last, or refuses to start."""

import zlib
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Final

import pytest

from actors.ports import Storage
from messages.ids import Term
from storage.database.connection import connect_read_only
from storage.database.wal import _summed, bytes_in, fault_in, is_fully_visible
from storage.schema import ACKNOWLEDGED, WAL
from tests.actors.samples import ME, OTHER, index, put, puts
from tests.sizes import sampled, sized
from tests.storage.contract import Kept, Model
from tests.storage.places import IN_MEMORY, blanked, copied, flipped, found_in, opened

HEADER_BYTES: Final = 32
FRAME_HEADER_BYTES: Final = 24
FRAME_BYTES: Final = FRAME_HEADER_BYTES + 4096


@dataclass(frozen=True, slots=True, kw_only=True)
class CrashedReplica:
    """A replica's directory after a crash, and the durable state after each transaction."""

    replica: Path
    durable: tuple[Kept, ...]
    transactions: tuple[tuple[int, ...], ...]
    """The frames of each transaction in the write-ahead log, counted from 0."""
    sizes: tuple[int, ...]

    @property
    def frames(self) -> int:
        return self.transactions[-1][-1] + 1

    def copied(self, to: Path, *, acknowledged: bool) -> Path:
        """Copy the directory and return its write-ahead log.

        Unless `acknowledged`, no transaction is recorded as such.
        """
        replica = copied(self.replica, to)
        if not acknowledged:
            (replica / ACKNOWLEDGED).write_bytes(note(0))
        return replica / WAL

    def keeps(self, found: Kept | None, *, lost: int) -> bool:
        """Return whether the directory is refused, or restored except for at most `lost` final transactions."""
        return found is None or found in self.durable[-1 - lost :]


def crashed_replica(directory: Path, *, begun_anew: bool) -> CrashedReplica:
    """Run transactions of all kinds. With `begun_anew`, the frames of an earlier generation remain after them."""
    storage, model = opened(directory), Model()
    wal = directory / ME / WAL
    if begun_anew:
        for each in (storage, model):
            each.append((put(1, "large", value="v" * 60_000),))
            each.sync()
        left = copied(directory / ME, directory / "left")
        storage.close()
        (directory / ME / WAL).write_bytes((left / WAL).read_bytes())
        storage = opened(directory)  # copies the pages; the next commit begins the log anew
    durable, transactions, sizes = [], [], []
    frame = 0
    for number in range(8):
        for each in (storage, model):
            each.save_hard_state(Term(number + 1), OTHER)
            if number in {2, 5}:
                each.truncate(index(each.last_index() - 2))
            if number not in {1, 6, 7}:
                each.append(puts(number + 1, 3))
            if number == 3:
                each.append((put(number + 1, "large", value="v" * 10_000),))
            snapshot(number, each)
            each.sync()
        end = end_of(wal)
        durable.append(model.restart())
        transactions.append(tuple(range(frame, end)))
        sizes.append(end)
        frame = end
    copy = copied(directory / ME, directory / "copy")
    storage.close()
    return CrashedReplica(replica=copy, durable=tuple(durable), transactions=tuple(transactions), sizes=tuple(sizes))


def snapshot(number: int, storage: Storage) -> None:
    """Save, update with and without compaction, install, and update a snapshot."""
    last = storage.last_index()
    match number:
        case 1:
            storage.save_snapshot(index(last - 2), (("v/a", "1"), ("v/b", "v" * 5000)), index(1))
        case 3:
            storage.save_snapshot(index(last - 2), (("v/a", "2"), ("v/b", None), ("v/c", "3")), index(last - 3))
        case 4:
            storage.save_snapshot(index(last - 3), (("v/a", "3"),), storage.first_index())
        case 5:
            storage.install_snapshot(index(last + 10), Term(number + 1), (("v/d", "4"), ("v/e", "v" * 9000)))
        case 6:
            storage.append(puts(number + 1, 2))
            storage.save_snapshot(index(last + 1), (("v/d", "5"),), index(last + 1))
        case _:
            pass


def end_of(wal: Path) -> int:
    """How many frames have the salts of the header."""
    data = wal.read_bytes()
    starts = range(HEADER_BYTES, len(data), FRAME_BYTES)
    return sum(data[start + 8 : start + 16] == data[16:24] for start in starts)


@pytest.fixture(scope="module", params=[False, True], ids=["first", "begun anew"])
def life(request: pytest.FixtureRequest) -> Iterator[CrashedReplica]:
    with TemporaryDirectory(dir=IN_MEMORY) as directory:
        yield crashed_replica(Path(directory), begun_anew=request.param)


@pytest.fixture(autouse=True, scope="module")
def _sums_are_remembered() -> Iterator[None]:
    """Cache the frame checksums, because thousands of logs differ in one frame each."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("storage.database.wal._summed", cache(_summed))
        yield


def test_write_ahead_log_size_excludes_frames_of_earlier_generations(life: CrashedReplica) -> None:
    assert bytes_in(life.replica / WAL) == life.frames * FRAME_BYTES


def test_empty_write_ahead_log_has_size_zero(tmp_path: Path) -> None:
    (tmp_path / WAL).touch()
    assert bytes_in(tmp_path / WAL) == 0


def start_of(frame: int) -> int:
    return HEADER_BYTES + frame * FRAME_BYTES


def bytes_to_flip(life: CrashedReplica) -> Iterator[int]:
    """Return the offsets of all header bytes of some frames, and of some bytes of every page."""
    yield from range(HEADER_BYTES)
    dice = Random(3)
    for frame in range(life.frames):
        step = 1 if frame % 5 == 0 else 5
        yield from range(start_of(frame), start_of(frame) + FRAME_HEADER_BYTES, step)
        yield from (start_of(frame) + FRAME_HEADER_BYTES + dice.randrange(4096) for _ in range(3))


def test_intact_write_ahead_log_is_restored_completely(life: CrashedReplica, place: Path) -> None:
    assert fault_in(life.copied(place, acknowledged=True)) is None
    assert found_in(place) == life.durable[-1]


def test_write_ahead_log_fixture_has_transactions_of_several_kinds(life: CrashedReplica) -> None:
    """Otherwise the tests below would show little."""
    sizes = [len(frames) for frames in life.transactions]
    assert min(sizes) == 1
    assert max(sizes) > 2


@pytest.mark.sweep
@pytest.mark.parametrize("acknowledged", [False, True])
def test_damaged_write_ahead_log_byte_is_refused_or_loses_only_an_unacknowledged_transaction(
    life: CrashedReplica, place: Path, *, acknowledged: bool
) -> None:
    """The acknowledgement file reveals even a missing last transaction."""
    last = life.transactions[-1]
    for offset in sampled(bytes_to_flip(life), every=11):
        wal = life.copied(place, acknowledged=acknowledged)
        flipped(wal, offset)
        changed = wal.read_bytes()
        found = found_in(place)
        assert found is not None or wal.read_bytes() == changed, "a refused write-ahead log must be left unchanged"
        assert life.keeps(found, lost=0 if acknowledged else 1), f"byte {offset}"
        assert offset >= start_of(last[0]) or found is None, f"byte {offset} is not in the last transaction"


def test_any_bit_flip_in_a_write_ahead_log_frame_header_is_detected(life: CrashedReplica, place: Path) -> None:
    wal = life.copied(place, acknowledged=False)
    for frame in range(life.frames - len(life.transactions[-1])):
        for bit in sampled(range(frame % 7, 8 * FRAME_HEADER_BYTES, 7), every=3):
            flipped(wal, start_of(frame) + bit // 8, 1 << bit % 8)
            assert fault_in(wal) is not None, f"bit {bit} of frame {frame}"
            flipped(wal, start_of(frame) + bit // 8, 1 << bit % 8)


@pytest.mark.sweep
def test_write_ahead_log_that_lost_acknowledged_transactions_is_refused(life: CrashedReplica, place: Path) -> None:
    """Only the acknowledgement file reveals this; the log itself looks complete."""
    for size in (0, 1, 31, 32, *range(33, start_of(life.frames), 1999), start_of(life.frames) - 1):
        wal = life.copied(place, acknowledged=True)
        wal.write_bytes(wal.read_bytes()[:size])
        assert found_in(place) is None, f"{size} bytes"
    life.copied(place, acknowledged=True).unlink()
    assert found_in(place) is None


def test_write_ahead_log_with_a_torn_last_transaction_is_restored_without_it(life: CrashedReplica, place: Path) -> None:
    last = life.transactions[-1]
    for size in range(start_of(last[0]), start_of(last[-1] + 1), 211):
        wal = life.copied(place, acknowledged=False)
        wal.write_bytes(wal.read_bytes()[:size])
        assert found_in(place) == life.durable[-2], f"{size} bytes"


def test_transaction_torn_by_a_power_failure_does_not_prevent_startup(life: CrashedReplica, place: Path) -> None:
    """Any sectors of the last transaction may be missing: they are zero, or have their old contents."""
    dice = Random(11)
    for number in range(1, len(life.transactions)):
        frames = life.transactions[number]
        for _ in range(sized(12)):
            wal = life.copied(place, acknowledged=False)
            end = start_of(frames[-1] + 1)
            whole = wal.read_bytes()
            wal.write_bytes(whole[:end])
            sectors = range(start_of(frames[0]) // 512 + 1, end // 512)
            blanked(wal, [(each * 512, each * 512 + 512) for each in sectors if dice.random() < 0.5])
            found = found_in(place)
            assert found in {None, *life.durable[number - 1 : number + 1]}
            assert found is not None, f"transaction {number}"


@pytest.mark.parametrize("old", ["commit mark", "page number"])
def test_frame_header_that_a_power_failure_has_split_is_no_damage(place: Path, old: str) -> None:
    """Each sector that ends inside a frame header keeps the content of an earlier generation in turn."""
    with closing(opened(place)) as storage:
        storage.append(puts(1, 1))
        storage.sync()
        first, acknowledged = end_of(place / ME / WAL), (place / ME / ACKNOWLEDGED).read_bytes()
        storage.append((put(1, "large", value="v" * 600_000),))
        storage.sync()
        whole = (place / ME / WAL).read_bytes()
        starts = [at for at in range(start_of(first + 1), len(whole), FRAME_BYTES) if -at % 512 in {8, 16}]
        assert len(starts) >= 4
        header = b"\0\1\0\0\0\1\0\0" if old == "commit mark" else whole[start_of(first) :][:8]
        for start in starts:
            replica, kept = copied(place / ME, place / "torn"), -start % 512
            (replica / ACKNOWLEDGED).write_bytes(acknowledged)
            (replica / WAL).write_bytes(whole[:start] + header.ljust(kept, b"\0") + whole[start + kept :])
            assert fault_in(replica / WAL) is None
            assert found_in(place / "torn").last == 1


@pytest.mark.parametrize("acknowledged", [1, 2])
def test_outdated_last_commit_marker_file_still_detects_earlier_losses(
    life: CrashedReplica, place: Path, acknowledged: int
) -> None:
    """A loss before the transaction that it records is detected, and a later one is not."""
    wal = life.copied(place, acknowledged=True)
    behind = opened_note(life, acknowledged)
    for number, size in enumerate(life.sizes, 1):
        wal = life.copied(place, acknowledged=True)
        (place / ME / ACKNOWLEDGED).write_bytes(behind)
        wal.write_bytes(wal.read_bytes()[: start_of(size)])
        found = found_in(place)
        is_noticed = number < len(life.sizes) - acknowledged
        assert found == (None if is_noticed else life.durable[number - 1])


def opened_note(life: CrashedReplica, behind: int) -> bytes:
    """Return the acknowledgement file as it was that many transactions before the last."""
    return note(int((life.replica / ACKNOWLEDGED).read_bytes()[:20]) - behind)


def note(count: int) -> bytes:
    """Return an acknowledgement file for that many transactions."""
    text = f"{count:020d}".encode()
    return b"%b %08x\n" % (text, zlib.crc32(text))


def is_seen(replica: Path) -> bool:
    with closing(connect_read_only(replica)) as connection:
        connection.execute("BEGIN")
        return is_fully_visible(connection, replica / WAL)


def test_write_ahead_log_that_sqlite_reads_to_its_end_is_not_checksummed_again(
    life: CrashedReplica, place: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """That would take long after a long-running reader has let the log grow."""
    life.copied(place, acknowledged=True)
    monkeypatch.setattr("storage.directory.integrity.fault_in", lambda _: "it was read again")
    assert found_in(place) == life.durable[-1]


def test_damaged_frame_keeps_sqlite_from_reading_the_write_ahead_log_to_its_end(
    life: CrashedReplica, place: Path
) -> None:
    for frame in range(life.frames):
        wal = life.copied(place, acknowledged=False)
        flipped(wal, start_of(frame) + FRAME_HEADER_BYTES + 4000)
        assert not is_seen(place / ME), f"frame {frame}"


def test_missing_write_ahead_log_is_not_reported_as_damage(place: Path) -> None:
    assert fault_in(place / WAL) is None
