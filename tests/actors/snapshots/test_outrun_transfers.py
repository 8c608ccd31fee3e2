"""The limits in bytes on the changes and the log that a leader keeps for a follower that is slower than the writes."""

from random import Random

import pytest

from actors.settings import Settings
from messages.log_store import DiskSpaceSampled
from tests.actors.log_store_stage import Store
from tests.actors.samples import put
from tests.sizes import sized

VALUE = "v" * 10_000
RECORDS, SPARE, MARGIN = 100, 8, 50
"""The snapshot's size, and the margins in memory and in the log, as multiples of `VALUE`."""


def store_with(**settings):
    limits = {"snapshot_window_bytes": len(VALUE), "snapshot_margin_bytes": MARGIN * len(VALUE)}
    store = Store(Settings(snapshot_margin=0, **limits | settings))
    for key in range(RECORDS):
        write(store, key)
    return store


def write(store, key):
    last = store.disk.last_index()
    store.append(last, (put(1, str(key), value=VALUE),))
    store.snapshot(last + 1, (f"v/{key % RECORDS}", VALUE))
    store.flush()


@pytest.mark.parametrize(
    ("settings", "limit"),
    [({"snapshot_bytes": 1}, RECORDS + SPARE), ({}, RECORDS + MARGIN), ({"snapshot_window_bytes": 0}, 190)],
    ids=["changes", "log of changes that are merged", "no window"],
)
def test_transfer_starts_over_once_it_holds_back_more_than_the_snapshot_and_a_margin(settings, limit):
    store, held = store_with(**settings), []
    store.read(1)
    for number in range(190):
        if number % 10 == 0:
            store.read_on(*store.given())
        write(store, number % 2)
        held.append(store.disk.last_index() - store.disk.snapshot_index())
    assert max(held) == pytest.approx(limit, abs=2)
    assert len(store.audit.events("snapshot.outrun")) == (limit < 190)


@pytest.mark.parametrize(("writes_per_read", "is_dropped"), [(1, False), (2, True)])
def test_log_after_a_snapshot_is_kept_until_the_follower_lags_by_the_snapshot_and_a_margin(writes_per_read, is_dropped):
    store, kept = store_with(), []
    store.read(1)
    while not (chunk := store.given()[0]).done:
        store.read_on(chunk)
    for number in range(500):
        if (needed := RECORDS + 1 + number // writes_per_read) >= store.disk.first_index():
            store.read(needed, count_max=1)
        write(store, number)
        kept.append(store.disk.last_index() - store.disk.first_index())
    assert max(kept) == pytest.approx(RECORDS + MARGIN if is_dropped else 0, abs=2)
    assert len(store.audit.events("snapshot.outrun")) == is_dropped


def test_transfer_that_is_faster_than_the_log_completes_although_small_entries_change_a_large_value():
    store = store_with(snapshot_bytes=1)
    store.read(1)
    for number in range(RECORDS - 1):
        last = store.disk.last_index()
        store.append(last, (put(1, "bit", value="1"),))
        store.snapshot(last + 1, (f"v/bitmap{number % 2}", 5 * VALUE))
        store.flush()
        store.read_on(*store.given())
    assert store.given()[0].done


def test_transfer_holds_back_only_the_last_copy_of_a_large_value():
    store = store_with(snapshot_bytes=1)
    store.read(1)
    saved = len(store.audit.events("snapshot.saved"))
    for number in range(RECORDS - 1):
        last = store.disk.last_index()
        store.append(last, (put(1, "bit", value="1"),))
        store.snapshot(last + 1, ("v/bitmap", f"{number}{5 * VALUE}"))
        store.flush()
        store.read_on(*store.given())
    store.flush()
    assert store.disk.snapshot_index() == last + 1
    assert len(store.audit.events("snapshot.saved")) == saved + 1


class Joining:
    """A leader whose disk has space for `space` entries, and a follower that starts to read its snapshot.

    Each write checks the limits on disk and memory, and that the stored snapshot is the state at its index.
    """

    def __init__(self, space, keys):
        self.store, self.space, self.keys = store_with(snapshot_bytes=1), space, keys
        self.states = {RECORDS: self.store.image()}
        self.needed = RECORDS + 1
        self.store.read(1)

    @property
    def is_dropped(self):
        return bool(self.store.audit.events("snapshot.outrun"))

    def write(self, count=1):
        store = self.store
        for _ in range(count):
            first, saved, last = store.ends()
            free = self.space - (last + 1 - first)
            assert free > 0
            assert store.image() == self.states[saved]
            held = [each for step in store.actor._snapshots._held_back for each in step.changes.values() if each]
            assert len(held) <= RECORDS + SPARE + 2
            if last % 3 == 0:
                store.actor.on_receive(DiskSpaceSampled(free_bytes=free * len(VALUE)))
            name, content = f"v/{last % self.keys}", None if last % 17 == 0 else f"{last}{VALUE}"
            self.states[last + 1] = {key: each for key, each in (self.states[last] | {name: content}).items() if each}
            store.append(last, (put(1, name, value=VALUE),))
            store.snapshot(last + 1, (name, content))
            store.flush()
            store.flush()

    def transfer(self, writes_per_chunk):
        while not self.is_dropped and not (chunk := self.store.given()[0]).done:
            self.store.read_on(chunk)
            self.write(writes_per_chunk)

    def catch_up(self, entries_per_write):
        while not self.is_dropped and self.needed <= self.store.disk.last_index():
            assert self.needed >= self.store.disk.first_index()
            self.store.read(int(self.needed), count_max=1)
            self.needed += entries_per_write
            self.write()


@pytest.mark.parametrize("seed", range(sized(50)))
def test_follower_that_can_follow_the_writes_joins_although_its_snapshot_is_slower_than_the_log(seed):
    rng = Random(seed)
    joining = Joining(space=3000, keys=rng.randint(1, 2 * SPARE - 1))
    joining.transfer(rng.randint(2, 6))
    joining.write(rng.randrange(400))  # while it installs the snapshot
    joining.catch_up(rng.randint(2, 9))
    assert not joining.is_dropped


@pytest.mark.parametrize("space", [20, 100, 200, 400, 800])
@pytest.mark.parametrize("writes_per_chunk", [1, 9])
def test_follower_is_given_up_before_the_leaders_disk_is_full(space, writes_per_chunk):
    joining = Joining(space, keys=2)
    joining.transfer(writes_per_chunk)
    joining.write(space)
    assert joining.is_dropped
    assert joining.store.disk.first_index() > joining.store.disk.last_index()


@pytest.mark.parametrize("spare", [5, 10, 25, MARGIN + 5])
@pytest.mark.parametrize("keys", [2, 15, 1000])
def test_follower_joins_a_leader_with_a_small_disk_if_its_log_fits(spare, keys):
    joining = Joining(space=RECORDS + spare, keys=keys)
    joining.transfer(1)
    joining.catch_up(2)
    assert not joining.is_dropped


def test_kept_log_is_released_without_a_write_when_the_disk_fills():
    joining = Joining(space=3000, keys=2)
    joining.write(20)
    joining.store.actor.on_receive(DiskSpaceSampled(free_bytes=len(VALUE)))
    for _ in range(20):
        joining.store.flush()
    assert joining.store.disk.first_index() > joining.store.disk.last_index()


def test_changes_that_fit_in_memory_are_saved_in_small_steps():
    joining = Joining(space=3000, keys=2 * SPARE - 1)
    joining.transfer(1)
    joining.catch_up(2)
    assert max(each["changes"] for each in joining.store.audit.events("snapshot.saved")) <= 2


def test_ample_disk_space_does_not_lift_the_limit_on_memory():
    joining = Joining(space=10**9, keys=1000)
    joining.transfer(3)
    assert joining.is_dropped


def test_follower_that_keeps_falling_behind_gets_a_newer_snapshot_despite_ample_disk_space():
    joining = Joining(space=10**9, keys=2)
    joining.transfer(1)
    assert not joining.is_dropped
    joining.catch_up(0.25)
    assert joining.store.disk.last_index() - joining.needed < 5 * RECORDS + MARGIN
