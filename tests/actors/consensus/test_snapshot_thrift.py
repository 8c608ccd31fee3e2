"""A follower that receives a snapshot replies but cannot store entries, so a thrifty leader avoids it (Raft §7)."""

from dataclasses import replace
from typing import Final

from messages.consensus import ReplyOverdue
from messages.ids import Instant, NodeId, Term
from messages.replicator import Heartbeat, Replicate
from tests.actors.consensus.builders import B, C, D, E, accepted, put
from tests.actors.consensus.driver import SETTINGS, Replica, forget, leader
from tests.actors.consensus.snapshot_builders import chunk_reply

THRIFTY: Final = replace(SETTINGS, thrifty=1)


def serving(size: int = 3, *, answering: tuple[NodeId, ...] = (C, B), storing: tuple[NodeId, ...] = (B,)) -> Replica:
    """Return a leader with its no-op and one put committed. These followers replied in that order, and store both."""
    replica = leader(size, settings=THRIFTY)
    for peer in answering:
        replica.hears(accepted(peer, term=1, match=1, at=replica.now))
    replica.asked(put("first"))
    for peer in storing:
        replica.hears(accepted(peer, term=1, match=2, at=replica.now))
    forget(replica)
    return replica


def replies_to_chunk(replica: Replica, *peers: NodeId, last: int = 2) -> None:
    """Let the peer reply to a chunk of the snapshot up to `last`."""
    replica.hears(*(chunk_reply(peer, term=1, last=last, offset=2, at=replica.now) for peer in peers))


def is_overdue(replica: Replica, *peers: NodeId) -> None:
    for peer in peers:
        replica.tell(ReplyOverdue(peer=peer, term=Term(1), at=Instant(replica.now)))


def asked_to_store(replica: Replica) -> list[NodeId]:
    """Return the followers that the leader relies on for the next entry."""
    forget(replica)
    replica.asked(put(f"{replica.state.log.last_index}"))
    return [peer for peer in replica.peers if replica.told(peer, Replicate)]


def test_thrifty_leader_relies_on_the_follower_that_replied_first() -> None:
    """The tests below could not fail otherwise."""
    assert asked_to_store(serving()) == [C]


def test_thrifty_leader_does_not_rely_on_a_follower_that_is_receiving_a_snapshot() -> None:
    replica = serving()
    replies_to_chunk(replica, C)
    assert asked_to_store(replica) == [B]


def test_thrifty_leader_prefers_a_follower_that_was_late_once_to_one_receiving_a_snapshot() -> None:
    replica = serving(answering=(B,))
    replies_to_chunk(replica, C)
    is_overdue(replica, B)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    replies_to_chunk(replica, C)
    assert asked_to_store(replica) == [B]


def test_thrifty_leader_ranks_a_follower_that_finished_a_snapshot_after_those_that_replied_meanwhile() -> None:
    replica = serving()
    replies_to_chunk(replica, C)
    replica.hears(accepted(C, term=1, match=2, at=replica.now))
    assert asked_to_store(replica) == [B]
    is_overdue(replica, B)
    assert asked_to_store(replica) == [C]


def test_follower_receiving_a_snapshot_gets_no_extra_heartbeat_after_each_chunk() -> None:
    """It was never unreachable, and each extra heartbeat would cost a round trip for the whole transfer."""
    replica = leader(3, settings=replace(SETTINGS, thrifty=0))
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    for _ in range(5):
        forget(replica)
        replies_to_chunk(replica, C, last=1)
        replica.hears(accepted(C, term=1, match=0, at=replica.now))
        assert replica.told(C, Heartbeat) == []


def test_follower_that_was_silent_during_a_snapshot_is_reachable_again_with_its_next_chunk_reply() -> None:
    replica = serving()
    replies_to_chunk(replica, C)
    is_overdue(replica, C)
    demoted = [event["peer"] for event in replica.audit.events("follower.demoted")]
    replies_to_chunk(replica, C)
    replica.hears(accepted(C, term=1, match=0, at=replica.now))
    assert (demoted, replica.told(C, Heartbeat)) == ([C], [])
    assert asked_to_store(replica) == [B]


def test_follower_that_finished_a_snapshot_no_longer_counts_as_silent() -> None:
    replica = serving()
    for _ in range(3):
        replies_to_chunk(replica, C)
    replica.hears(accepted(C, term=1, match=2, at=replica.now))
    is_overdue(replica, C)
    demoted = [event["peer"] for event in replica.audit.events("follower.demoted")]
    assert demoted == [C], "the follower should be demoted only by this timeout"


def test_leader_retries_the_only_follower_that_can_store_entries_when_its_reply_is_overdue() -> None:
    """A follower that is receiving a snapshot cannot replace it."""
    replica = serving()
    replies_to_chunk(replica, C)
    forget(replica)
    is_overdue(replica, B)
    assert len(replica.told(B, Heartbeat)) == 1
    assert asked_to_store(replica) == [B]


def test_overdue_chunk_reply_does_not_make_a_follower_eligible_for_entries() -> None:
    replica = serving()
    replies_to_chunk(replica, C)
    is_overdue(replica, C)
    replica.hears(accepted(C, term=1, match=0, at=replica.now))
    is_overdue(replica, B)
    replica.hears(accepted(B, term=1, match=2, at=replica.now))
    assert asked_to_store(replica) == [B]


def test_late_chunk_reply_does_not_mark_a_follower_as_receiving_a_snapshot() -> None:
    replica = serving()
    replies_to_chunk(replica, C)
    replica.hears(accepted(C, term=1, match=2, at=replica.now))
    replies_to_chunk(replica, C)
    is_overdue(replica, B)
    assert asked_to_store(replica) == [C]


def test_needed_follower_gets_the_missed_entries_as_soon_as_its_snapshot_is_installed() -> None:
    replica = serving()
    replies_to_chunk(replica, C)
    is_overdue(replica, B)
    replica.asked(put("more"))
    forget(replica)
    replica.hears(accepted(C, term=1, match=2, at=replica.now))
    assert len(replica.told(C, Heartbeat)) == 1


def test_thrifty_leader_relies_on_a_follower_receiving_a_snapshot_if_the_others_are_too_few() -> None:
    """It may finish before any other follower returns."""
    replica = serving(5, answering=(B, C, D, E), storing=(B, D))
    replies_to_chunk(replica, C)
    is_overdue(replica, D, E)
    assert len(asked_to_store(replica)) >= 2


def test_snapshot_progress_of_one_follower_does_not_change_the_preferred_followers() -> None:
    replica = serving(5, answering=(B, C, D, E), storing=(B, D))
    for _ in range(3):
        replies_to_chunk(replica, E)
        assert asked_to_store(replica) == [B, C]


def test_thrifty_leader_still_picks_followers_if_all_are_receiving_a_snapshot() -> None:
    replica = serving(5, answering=(B, C, D, E), storing=(D, E))
    replies_to_chunk(replica, B, C)
    is_overdue(replica, D, E)
    assert len(asked_to_store(replica)) >= 2
