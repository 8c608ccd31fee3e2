"""A follower gets the snapshot instead of retained entries if that is much smaller."""

import pytest

from actors.settings import Settings
from messages.entry import characters_in
from tests.actors.log_store_stage import Store
from tests.actors.samples import puts

ENTRIES = puts(1, 100)
LOG_BYTES = characters_in(ENTRIES)


def store_with(snapshot_bytes: int, *, lag_bytes: int = 10, is_restarted: bool = False) -> Store:
    store = Store(Settings(snapshot_lag_bytes=lag_bytes))
    for after, entry in enumerate(ENTRIES):
        store.disk.append((entry,)) if is_restarted else store.append(after, (entry,))
    store.append(100, puts(2, 1, first=101))
    store.snapshot(100, ("v", "x" * (snapshot_bytes - 1)))
    return store


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize(
    ("share", "first", "gets_snapshot"), [(0.45, 1, True), (0.55, 1, False), (0.2, 50, True), (0.3, 50, False)]
)
def test_snapshot_is_sent_if_it_is_at_most_half_the_missing_log(share, first, gets_snapshot, is_restarted) -> None:
    store = store_with(int(share * LOG_BYTES), is_restarted=is_restarted)
    store.read(first)
    assert bool(store.given()) == gets_snapshot


@pytest.mark.parametrize("lag_bytes", [0, LOG_BYTES + 1])
def test_short_log_is_sent_however_small_the_snapshot_is(lag_bytes) -> None:
    store = store_with(2, lag_bytes=lag_bytes)
    store.read(1)
    assert store.given() == []


def test_follower_that_has_read_the_snapshot_continues_with_the_log() -> None:
    store = store_with(2)
    store.read(1)
    assert [chunk.done for chunk in store.given()] == [True]
    store.append(101, puts(2, 100, first=102))
    store.snapshot(201)
    store.read(101)
    assert store.given() == []
