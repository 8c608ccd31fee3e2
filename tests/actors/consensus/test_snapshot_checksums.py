"""A snapshot is installed only if it is intact: the checksum of each chunk covers all chunks so far."""

from dataclasses import replace

from messages.wire import InstallSnapshot
from tests.actors.consensus.builders import B
from tests.actors.consensus.driver import follower
from tests.actors.consensus.received_snapshots import TERMS, delivered_chunks, is_installed, offsets, refusals
from tests.actors.consensus.snapshot_builders import sent_again, snapshot, state


def damaged(part: InstallSnapshot) -> InstallSnapshot:
    (name, content), *others = part.records
    return replace(part, records=((name, content + "x"), *others))


def test_snapshot_chunk_with_a_wrong_checksum_is_rejected() -> None:
    replica = follower()
    replica.hears(*(damaged(part) for part in snapshot(B, *TERMS, term=3)))
    assert (offsets(replica), refusals(replica), delivered_chunks(replica)) == ([0], ["checksum"], [])


def test_snapshot_transfer_restarts_after_a_wrong_checksum() -> None:
    """The checksum covers all chunks, so an earlier one may be the damaged one."""
    replica = follower()
    parts = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(parts[0], damaged(parts[1]), sent_again(parts[1], at=5.0))
    assert offsets(replica) == [1, 0, 0]
    replica.hears(*(sent_again(part, at=10.0 + part.offset) for part in parts))
    assert is_installed(replica)


def test_snapshot_chunk_is_rejected_if_the_earlier_chunks_differ_from_the_leaders() -> None:
    """Each chunk may be valid on its own."""
    replica = follower()
    others = (*state(*TERMS)[:3], ("v/another", "x"), ("v/one more", "x"))
    first, *_ = snapshot(B, *TERMS, term=3, each=4, records=others)
    second = snapshot(B, *TERMS, term=3, each=4, records=(*state(*TERMS), ("v/one more", "x")))[1]
    replica.hears(first, second)
    assert (offsets(replica), refusals(replica)) == ([4, 0], ["checksum"])
