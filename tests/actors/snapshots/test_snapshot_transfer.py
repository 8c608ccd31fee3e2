"""The state of a snapshot transfer: the chunk in flight, the next one, and the limit on immediate retries."""

import pytest

from actors.snapshots.transfer import RESENT_AT_ONCE_MAX, SnapshotTransfer
from messages.codec import records_checksum
from messages.ids import Term
from messages.replicator import ChunkAcknowledged
from messages.snapshot import Chunk, Record
from tests.actors.samples import at, index

RECORDS: tuple[Record, ...] = tuple((f"v/{number}", str(number)) for number in range(6))


def part(start: int, end: int, *, last: int = 10) -> Chunk:
    return Chunk(
        last_included_index=index(last),
        last_included_term=Term(1),
        offset=start,
        records=RECORDS[start:end],
        done=end == len(RECORDS),
    )


def taken(offset: int, *, last: int = 10, sent_at: float = 1.0) -> ChunkAcknowledged:
    return ChunkAcknowledged(last_included_index=index(last), offset=offset, sent_at=at(sent_at), at=at(9.0))


@pytest.fixture
def transfer() -> SnapshotTransfer:
    """Return a transfer whose first chunk, of two records, was sent at 1.0."""
    transfer = SnapshotTransfer()
    transfer.proceed(part(0, 2))
    transfer.sent(at(1.0))
    return transfer


def test_snapshot_transfer_begins_with_the_first_chunk() -> None:
    transfer = SnapshotTransfer()
    assert transfer.fits(part(0, 2))
    assert not transfer.fits(part(2, 4))


def test_snapshot_transfer_accepts_the_next_chunk_or_the_first_of_any_snapshot(transfer: SnapshotTransfer) -> None:
    assert transfer.fits(part(2, 4))
    assert transfer.fits(part(0, 2))
    assert transfer.fits(part(0, 2, last=12))


def test_snapshot_transfer_rejects_chunks_that_do_not_continue_it(transfer: SnapshotTransfer) -> None:
    assert not transfer.fits(part(1, 3))
    assert not transfer.fits(part(4, 6))
    assert not transfer.fits(part(2, 4, last=12))


def test_snapshot_chunk_checksum_covers_all_records_up_to_the_end_of_the_chunk(transfer: SnapshotTransfer) -> None:
    first = records_checksum(RECORDS[:2], 0)
    assert transfer.checksum == first
    transfer.proceed(part(2, 5))
    assert transfer.checksum == records_checksum(RECORDS[2:5], first)
    transfer.proceed(part(0, 2, last=12))
    assert transfer.checksum == first


def test_snapshot_transfer_restarts_when_the_peer_replies_to_the_current_chunk_with_offset_zero(
    transfer: SnapshotTransfer,
) -> None:
    transfer.proceed(part(2, 5))
    transfer.sent(at(2.0))
    assert transfer.must_restart(taken(0, sent_at=2.0))
    assert not transfer.must_restart(taken(0, sent_at=1.0)), "this is a reply to an earlier chunk"
    assert not transfer.must_restart(taken(0, sent_at=2.0, last=12))
    assert not transfer.must_restart(taken(2, sent_at=2.0))


def test_lost_snapshot_chunk_is_retried_a_bounded_number_of_times_and_then_waits_for_the_peer(
    transfer: SnapshotTransfer,
) -> None:
    waits = []
    for _ in range(RESENT_AT_ONCE_MAX + 2):
        transfer.lost()
        waits.append(transfer.is_waiting)
        transfer.sent(at(2.0))
        assert not transfer.is_waiting
    assert waits == [False] * RESENT_AT_ONCE_MAX + [True, True]


def test_retry_count_resets_for_the_next_snapshot_chunk(transfer: SnapshotTransfer) -> None:
    for _ in range(RESENT_AT_ONCE_MAX + 1):
        transfer.lost()
    transfer.proceed(part(2, 5))
    assert not transfer.is_waiting
    transfer.lost()
    assert not transfer.is_waiting


def test_snapshot_transfer_has_no_current_chunk_before_the_first() -> None:
    with pytest.raises(AssertionError, match="first chunk"):
        _ = SnapshotTransfer().chunk
