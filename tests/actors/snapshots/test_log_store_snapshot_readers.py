"""Snapshot updates are deferred while peers read the snapshot, within limits for each reader and for all."""

from dataclasses import replace

import pytest

from actors.settings import Settings
from tests.actors.log_store_stage import RECORDS, SETTINGS, Store
from tests.actors.samples import OTHER, puts


def beginning(monkeypatch: pytest.MonkeyPatch, settings: Settings) -> Store:
    """Return a store that defers 5 snapshots and 10 entries at most, or 2 and 4 for an idle reader."""
    for name, value in {
        "HELD_BACK_MAX": 5,
        "HELD_BACK_ENTRIES_MAX": 10,
        "PATIENCE": 2,
        "PATIENCE_ENTRIES": 4,
    }.items():
        monkeypatch.setattr(f"actors.snapshots.readers.{name}", value)
    store = Store(settings)
    store.append(0, puts(1, 60))
    store.snapshot(10, *RECORDS)
    store.read(1, bytes_max=1)
    return store


@pytest.fixture
def short_limits(monkeypatch: pytest.MonkeyPatch) -> Store:
    return beginning(monkeypatch, SETTINGS)


@pytest.fixture
def stepping(monkeypatch: pytest.MonkeyPatch) -> Store:
    """The same, and each deferred snapshot is saved in a step of its own."""
    return beginning(monkeypatch, replace(SETTINGS, snapshot_entries=1))


def test_snapshot_updates_stop_waiting_for_an_idle_peer_that_is_reading_the_snapshot(short_limits: Store) -> None:
    for last in (12, 14):
        short_limits.snapshot(last, ("v/a", str(last)))
    assert short_limits.disk.snapshot_index() == 10
    short_limits.snapshot(16, ("v/a", "16"))
    assert (short_limits.disk.snapshot_index(), short_limits.image()["v/a"]) == (16, "16")


def test_snapshot_updates_wait_for_an_idle_reader_until_the_entry_limit_is_reached_too(short_limits: Store) -> None:
    for last in (11, 12, 13, 14):
        short_limits.snapshot(last)
    assert short_limits.disk.snapshot_index() == 10
    short_limits.snapshot(15)
    assert short_limits.disk.snapshot_index() == 15


def test_snapshot_updates_wait_longer_for_a_peer_that_makes_progress_reading_the_snapshot(short_limits: Store) -> None:
    (first,) = short_limits.given()
    for last in (12, 14):
        short_limits.snapshot(last)
    short_limits.read_on(first)
    for last in (16, 18):
        short_limits.snapshot(last)
    assert short_limits.disk.snapshot_index() == 10


def test_snapshot_updates_are_not_deferred_indefinitely_for_a_peer_reading_the_snapshot(short_limits: Store) -> None:
    """Otherwise the log would grow for as long as any peer reads."""
    (part,) = short_limits.given()
    for last in (12, 14, 16, 18, 20):
        short_limits.snapshot(last)
        short_limits.read(1, bytes_max=1)
    assert short_limits.disk.snapshot_index() == 10
    short_limits.snapshot(22)
    assert short_limits.disk.snapshot_index() == 22
    short_limits.given()
    short_limits.read_on(part)
    assert [(anew.last_included_index, anew.offset) for anew in short_limits.given()] == [(22, 0)]


def test_overdue_snapshot_updates_are_all_saved_even_if_another_peer_starts_reading_the_snapshot(
    stepping: Store,
) -> None:
    """Otherwise the log would grow by the same amount again with each new reader."""
    for last in (12, 14, 16, 18, 20, 22):
        stepping.snapshot(last, ("v/a", str(last)), ("v/b", str(last)))
        stepping.read(1, bytes_max=1)
    for _ in range(6):
        stepping.flush()
        stepping.read(1, bytes_max=1)
    assert stepping.disk.snapshot_index() == 22


def test_flush_messages_do_not_accumulate_while_deferred_snapshot_updates_are_saved(stepping: Store) -> None:
    """Each step yields to the messages in the mailbox, however much is written meanwhile."""
    for last in range(11, 19):
        stepping.snapshot(last, ("v/a", str(last)))
    (first,) = stepping.given()
    stepping.notes.take()
    stepping.read_on(first, bytes_max=1000)
    waiting: list[int] = []
    for number in range(6):
        stepping.append(60 + number, puts(1, 1, first=61 + number))
        waiting.append(len(stepping.notes.told))
        stepping.flush()
    assert max(waiting) <= 2


def test_snapshot_updates_wait_only_for_the_active_one_of_two_peers_reading_the_snapshot(short_limits: Store) -> None:
    for last in (12, 14, 16):
        short_limits.read(1, bytes_max=1, peer=OTHER)
        short_limits.snapshot(last)
    assert short_limits.disk.snapshot_index() == 10, "the update should wait for the active reader"
    (*_, part) = short_limits.given(OTHER)
    short_limits.read_on(part, bytes_max=1000, peer=OTHER)
    assert short_limits.disk.snapshot_index() == 16, "the idle reader should have been dropped by now"


# --- entries behind a snapshot that was read ---


@pytest.fixture
def reader(short_limits: Store) -> Store:
    """The same, after the reader was given the last chunk. The retention margin is 3."""
    (first,) = short_limits.given()
    short_limits.read_on(first, bytes_max=1000)
    return short_limits


def test_entries_after_a_snapshot_are_retained_for_the_peer_that_read_it(reader: Store) -> None:
    """Otherwise it would get one snapshot after another, as long as clients write fast."""
    for last in (15, 20):
        reader.snapshot(last)
    assert reader.ends() == (11, 20, 60)


def test_retained_entries_are_released_as_the_snapshot_reader_catches_up(reader: Store) -> None:
    reader.snapshot(15)
    reader.read(14)
    reader.snapshot(20)
    assert reader.ends() == (14, 20, 60)


def test_entries_in_flight_to_a_snapshot_reader_are_retained_too(reader: Store) -> None:
    """One lost datagram, and it would get the whole snapshot again."""
    reader.read(14, needed=12)
    reader.snapshot(20)
    assert reader.ends() == (12, 20, 60)


def test_entries_covered_by_the_snapshot_that_a_peer_read_are_not_retained_for_it(reader: Store) -> None:
    """A restarted replicator does not yet know how far the peer's log goes."""
    reader.read(14, needed=1)
    reader.snapshot(20)
    assert reader.ends() == (11, 20, 60)


def test_entries_are_not_retained_for_a_snapshot_reader_that_stays_idle(reader: Store) -> None:
    for last in (12, 14, 17):
        reader.snapshot(last)
    assert reader.ends() == (15, 17, 60)


def test_entries_are_not_retained_for_a_snapshot_reader_that_is_too_slow(reader: Store) -> None:
    for last in (15, 20, 25):
        reader.read(11)
        reader.snapshot(last)
    assert reader.ends() == (23, 25, 60)


def test_peer_that_read_no_snapshot_gets_only_the_usual_margin_of_retained_entries(reader: Store) -> None:
    reader.read(11, peer=OTHER)
    for last in (12, 14, 17):
        reader.snapshot(last)
    assert reader.ends() == (15, 17, 60)


def test_idle_limit_of_a_catching_up_peer_counts_from_the_latest_deferred_snapshot(reader: Store) -> None:
    """The stored snapshot may be much older while another peer reads it."""
    reader.read(1, bytes_max=1, peer=OTHER)
    (first,) = reader.given(OTHER)
    reader.snapshot(16)
    reader.read(11)
    for last in (17, 18, 19):
        reader.read(1, bytes_max=1, peer=OTHER)
        reader.snapshot(last)
    assert reader.disk.snapshot_index() == 10, "the update should wait for the other reader"
    reader.read_on(first, bytes_max=1000, peer=OTHER)
    reader.read(20, peer=OTHER)
    reader.snapshot(20)
    assert reader.ends() == (11, 20, 60)
