"""A follower receives a snapshot chunk by chunk, in order, and installs all of it or none (Raft §7, Figure 13)."""

import pytest

from messages.consensus import RefuseSnapshots
from messages.ids import NodeId
from messages.log_store import StoreChunk
from messages.snapshot import Chunk
from messages.state_machine import LoadChunk
from messages.wire import AppendAccepted, SnapshotReply
from tests.actors.consensus.builders import A, B, C
from tests.actors.consensus.driver import follower
from tests.actors.consensus.received_snapshots import TERMS, delivered_chunks, is_installed, offsets, refusals
from tests.actors.consensus.snapshot_builders import sent_again, snapshot, wants

# --- parts in order ----------------------------------------------------------------------------------------------


def test_reply_to_each_snapshot_chunk_requests_the_next_offset() -> None:
    replica = follower(1, term=3)
    first, second, *_ = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(first)
    (reply,) = replica.says(SnapshotReply)
    assert (reply.src, reply.leader, reply.term, reply.at) == (A, B, 3, first.at)
    assert wants(reply) == (B, 5, 1)
    replica.hears(second)
    assert offsets(replica) == [2]


def test_snapshot_chunks_go_to_the_log_store_and_the_state_machine_as_they_arrive() -> None:
    replica = follower(1, term=3)
    replica.auto_sync = False
    for part in snapshot(B, *TERMS, term=3, each=2):
        replica.hears(part)
        chunk = Chunk(
            last_included_index=part.last_included_index,
            last_included_term=part.last_included_term,
            offset=part.offset,
            records=part.records,
            done=part.done,
        )
        assert replica.log_store.only(StoreChunk) == [StoreChunk(chunk=chunk)]
        assert replica.state_machine.only(LoadChunk) == [LoadChunk(chunk=chunk)]
        replica.log_store.take()
        replica.state_machine.take()


def test_last_snapshot_chunk_is_acknowledged_once_the_snapshot_has_replaced_the_log() -> None:
    replica = follower(1, term=3)
    *others, last = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(*others)
    assert not is_installed(replica)
    replica.wire.take()
    replica.hears(last)
    assert is_installed(replica)
    (answer,) = replica.wire.take()
    assert isinstance(answer, AppendAccepted)
    assert (answer.dst, answer.match_index, answer.commit_index, answer.at) == (B, 5, 5, last.at)


def test_snapshot_is_not_completed_while_snapshots_are_refused() -> None:
    replica = follower(1, term=3)
    *others, last = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(*others)
    replica.tell(RefuseSnapshots(is_on=True))
    replica.hears(last)
    assert not is_installed(replica)
    replica.tell(RefuseSnapshots(is_on=False))
    replica.hears(last)
    assert is_installed(replica)


def test_snapshot_of_an_outvoted_leader_is_refused_and_that_of_another_is_not() -> None:
    for outvoted in (B, C):
        replica = follower(1, term=3)
        replica.tell(RefuseSnapshots(is_on=False, senders=(outvoted,)))
        replica.hears(*snapshot(B, *TERMS, term=3, each=1))
        assert is_installed(replica) == (outvoted != B)


def test_snapshot_of_one_chunk_is_installed_at_once() -> None:
    replica = follower(1, term=3)
    replica.hears(*snapshot(B, *TERMS, term=3))
    assert is_installed(replica)
    assert replica.log_terms == list(TERMS)


def test_installed_snapshot_is_acknowledged_only_when_it_is_durable() -> None:
    """Raft Figure 2: the leader would count what a crash of this replica loses."""
    replica = follower(1, term=3)
    replica.auto_sync = False
    replica.hears(*snapshot(B, *TERMS, term=3))
    replica.disk_hears()
    assert replica.says(AppendAccepted) == []
    replica.disk()
    assert [answer.match_index for answer in replica.says(AppendAccepted)] == [5]


# --- parts out of order ------------------------------------------------------------------------------------------


def test_duplicate_snapshot_chunk_gets_a_second_reply_but_is_stored_once() -> None:
    """The first reply may have been lost."""
    replica = follower(1, term=3)
    first, *_ = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(first, first, sent_again(first, at=5.0))
    assert offsets(replica) == [1, 1, 1]
    assert delivered_chunks(replica) == [(0, False)]


def test_duplicate_last_snapshot_chunk_is_acknowledged_again() -> None:
    replica = follower(1, term=3)
    parts = snapshot(B, *TERMS, term=3, each=2)
    replica.hears(*parts, sent_again(parts[-1], at=9.0), parts[0])
    assert [(answer.match_index, answer.at) for answer in replica.says(AppendAccepted)] == [
        (5, 2.0),
        (5, 9.0),
        (5, 1.0),
    ]
    assert delivered_chunks(replica) == [(0, False), (2, True)]


def test_stale_copy_of_an_earlier_snapshot_chunk_is_dropped() -> None:
    """The leader already knows that it arrived, so a reply would be outdated."""
    replica = follower(1, term=3)
    first, second, third, _ = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(sent_again(first, at=10.0), sent_again(second, at=11.0), sent_again(third, at=12.0))
    replica.wire.take()
    replica.hears(first, sent_again(second, at=11.5))
    assert replica.wire.take() == []
    assert refusals(replica) == ["stale", "stale"]
    assert delivered_chunks(replica) == [(0, False), (1, False), (2, False)]


def test_delayed_first_snapshot_chunk_does_not_restart_the_transfer() -> None:
    replica = follower(1, term=3)
    parts = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(*parts[:3], sent_again(parts[0], at=2.5), parts[3])
    assert is_installed(replica)


def test_out_of_order_snapshot_chunk_makes_the_leader_restart_the_transfer() -> None:
    """For example, this replica has restarted and lost the earlier chunks."""
    replica = follower(1, term=3)
    parts = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(parts[1])
    assert [wants(reply) for reply in replica.says(SnapshotReply)] == [(B, 5, 0)]
    assert refusals(replica) == ["out_of_order"]
    assert delivered_chunks(replica) == []


@pytest.mark.parametrize("gap", [2, 3])
def test_only_the_first_snapshot_chunk_is_accepted_after_a_gap(gap: int) -> None:
    replica = follower(1, term=3)
    parts = snapshot(B, *TERMS, term=3, each=1)
    replica.hears(parts[0], sent_again(parts[gap], at=8.0), sent_again(parts[1], at=9.0))
    assert offsets(replica) == [1, 0, 0]
    replica.hears(*(sent_again(part, at=10.0 + part.offset) for part in parts))
    assert is_installed(replica)


def test_follower_accepts_a_snapshot_transfer_that_the_leader_restarts() -> None:
    replica = follower(1, term=3)
    first, second, _, _ = snapshot(B, *TERMS, term=3, each=1)
    again = snapshot(B, *TERMS, term=3, each=3, at=10.0)
    replica.hears(first, second, *again)
    assert offsets(replica) == [1, 2, 3]
    assert is_installed(replica)


# --- parts of different snapshots --------------------------------------------------------------------------------


def test_snapshot_chunks_of_two_leaders_never_mix() -> None:
    """The contents may be equal, but C may split or order its snapshot differently."""
    replica = follower(1, term=3)
    replica.hears(snapshot(B, *TERMS, term=3, each=1)[0])
    replica.wire.take()
    theirs = snapshot(C, *TERMS, term=4, each=1, at=50.0)
    replica.hears(theirs[1])
    assert [wants(reply) for reply in replica.says(SnapshotReply)] == [(C, 5, 0)]
    replica.hears(*theirs)
    assert is_installed(replica)


@pytest.mark.parametrize("src", [B, C])
def test_snapshot_chunk_from_a_newer_term_is_not_stale_whatever_its_send_time(src: NodeId) -> None:
    """Clocks start at arbitrary values, and a restarted leader has a new one."""
    replica = follower(1, term=3)
    replica.hears(snapshot(B, *TERMS, term=3, each=1, at=100.0)[0], *snapshot(src, *TERMS, term=4, each=1, at=1.0))
    assert is_installed(replica)


def test_snapshot_chunks_from_two_terms_of_the_same_leader_never_mix() -> None:
    replica = follower(1, term=3)
    replica.hears(snapshot(B, *TERMS, term=3, each=1)[0])
    replica.hears(snapshot(B, *TERMS, term=5, each=1)[1])
    assert offsets(replica) == [1, 0]


def test_chunks_of_two_snapshots_of_one_leader_never_mix() -> None:
    """The leader has taken a newer snapshot, after it stopped waiting for this follower."""
    replica = follower(1, term=3)
    replica.hears(snapshot(B, *TERMS, term=3, each=1)[0])
    later = snapshot(B, *TERMS, 3, term=3, each=1, at=20.0)
    replica.hears(later[1])
    assert offsets(replica) == [1, 0]
    replica.hears(*(sent_again(part, at=30.0 + part.offset) for part in later))
    assert replica.log_terms == [*TERMS, 3]


def test_first_chunk_of_a_later_snapshot_replaces_the_partial_earlier_one() -> None:
    replica = follower(1, term=3)
    replica.hears(snapshot(B, *TERMS, term=3, each=1)[0], *snapshot(B, *TERMS, 3, term=3, each=2, at=20.0))
    assert replica.log_terms == [*TERMS, 3]
    assert delivered_chunks(replica) == [(0, False), (0, False), (2, False), (4, True)]


@pytest.mark.parametrize("late", [0, 1])
def test_late_chunk_of_an_earlier_snapshot_is_dropped(late: int) -> None:
    """Otherwise a single delayed datagram would discard the chunks of the later snapshot."""
    replica = follower(1, term=3)
    old = snapshot(B, *TERMS, term=3, each=1)
    new = snapshot(B, *TERMS, 3, term=3, each=1, at=20.0)
    replica.hears(old[0], new[0], new[1], old[late], *new[2:])
    assert refusals(replica) == ["stale"]
    assert replica.log_terms == [*TERMS, 3]
