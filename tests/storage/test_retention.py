"""Compacted entries stay on disk for an archiver, within a bound, and Raft does not see them."""

import random
import sqlite3

import pytest

from actors.ports import DiskFullError
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.versions import NEWEST
from storage import SqliteStorage
from storage.contents import log, retention
from storage.contents.retention import Release
from storage.database.vacuum import pages_in_use
from storage.schema import PAGE_BYTES
from tests.sizes import sized

BOUND = 2_000_000


class Replica:
    """A storage that compacts its whole log with every write."""

    def __init__(self, place, connected) -> None:
        self._place, self._connected = place, connected
        self.open()

    def open(self) -> None:
        self.storage = SqliteStorage.open(self._place, me="0001", cluster=(), version=NEWEST, connect=self._connected)
        self.retention = self.storage.retention
        self.retention.free_bytes = lambda: retention.FREE_BYTES_MIN

    def write(self, sizes) -> None:
        batches = (Batch(changes=(("k/0.0/a", "v" * size),), answers=()) for size in sizes)
        self.storage.append(tuple(Entry(term=0, batch=batch) for batch in batches))
        last = self.storage.last_index()
        self.storage.save_snapshot(last, (), last + 1)
        self.storage.sync()

    def first_stored(self) -> int:
        while self.storage.reclaim_space():
            pass
        return self.storage.stored_log.first_index

    def used_bytes(self) -> int:
        return pages_in_use(self._connected.last) * PAGE_BYTES


@pytest.fixture
def replica(place, connected):
    replica = Replica(place, connected)
    yield replica
    replica.storage.close()


def test_growing_snapshot_takes_over_the_pages_of_a_released_log(replica) -> None:
    storage, value = replica.storage, "v" * 20_000
    storage.append((Entry(term=0, batch=Batch(changes=(("k/0.0/a", value),), answers=())),) * 600)
    storage.sync()
    before = replica.used_bytes()
    for last in (200, 400, 600):
        storage.save_snapshot(last, tuple((f"k/0.0/{each}", value) for each in range(last - 200, last)), last + 1)
        storage.sync()
        assert replica.used_bytes() < 1.1 * before


def test_held_entries_are_stored_but_not_part_of_the_raft_log(replica) -> None:
    replica.retention.hold([4], BOUND)
    replica.write([10] * 20)
    assert (replica.first_stored(), replica.storage.first_index()) == (4, 21)
    assert [row[0] for row in replica.storage.stored_log.rows(4, 20)] == list(range(4, 21))


def test_entries_are_deleted_once_every_archiver_has_them_or_is_forgotten(replica) -> None:
    replica.retention.hold([1, 5], BOUND)
    replica.write([10] * 20)
    for firsts, expected in (([1, 15], 1), ([9, 15], 9), ([15], 15), ([], 21)):
        replica.retention.hold(firsts, BOUND)
        assert replica.first_stored() == expected
    assert not replica.retention.releases


@pytest.mark.parametrize("hides_compacted", [False, True])
def test_held_entries_survive_a_restart_and_still_count_towards_the_bound(replica, hides_compacted) -> None:
    replica.retention.hold([1], BOUND)
    replica.write([10_000] * 150)
    replica.storage.close()
    replica.open()
    replica.retention.hold([1], BOUND)
    replica.storage.begin_retention(hides_compacted=hides_compacted)
    first = next(part.first for part in replica.storage.restored() if hasattr(part, "first"))
    assert first == replica.storage.first_index() == (151 if hides_compacted else 1)
    replica.write([10])
    assert replica.first_stored() == 1
    replica.write([10_000] * 100)
    assert replica.first_stored() == 252


SIZES = {
    "tiny": lambda _: 1,
    "half a page": lambda _: 2050,
    "a page": lambda _: 4050,
    "large": lambda _: 30_000,
    "mixed": lambda chance: int(2 ** chance.uniform(0, 14)),
}


@pytest.mark.parametrize("kind", SIZES)
def test_archiver_that_never_returns_gets_nearly_the_bound_and_no_more(replica, kind) -> None:
    chance, empty, peak = random.Random(1), replica.used_bytes(), 0
    replica.retention.hold([1], BOUND)
    while replica.first_stored() == 1:
        peak = max(peak, replica.used_bytes() - empty)
        replica.write([SIZES[kind](chance) for _ in range(200 if kind == "tiny" else 2)])
    assert 0.8 * BOUND < peak <= BOUND
    assert list(replica.retention.releases) == [Release(1, "limit")]
    replica.write([10])
    assert replica.first_stored() == replica.storage.first_index()


def test_archiver_at_the_bound_does_not_take_the_entries_of_another(replica) -> None:
    replica.retention.hold([1, 150], BOUND)
    replica.write([10_000] * 250)
    assert replica.first_stored() == 150


def test_entries_are_held_again_for_an_archiver_that_has_moved_on(replica) -> None:
    replica.retention.hold([1], BOUND)
    replica.write([10_000] * 250)
    assert replica.first_stored() == 251
    replica.retention.hold([240], BOUND)  # reports lag behind compaction
    replica.write([10] * 5)
    assert replica.first_stored() == 251


def test_nearly_full_disk_ends_the_retention(replica) -> None:
    replica.retention.hold([1], BOUND)
    replica.write([10] * 5)
    replica.retention.free_bytes = lambda: retention.FREE_BYTES_MIN - 1
    assert replica.first_stored() == 6
    assert list(replica.retention.releases) == [Release(1, "disk")]


def test_exhausted_quota_ends_the_retention(replica, connected) -> None:
    replica.retention.hold([1], BOUND)
    replica.write([10] * 5)
    connected.last.fail("COMMIT", sqlite3.SQLITE_FULL)
    with pytest.raises(DiskFullError):
        replica.write([10])
    replica.storage.sync()
    assert replica.first_stored() == 7


@pytest.mark.parametrize("seed", range(sized(25)))
def test_stored_log_has_no_hole_whatever_is_held_truncated_or_installed(replica, seed, monkeypatch) -> None:
    monkeypatch.setattr(log, "_DROPPED_PAGES", 1)
    chance, firsts = random.Random(seed), []
    for _ in range(100):
        storage = replica.storage
        before, last = storage.stored_log.first_index, storage.last_index()
        action = chance.choice(["write", "write", "write", "hold", "hold", "truncate", "install", "restart"])
        if action == "write":
            replica.write([chance.choice([1, 3000]) for _ in range(chance.randint(1, 20))])
        elif action == "hold":
            firsts = [chance.randint(max(1, last - 40), last + 3) for _ in range(chance.randint(0, 2))]
        elif action == "truncate":
            storage.append((Entry(term=0),))
            storage.sync()
            storage.truncate(last)
        elif action == "install":
            storage.install_snapshot(last + 5, 0, ())
        else:
            storage.close()
            replica.open()  # this verifies the whole log
        replica.retention.hold(firsts, 100 * BOUND)
        replica.storage.sync()
        replica.storage.reclaim_space()
        if action != "install":
            assert replica.storage.stored_log.first_index <= max(before, min(firsts, default=10**9))
