"""A peer that lacks compacted entries gets the snapshot, chunk by chunk (Raft §7)."""

from messages.codec import records_checksum
from messages.log_store import ReadChunk
from messages.wire import InstallSnapshot
from tests.actors.replication.replicator_stage import SETTINGS, TERM, shape
from tests.actors.samples import ME, PEER
from tests.actors.snapshots.snapshot_stage import LAST, RECORDS, SnapshotStage, chunk


def test_peer_that_lacks_compacted_entries_gets_the_first_snapshot_chunk(stage: SnapshotStage) -> None:
    part = stage.begin()
    assert part == InstallSnapshot(
        src=ME,
        dst=PEER,
        leader=ME,
        term=part.term,
        last_included_index=chunk(0).last_included_index,
        last_included_term=chunk(0).last_included_term,
        offset=part.offset,
        records=RECORDS[:2],
        checksum=records_checksum(RECORDS[:2], 0),
        done=False,
        at=part.at,
    )
    assert (part.term, part.offset, part.at) == (TERM, 0, stage.now)
    assert [(event["peer"], event["last_included"]) for event in stage.audit.events("snapshot.sent")] == [(PEER, LAST)]


def test_next_snapshot_chunk_is_read_when_the_previous_one_is_accepted(stage: SnapshotStage) -> None:
    part = stage.begin()
    assert stage.parts.told == []
    (wanted,) = stage.takes(part)
    assert wanted == ReadChunk(
        peer=PEER,
        term=part.term,
        last_included_index=part.last_included_index,
        offset=2,
        after=RECORDS[1][0],
        bytes_max=SETTINGS.part_bytes,
    )


def test_snapshot_chunks_are_sent_in_order_with_one_in_flight(stage: SnapshotStage) -> None:
    first = stage.begin()
    second = stage.go_on(first)
    last = stage.go_on(second)
    parts = (first, second, last)
    assert [(part.offset, part.records, part.done) for part in parts] == [
        (0, RECORDS[:2], False),
        (2, RECORDS[2:4], False),
        (4, RECORDS[4:], True),
    ]
    assert [part.checksum for part in parts] == [
        records_checksum(RECORDS[:2], 0),
        records_checksum(RECORDS[2:4], first.checksum),
        records_checksum(RECORDS[4:], second.checksum),
    ]
    assert stage.parts.told == [], "no chunk may be read after the last"


def test_no_entries_are_sent_or_read_during_a_snapshot_transfer(stage: SnapshotStage) -> None:
    part = stage.begin()
    assert stage.replicate(3) == []
    assert stage.acknowledge(0) == []
    stage.takes(part)
    assert stage.replicate(1) == []
    stage.gives()
    assert (stage.reads.told, stage.appends) == ([], [])


def test_entries_follow_from_the_snapshot_index_once_the_peer_has_installed_it(stage: SnapshotStage) -> None:
    stage.go_on(stage.go_on(stage.begin()))
    stage.replicate(2)
    stage.acknowledge(LAST)
    assert shape(stage.read()) == [(LAST, 3)]
    assert stage.sent() == []


def test_entries_written_during_a_snapshot_transfer_are_streamed_after_it(stage: SnapshotStage) -> None:
    stage.go_on(stage.go_on(stage.begin()))
    stage.acknowledge(LAST)
    stage.read()
    assert shape(stage.replicate(1)) == [(LAST + 1, 1)], "the entry should be sent without waiting for a reply"


def test_snapshot_transfer_ends_if_the_peer_already_has_its_last_entry(stage: SnapshotStage) -> None:
    """The peer reports this in its reply to the first chunk."""
    part = stage.begin()
    stage.acknowledge(LAST)
    stage.read()
    stage.takes(part)
    assert (stage.parts.told, stage.sent()) == ([], [])
    assert shape(stage.replicate(1)) == [(LAST + 1, 1)]


def test_acknowledgement_below_the_snapshot_index_does_not_end_the_transfer(stage: SnapshotStage) -> None:
    part = stage.begin()
    stage.acknowledge(3)
    assert stage.reads.told == []
    assert len(stage.takes(part)) == 1


def test_append_rejections_during_a_snapshot_transfer_are_ignored(stage: SnapshotStage) -> None:
    """They are replies to appends from before the transfer."""
    part = stage.begin()
    assert stage.reject(LAST, next_prev=5) == []
    assert (stage.reads.told, stage.sent()) == ([], [])
    stage.takes(part)
    assert stage.reject(5, next_prev=0) == []
    assert [sent.offset for sent in stage.gives()] == [2]
    assert stage.reads.told == []


# --- what does not fit -------------------------------------------------------------------------------------------


def test_rejected_snapshot_chunk_restarts_the_transfer(stage: SnapshotStage) -> None:
    """For example, the peer has restarted and lost the earlier chunks."""
    part = stage.go_on(stage.begin())
    stage.refuses(part)
    assert stage.wanted() == [(LAST, 0, "")]
    (again,) = stage.give(chunk(0))
    assert (again.offset, again.checksum) == (0, records_checksum(RECORDS[:2], 0))
    assert stage.go_on(again).offset == 2


def test_rejection_of_an_earlier_snapshot_chunk_is_ignored(stage: SnapshotStage) -> None:
    first = stage.begin()
    stage.go_on(first)
    assert stage.refuses(first) == []
    assert stage.sent() == []


def test_duplicate_chunk_reply_reads_the_next_snapshot_chunk_only_once(stage: SnapshotStage) -> None:
    part = stage.begin()
    stage.takes(part)
    stage.takes(part)
    assert stage.wanted() == [(LAST, 2, "v/1")]
    stage.give(chunk(2))
    assert stage.takes(part) == []


def test_snapshot_chunk_read_twice_is_sent_once(stage: SnapshotStage) -> None:
    stage.takes(stage.begin())
    assert len(stage.give(chunk(2))) == 1
    assert stage.give(chunk(2)) == []


def test_snapshot_chunk_read_out_of_order_is_not_sent(stage: SnapshotStage) -> None:
    stage.takes(stage.begin())
    assert stage.give(chunk(4)) == []
    assert [part.offset for part in stage.gives()] == [2]


def test_replicator_reads_nothing_after_the_last_snapshot_chunk(stage: SnapshotStage) -> None:
    """The peer acknowledges the whole snapshot once it is durable."""
    last = stage.go_on(stage.go_on(stage.begin()))
    assert stage.takes(last) == []
    assert stage.replicate(1) == []
    stage.acknowledge(LAST)
    assert shape(stage.read()) == [(LAST, 2)]


def test_chunk_reply_for_another_snapshot_is_ignored(stage: SnapshotStage) -> None:
    part = stage.begin()
    assert stage.wants(2, sent_at=float(part.at), last=LAST - 5) == []
    assert stage.wants(0, sent_at=float(part.at), last=LAST - 5) == []
    assert len(stage.takes(part)) == 1


def test_superseded_snapshot_is_replaced_by_the_new_one_from_its_first_chunk(stage: SnapshotStage) -> None:
    """The log store stopped waiting for this reader, and returns the first chunk of the new snapshot."""
    part = stage.go_on(stage.begin())
    stage.takes(part)
    records = tuple((f"v/new {number}", "x") for number in range(6))
    (anew,) = stage.give(chunk(0, last=LAST + 1, records=records))
    assert (anew.last_included_index, anew.offset, anew.records) == (LAST + 1, 0, records[:2])
    assert anew.checksum == records_checksum(records[:2], 0)
    stage.wanted()
    assert stage.takes(part) == [], "a reply for the old snapshot must be ignored"
    stage.takes(anew)
    assert stage.wanted() == [(LAST + 1, 2, "v/new 1")]


def test_snapshot_chunk_read_for_another_term_is_not_sent(stage: SnapshotStage) -> None:
    stage.takes(stage.begin())
    assert stage.give(chunk(2), term=TERM - 1) == []


def test_snapshot_returned_for_an_outdated_log_read_is_not_sent(
    stage: SnapshotStage,
) -> None:
    """The peer has meanwhile reported a longer log than expected."""
    stage.catch_up(last=LAST)
    assert stage.give(chunk(0)) == []
    assert shape(stage.replicate(1)) == [(LAST + 1, 1)]


def test_peer_that_falls_behind_compaction_while_streaming_gets_the_snapshot(stage: SnapshotStage) -> None:
    """The replicator stops waiting for the entries in flight."""
    stage.catch_up(last=4)
    stage.replicate(20)
    assert len(stage.reads.take()) == 1
    (part,) = stage.give(chunk(0, last=15))
    stage.acknowledge(9)
    assert stage.reads.told == []
    assert len(stage.takes(part)) == 1
