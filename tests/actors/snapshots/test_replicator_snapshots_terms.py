"""A snapshot transfer ends with its term or with the peer's disk, and its pending reads are ignored (Raft §7)."""

from tests.actors.replication.replicator_stage import TERM, shape
from tests.actors.snapshots.snapshot_stage import LAST, SnapshotStage, chunk


def test_stepping_down_ends_a_snapshot_transfer(stage: SnapshotStage) -> None:
    part = stage.begin()
    stage.step_down()
    assert stage.takes(part) == []
    stage.acknowledge(0)
    stage.heard()
    stage.ring()
    assert (stage.sent(), stage.appends, stage.reads.told) == ([], [], [])


def test_snapshot_chunk_read_after_a_step_down_is_not_sent(stage: SnapshotStage) -> None:
    stage.takes(stage.begin())
    stage.step_down()
    assert stage.gives() == []


def test_new_term_starts_with_entries_and_only_then_a_new_snapshot_transfer(stage: SnapshotStage) -> None:
    part = stage.go_on(stage.begin())
    stage.step_down()
    stage.lead_again(term=TERM + 2)
    assert stage.takes(part) == []
    stage.now += 0.001
    stage.reject(LAST + 1, next_prev=0)
    assert len(stage.reads.take()) == 1
    (anew,) = stage.give(chunk(0), term=TERM + 2)
    assert (anew.term, anew.offset) == (TERM + 2, 0)


def test_snapshot_chunk_read_for_a_peer_whose_disk_was_replaced_is_ignored(stage: SnapshotStage) -> None:
    """The peer has a new, empty disk, so replication restarts in the same term."""
    stage.takes(stage.begin())
    stage.lead_again()
    assert stage.gives() == []
    assert shape(stage.heartbeat()) == [(LAST + 1, 0)]


def test_chunk_read_for_the_old_disk_of_a_peer_does_not_continue_the_new_transfer(
    stage: SnapshotStage,
) -> None:
    first = stage.begin()
    stage.takes(first)
    stage.lead_again()
    stage.now += 0.001
    stage.reject(LAST + 1, next_prev=0)
    stage.reads.take()
    (anew,) = stage.give(chunk(0))
    assert stage.gives() == [], "a chunk read for the previous transfer must not be sent"
    assert stage.go_on(anew).offset == 2


def test_chunk_read_for_the_old_disk_of_a_peer_does_not_start_the_new_transfer(
    stage: SnapshotStage,
) -> None:
    """The log store replies in request order."""
    stage.takes(stage.begin())
    stage.lead_again()
    stage.now += 0.001
    stage.reject(LAST + 1, next_prev=0)
    assert stage.gives() == []
    assert [part.offset for part in stage.give(chunk(0))] == [0]


def test_reply_from_the_old_disk_of_a_peer_does_not_end_the_new_snapshot_transfer(
    stage: SnapshotStage,
) -> None:
    """Consensus does not pass it on, and anything that it passed on earlier precedes `Lead`."""
    first = stage.begin()
    stage.lead_again()
    stage.now += 0.001
    stage.reject(LAST + 1, next_prev=0)
    (anew,) = stage.give(chunk(0))
    assert stage.refuses(first) == []
    assert stage.go_on(anew).offset == 2
