"""A deposed leader's pending writes that a snapshot covers get `ok` or `redirect`, or go to the state machine."""

from tests.actors.consensus.builders import A, B, C, accepted, append, entries, put
from tests.actors.consensus.driver import Replica, campaigns, client_replies, is_elected, leader, left_to_state_machine
from tests.actors.consensus.snapshot_builders import snapshot


def deposed(*mids: str) -> Replica:
    """A led term 1 and took the puts `mids`, from index 2 on; B leads term 2 now."""
    replica = leader(3)
    replica.asked(*(put(mid) for mid in mids))
    replica.hears(append(B, term=2))
    replica.wire.take()
    return replica


def test_pending_write_is_acknowledged_if_the_snapshot_has_its_term_at_its_index() -> None:
    """Raft §5.3: an entry of that term at that index is that entry."""
    replica = deposed("1", "2")
    replica.hears(*snapshot(B, 1, 1, 2, 2, term=2))
    assert (left_to_state_machine(replica), client_replies(replica)) == ([("1", 2)], [("2", B)])


def test_pending_put_whose_mid_was_new_is_acknowledged_although_the_snapshot_may_have_forgotten_it() -> None:
    replica = leader(3)
    replica.asked(put("1"))
    replica.hears(accepted(B, term=1, match=2, at=replica.now))
    replica.asked(put("1", "other"), put("2"))
    replica.hears(append(B, term=2))
    replica.wire.take()
    replica.hears(*snapshot(B, 1, 1, 1, 1, 2, term=2))
    assert (left_to_state_machine(replica), client_replies(replica)) == ([("1", 3)], [("2", "ok")])


def test_pending_put_is_left_to_the_state_machine_if_an_inherited_entry_may_have_its_mid() -> None:
    replica = leader(3, behind=entries(1))
    replica.asked(put("1"))
    replica.hears(append(B, term=3))
    replica.wire.take()
    replica.hears(*snapshot(B, 1, 2, 2, 3, term=3))
    assert (left_to_state_machine(replica), client_replies(replica)) == ([("1", 3)], [])


def test_pending_write_is_redirected_if_the_snapshot_has_another_term_at_its_index() -> None:
    replica = deposed("1", "2")
    replica.hears(*snapshot(B, 1, 2, 2, term=2))
    assert client_replies(replica) == [("1", B), ("2", B)]


def test_pending_writes_after_a_snapshot_that_ends_in_a_newer_term_are_redirected_at_once() -> None:
    """Terms never decrease along a log, so no entry of term 1 can commit there any more."""
    replica = deposed("1", "2", "3")
    replica.hears(*snapshot(B, 1, 2, term=2))
    assert client_replies(replica) == [("1", B), ("2", B), ("3", B)]


def test_pending_writes_after_a_snapshot_that_ends_in_their_own_term_stay_pending() -> None:
    """Their entries may be in the leader's log, and commit."""
    replica = deposed("1", "2")
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2)))
    replica.hears(append(C, term=3))
    replica.wire.take()
    replica.hears(*snapshot(C, 1, 1, term=3))
    assert (left_to_state_machine(replica), client_replies(replica)) == ([("1", 2)], [])
    replica.hears(append(C, term=3, prev=(2, 1), entries=entries(3), commit=3))
    assert client_replies(replica) == [("2", C)]


def test_unneeded_snapshot_commits_the_pending_writes_that_it_covers() -> None:
    replica = deposed("1", "2")
    replica.hears(*snapshot(B, 1, 1, term=2))
    assert client_replies(replica) == [("1", "ok")]
    assert len(replica.applied()) == 2


def test_incomplete_snapshot_completes_no_pending_write() -> None:
    replica = deposed("1")
    replica.hears(*snapshot(B, 1, 1, 2, 2, term=2, each=1)[:-1])
    assert client_replies(replica) == []


def test_pending_write_covered_by_a_snapshot_gets_exactly_one_reply() -> None:
    replica = deposed("1")
    replica.hears(*snapshot(B, 1, 1, 2, 2, term=2))
    replica.hears(*snapshot(B, 1, 1, 2, 2, 2, term=2, at=9.0))
    replica.hears(append(B, term=2, prev=(5, 2), entries=entries(2), commit=6))
    assert (left_to_state_machine(replica), client_replies(replica)) == ([("1", 2)], [])


def test_snapshot_gives_two_pending_writes_at_the_same_index_each_their_own_outcome() -> None:
    """A led twice, and the second write took the first one's place."""
    replica = deposed("1")
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2)))
    replica.hears(append(C, term=3, entries=entries(3)))
    campaigns(replica)
    is_elected(replica)
    replica.asked(put("2"), put("3"))
    assert replica.log_terms == [3, 4, 4, 4]
    replica.hears(append(B, term=5))
    replica.wire.take()
    replica.hears(*snapshot(B, 3, 4, 4, 5, 5, term=5))
    assert ([mid for mid, _ in left_to_state_machine(replica)], client_replies(replica)) == (
        ["2"],
        [("1", B), ("3", B)],
    )


def test_write_that_a_snapshot_redirected_can_be_sent_again() -> None:
    replica = deposed("1")
    replica.hears(*snapshot(B, 1, 2, 2, term=2))
    assert client_replies(replica) == [("1", B)]
    replica.receives([append(B, term=2, prev=(3, 2))], [put("1")])
    assert client_replies(replica) == [("1", B)]


def test_write_acknowledged_through_a_snapshot_gets_its_index_in_the_reply() -> None:
    replica = leader(3)
    replica.asked(put("1", since=0), put("2"))
    replica.hears(append(B, term=2))
    replica.wire.take()
    replica.hears(*snapshot(B, 1, 1, 1, 2, term=2))
    assert left_to_state_machine(replica) == [("1", 2), ("2", 3)]


def test_replica_reelected_after_installing_a_snapshot_acknowledges_new_writes() -> None:
    replica = deposed("1")
    replica.hears(*snapshot(B, 1, 2, 2, term=2))
    campaigns(replica)
    is_elected(replica)
    replica.asked(put("2"))
    replica.wire.take()
    replica.hears(accepted(B, term=3, match=5, at=replica.now))
    assert left_to_state_machine(replica) == [("2", 5)]
    assert replica.state.leader == A
