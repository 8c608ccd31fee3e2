"""The limits in bytes on the changes and the log that a leader keeps for a follower that is slower than the writes."""

import pytest

from actors.settings import Settings
from tests.actors.log_store_stage import Store
from tests.actors.samples import put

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
