"""Reads: under the lease, or after a round that confirms leadership; never stale (Raft §8, thesis §6.4)."""

from messages.replicator import Heartbeat
from tests.actors.consensus.builders import B, C, D, accepted, append, entries, get, put, rejected
from tests.actors.consensus.driver import Replica, campaigns, forget, is_elected, leader, settled_leader

LEASE_MS = 720
"""750 ms, less what two clocks may err by 2 %: 720.6."""


def rounds(replica: Replica) -> list[float]:
    """Return the instants of the confirmation rounds begun since the last call. Each round goes to all peers."""
    asked = [[beat.at for beat in replica.told(peer, Heartbeat)] for peer in replica.peers]
    assert all(each == asked[0] for each in asked)
    return [float(at) for at in asked[0]]


# --- under the lease -----------------------------------------------------------------------------------------------


def test_a_read_is_served_at_once_under_the_lease() -> None:
    """Thesis §6.4.1: no message to a peer is needed."""
    replica = settled_leader()
    replica.passes(LEASE_MS - 10)
    replica.asked(get("1"))
    assert replica.read() == ["1"]
    assert rounds(replica) == []


def test_read_is_not_served_when_the_lease_has_expired() -> None:
    """Scenario 15, thesis §6.4.1: a leader that was paused cannot know whether another one leads."""
    replica = settled_leader()
    replica.passes(LEASE_MS + 10)
    replica.asked(get("1"))
    assert replica.read() == []
    assert rounds(replica) == [replica.now]


def test_lease_is_shorter_than_the_election_timeout_by_the_allowed_clock_error() -> None:
    """Scenario 40: near the end of the minimum election timeout, a faster clock may already have passed it."""
    replica = settled_leader()
    replica.passes(740)
    replica.asked(get("1"))
    assert replica.read() == []


def test_leader_lease_counts_from_when_the_acknowledged_append_was_sent() -> None:
    """Thesis §6.4.1: a delayed reply confirms the past, not the present."""
    replica = settled_leader()
    sent_at = replica.now
    replica.passes(600)
    replica.hears(accepted(B, term=1, match=1, at=sent_at))
    replica.passes(200)
    replica.asked(get("1"))
    assert replica.read() == []


def test_one_follower_of_four_does_not_renew_the_lease() -> None:
    """A majority of five is three, the leader included."""
    replica = settled_leader(5)
    replica.passes(LEASE_MS + 10)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    replica.asked(get("1"))
    assert replica.read() == []
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    assert replica.read() == ["1"]


def test_append_rejection_in_the_leaders_term_renews_the_lease_too() -> None:
    """A follower that rejects mismatching entries still follows, and refuses its vote to others."""
    replica = settled_leader()
    replica.passes(LEASE_MS + 10)
    replica.hears(rejected(B, term=1, prev=1, conflict=(1, 0), at=replica.now))
    replica.asked(get("1"))
    assert replica.read() == ["1"]


def test_rejection_confirms_reads_but_renews_no_lease_until_the_follower_has_stored_the_term() -> None:
    """A rejection does not wait for the disk. After a restart, C could follow an older leader, and vote once that one
    steps down."""
    replica = leader(3)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    replica.passes(LEASE_MS + 10)
    replica.hears(rejected(C, term=1, prev=1, conflict=(1, 0), at=replica.now))
    replica.passes(10)
    replica.asked(get("1"))
    assert replica.read() == []
    replica.hears(rejected(C, term=1, prev=1, conflict=(1, 0), at=replica.now))
    assert replica.read() == ["1"]


def test_reply_of_an_older_term_does_not_renew_the_lease() -> None:
    """Scenario 8: that it was followed then says nothing about now."""
    replica = leader(3, behind=entries(1))
    replica.hears(accepted(B, term=2, match=2, at=replica.now))
    replica.passes(LEASE_MS + 10)
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    replica.asked(get("1"))
    assert replica.read() == []


# --- confirmed (ReadIndex) -----------------------------------------------------------------------------------------


def test_a_read_waits_for_an_entry_of_the_leaders_term() -> None:
    """Scenario 16, Raft §8: before, the leader may not know what is committed."""
    replica = leader(5, behind=entries(1))
    sent_at = replica.now
    replica.asked(get("1"))
    replica.hears(accepted(B, term=2, match=1, at=sent_at), accepted(C, term=2, match=1, at=sent_at))
    assert replica.read() == []
    replica.hears(accepted(B, term=2, match=2, at=replica.now), accepted(C, term=2, match=2, at=replica.now))
    assert replica.read() == ["1"]


def test_read_is_served_once_a_majority_acknowledges_a_heartbeat_sent_after_it_arrived() -> None:
    """Raft §8, thesis §6.4."""
    replica = settled_leader()
    replica.passes(LEASE_MS + 10)
    replica.asked(get("1"))
    (asked_at,) = rounds(replica)
    replica.hears(accepted(B, term=1, match=1, at=asked_at))
    assert replica.read() == ["1"]


def test_acknowledgement_of_a_heartbeat_sent_before_a_read_does_not_confirm_it() -> None:
    """Thesis §6.4: between the two, another leader may have been elected and have committed a write."""
    replica = settled_leader()
    sent_at = replica.now
    replica.passes(LEASE_MS + 10)
    replica.asked(get("1"))
    replica.hears(accepted(B, term=1, match=1, at=sent_at + 0.0005))
    assert replica.read() == []


def test_reads_that_arrive_during_a_confirmation_round_wait_for_the_next_one() -> None:
    """Thesis §6.4: one round at a time, each for all that came before it."""
    replica = settled_leader()
    replica.passes(LEASE_MS + 10)
    replica.asked(get("1"))
    (first,) = rounds(replica)
    replica.asked(get("2"), get("3"))
    assert rounds(replica) == []
    replica.passes(LEASE_MS + 10)
    replica.hears(accepted(B, term=1, match=1, at=first))
    assert replica.read() == ["1"]
    (second,) = rounds(replica)
    assert second == replica.now
    replica.hears(accepted(C, term=1, match=1, at=second))
    assert replica.read() == ["1", "2", "3"]


def test_next_heartbeat_confirms_a_read_whose_round_was_lost() -> None:
    """Any confirmation after the read came will do."""
    replica = settled_leader()
    replica.passes(LEASE_MS + 10)
    replica.asked(get("1"))
    forget(replica)
    replica.is_due_a_heartbeat(B, 1)
    (beat,) = replica.told(B, Heartbeat)
    replica.hears(accepted(B, term=1, match=1, at=beat.at))
    assert replica.read() == ["1"]


def test_read_confirmation_round_is_not_reused_after_a_change_of_leader() -> None:
    """Scenario 17: A leads term 1, B term 2, and A term 3; the reply of term 1 confirms nothing."""
    replica = settled_leader()
    replica.passes(LEASE_MS + 10)
    replica.asked(get("1"))
    (asked_at,) = rounds(replica)
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2)))
    assert replica.read() == []
    replica.asked(get("2"))
    campaigns(replica)
    is_elected(replica)
    replica.hears(accepted(C, term=1, match=1, at=asked_at))
    assert replica.read() == []
    replica.hears(accepted(C, term=3, match=3, at=replica.now))
    assert "2" in replica.read()


def test_reelected_leader_inherits_no_read_confirmation_from_its_earlier_term() -> None:
    """Scenario 17: the recent confirmation is of term 1; that of term 3 is for a much earlier instant."""
    replica = settled_leader()
    replica.hears(append(B, term=2, prev=(1, 1)))
    campaigns(replica)
    is_elected(replica)
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    replica.asked(get("1"))
    replica.hears(accepted(C, term=3, match=2, at=0.5))
    assert (replica.commit_index, replica.read()) == (2, [])


def test_read_sees_entries_committed_by_the_reply_that_confirms_it() -> None:
    """The state machine gets the commit first."""
    replica = settled_leader()
    replica.asked(put("1"))
    replica.receives([accepted(B, term=1, match=2, at=replica.now)], [get("2")])
    assert [type(told).__name__ for told in replica.state_machine.told[-2:]] == ["Apply", "Read"]
    assert replica.read() == ["2"]


def test_a_leader_that_steps_down_serves_no_read() -> None:
    """Raft §8: pending reads are held for the next leader, in order, before those that arrive later."""
    replica = settled_leader(5)
    replica.passes(LEASE_MS + 10)
    replica.asked(get("1"), get("2"))
    replica.hears(accepted(D, term=7, match=1, at=replica.now))
    replica.asked(put("3"))
    assert replica.read() == []
    assert [request.MID for request in replica.consensus._requests.take_held()] == ["1", "2", "3"]
