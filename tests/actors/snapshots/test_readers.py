"""How long snapshot updates and compaction wait for peers that read, or have read, the snapshot (Raft §7)."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from actors.snapshots.readers import (
    HELD_BACK_ENTRIES_MAX,
    HELD_BACK_MAX,
    IDLE_BYTES_MAX,
    PATIENCE,
    PATIENCE_ENTRIES,
    SnapshotReaders,
)
from tests.actors.samples import OTHER, PEER, index

EACH = PATIENCE_ENTRIES
"""The distance between snapshots, large enough that the limit on their number decides."""


@pytest.fixture
def readers() -> SnapshotReaders:
    return SnapshotReaders(index(0))


def told(readers: SnapshotReaders, count: int, *, each: int = EACH, since: int = 0) -> int:
    """Report that many snapshots, `each` entries apart, and return the index of the last."""
    for number in range(1, count + 1):
        readers.count_snapshot(index(since + number * each))
    return since + count * each


def reading_on(readers: SnapshotReaders, *, last_included: int = 100) -> SnapshotReaders:
    """Let the peer finish reading a snapshot up to `last_included`."""
    readers.note_chunk_read(PEER, index(last_included))
    readers.note_last_chunk_read(PEER, index(last_included), index(last_included))
    return readers


def keeps(readers: SnapshotReaders, first: int = 10**9) -> int:
    """Return the first retained index, given that compaction alone would retain from `first`."""
    return readers.kept_from(index(first))


def test_snapshot_updates_are_not_deferred_while_no_peer_reads_the_snapshot(readers: SnapshotReaders) -> None:
    assert not readers.are_waited_for
    assert keeps(readers, 7) == 7


def test_snapshot_updates_wait_for_a_reading_peer_until_its_last_chunk(readers: SnapshotReaders) -> None:
    readers.note_chunk_read(PEER, index(100))
    assert readers.are_waited_for
    readers.note_last_chunk_read(PEER, index(100), index(130))
    assert not readers.are_waited_for


def test_snapshot_updates_wait_for_all_peers_that_read_the_snapshot(readers: SnapshotReaders) -> None:
    for peer in (PEER, OTHER):
        readers.note_chunk_read(peer, index(100))
    readers.note_last_chunk_read(PEER, index(100), index(100))
    assert readers.are_waited_for, "the other reader is still active"


@pytest.mark.parametrize(("count", "waited"), [(PATIENCE, True), (PATIENCE + 1, False)])
def test_snapshot_reader_that_is_idle_for_too_many_snapshots_is_dropped(
    readers: SnapshotReaders, count: int, waited: bool
) -> None:
    readers.note_chunk_read(PEER, index(0))
    told(readers, count)
    assert readers.are_waited_for == waited


@pytest.mark.parametrize(("entries", "waited"), [(PATIENCE_ENTRIES, True), (PATIENCE_ENTRIES + 1, False)])
def test_idle_snapshot_reader_is_dropped_only_after_the_entry_limit_too(
    readers: SnapshotReaders, entries: int, waited: bool
) -> None:
    """Snapshots may be taken after each entry."""
    readers.note_chunk_read(PEER, index(500))
    told(readers, entries, each=1, since=500)
    assert readers.are_waited_for == waited


def test_reading_a_chunk_resets_the_idle_limit_of_a_snapshot_reader(readers: SnapshotReaders) -> None:
    last = 0
    for _ in range(3):
        readers.note_chunk_read(PEER, index(last))
        last = told(readers, PATIENCE, since=last)
    assert readers.are_waited_for


@pytest.mark.parametrize(("count", "waited"), [(HELD_BACK_MAX, True), (HELD_BACK_MAX + 1, False)])
def test_active_snapshot_reader_is_dropped_at_the_overall_limit_of_deferred_updates(
    readers: SnapshotReaders, count: int, waited: bool
) -> None:
    """The log grows for as long as the snapshot stays unchanged."""
    for number in range(1, count + 1):
        readers.note_chunk_read(PEER, index((number - 1) * EACH))
        readers.count_snapshot(index(number * EACH))
    assert readers.are_waited_for == waited


def test_overall_limit_for_snapshot_readers_resets_when_the_snapshot_advances(readers: SnapshotReaders) -> None:
    last = told(readers, HELD_BACK_MAX)
    readers.note_up_to_date(index(last))
    readers.note_chunk_read(PEER, index(last))
    readers.count_snapshot(index(last + HELD_BACK_ENTRIES_MAX + 1))
    assert readers.are_waited_for


# --- behind a snapshot that was read ---


def test_entries_after_a_snapshot_are_retained_for_its_reader(readers: SnapshotReaders) -> None:
    assert keeps(reading_on(readers)) == 101


def test_snapshot_reader_does_not_shrink_the_retention_margin(readers: SnapshotReaders) -> None:
    """The margin may reach further back than any reader needs."""
    assert keeps(reading_on(readers), 42) == 42


def test_fewer_entries_are_retained_as_a_snapshot_reader_catches_up(readers: SnapshotReaders) -> None:
    reading_on(readers).note_entries_read(PEER, index(150), index(200))
    assert keeps(readers) == 150


def test_entries_that_a_snapshot_reader_is_known_to_have_are_not_retained_again(readers: SnapshotReaders) -> None:
    """A restarted replicator no longer knows the peer's progress."""
    reading_on(readers).note_entries_read(PEER, index(150), index(200))
    readers.note_entries_read(PEER, index(101), index(200))
    assert keeps(readers) == 150


def test_no_entries_are_retained_for_a_peer_that_read_no_snapshot(readers: SnapshotReaders) -> None:
    """The margin serves such peers."""
    reading_on(readers).note_entries_read(OTHER, index(5), index(200))
    assert keeps(readers) == 101


def test_retained_entries_follow_the_snapshot_reader_that_is_furthest_behind(readers: SnapshotReaders) -> None:
    reading_on(readers).note_last_chunk_read(OTHER, index(70), index(200))
    assert keeps(readers) == 71


def test_no_entries_are_retained_for_a_peer_that_starts_another_snapshot(readers: SnapshotReaders) -> None:
    reading_on(readers).note_chunk_read(PEER, index(300))
    assert keeps(readers) == 10**9


@pytest.mark.parametrize(("count", "kept"), [(PATIENCE, 101), (PATIENCE + 1, 10**9)])
def test_no_entries_are_retained_for_a_snapshot_reader_that_stays_idle(
    readers: SnapshotReaders, count: int, kept: int
) -> None:
    reading_on(readers)
    told(readers, count, each=PATIENCE_ENTRIES // PATIENCE + 1, since=100)
    assert keeps(readers) == kept


def test_reading_entries_resets_the_idle_limit_for_retaining_the_log_for_a_catching_up_peer(
    readers: SnapshotReaders,
) -> None:
    reading_on(readers)
    last = 100
    for _ in range(3):
        last = told(readers, PATIENCE, each=100, since=last)
        readers.note_entries_read(PEER, index(101), index(last))
    assert keeps(readers) == 101


@pytest.mark.parametrize(("behind", "kept"), [(HELD_BACK_ENTRIES_MAX, 101), (HELD_BACK_ENTRIES_MAX + 1, 10**9)])
def test_no_entries_are_retained_for_an_active_snapshot_reader_that_is_too_far_behind(
    readers: SnapshotReaders, behind: int, kept: int
) -> None:
    reading_on(readers).count_snapshot(index(101 + behind))
    assert keeps(readers) == kept


def test_advancing_snapshot_keeps_the_entries_retained_for_a_catching_up_peer(readers: SnapshotReaders) -> None:
    reading_on(readers).note_up_to_date(index(5000))
    assert keeps(readers) == 101


def test_installing_a_leaders_snapshot_drops_all_snapshot_readers(readers: SnapshotReaders) -> None:
    reading_on(readers).note_chunk_read(OTHER, index(100))
    readers.restart(index(900))
    assert not readers.are_waited_for
    assert keeps(readers) == 10**9


@given(st.lists(st.tuples(st.integers(0, 4), st.booleans(), st.integers(1, 9)), max_size=40), st.integers(0, 500))
def test_snapshot_readers_never_cause_more_entries_to_be_compacted(
    steps: list[tuple[int, bool, int]], first: int
) -> None:
    """Every entry that would be retained without them is still retained."""
    readers, last = SnapshotReaders(index(0)), 100
    for kind, is_other, entries in steps:
        peer = OTHER if is_other else PEER
        last += entries
        match kind:
            case 0:
                readers.note_chunk_read(peer, index(last))
            case 1:
                readers.note_last_chunk_read(peer, index(last), index(last))
            case 2:
                readers.note_entries_read(peer, index(last), index(last))
            case 3:
                readers.count_snapshot(index(last))
            case _:
                readers.note_up_to_date(index(last))
        assert readers.kept_from(index(first)) <= first


def test_idle_snapshot_reader_does_not_make_large_values_accumulate(readers: SnapshotReaders) -> None:
    for number in range(1, 10):
        readers.note_chunk_read(PEER, index(number))
        assert not readers.count_snapshot(index(number), 2 * IDLE_BYTES_MAX), (
            "one large snapshot is no sign of idleness"
        )
    assert readers.count_snapshot(index(10), 1)
    assert not readers.are_waited_for
