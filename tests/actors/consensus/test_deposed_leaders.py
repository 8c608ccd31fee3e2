"""A deposed leader replies to its pending writes when their outcome is known, and never before (Raft §8)."""

from tests.actors.consensus.builders import (
    A,
    B,
    C,
    accepted,
    append,
    entries,
    put,
    vote_reply,
)
from tests.actors.consensus.driver import Replica, campaigns, client_replies, is_elected, leader


def deposed(*mids: str) -> Replica:
    """A led term 1 and took the puts `mids`; B, whose log had only A's no-op, leads term 2 now."""
    replica = leader(3)
    replica.asked(*(put(mid) for mid in mids))
    replica.hears(append(B, term=2, prev=(1, 1)))
    replica.wire.take()
    return replica


def test_deposed_leader_does_not_reply_while_the_outcome_of_a_write_is_unknown() -> None:
    """Scenario 35: its entry is still in this log, and may be in that of the next leader."""
    replica = deposed("1")
    replica.times_out()
    replica.hears(append(C, term=3, prev=(1, 1)))
    assert client_replies(replica) == []


def test_a_write_is_redirected_exactly_once_when_another_entry_commits_in_its_place() -> None:
    """Scenario 35: its truncation alone is not enough."""
    replica = deposed("1")
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2)))
    assert client_replies(replica) == []
    for _ in range(3):
        replica.hears(append(B, term=2, prev=(2, 2), commit=2))
    assert client_replies(replica) == [("1", B)]


def test_deposed_leader_acknowledges_a_write_whose_entry_survives_exactly_once() -> None:
    """Scenario 36."""
    replica = leader(3)
    replica.asked(put("1"))
    for commit in (0, 2, 2):
        replica.hears(append(B, term=2, prev=(2, 1), commit=commit))
    assert client_replies(replica) == [("1", "ok")]


def test_truncated_write_that_is_restored_and_committed_is_acknowledged() -> None:
    """Scenario 36: B truncated it here, but C had it and committed it."""
    replica = leader(3)
    replica.asked(put("1"))
    (mine,) = replica.storage.read(replica.storage.last_index(), 1)
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2)))
    replica.hears(append(C, term=3, prev=(1, 1), entries=(mine, *entries(3)), commit=3))
    assert client_replies(replica) == [("1", "ok")]


def test_reelected_leader_acknowledges_the_writes_of_its_earlier_term() -> None:
    """Scenario 36: its entry of term 1 commits with the no-op of term 2."""
    replica = leader(3)
    replica.asked(put("1"))
    replica.hears(vote_reply(C, term=2, granted=False))
    campaigns(replica)
    is_elected(replica)
    replica.hears(accepted(B, term=3, match=3, at=replica.now))
    assert client_replies(replica) == [("1", "ok")]


def test_two_pending_writes_at_the_same_index_each_get_their_own_outcome() -> None:
    """Scenario 35 and 36 at once: A led twice, and the second write took the first one's place."""
    replica = deposed("1")
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2)))
    replica.hears(append(C, term=3, prev=(0, 0), entries=entries(3)))
    campaigns(replica)
    is_elected(replica)
    replica.asked(put("2"))
    assert replica.log_terms == [3, 4, 4]
    replica.hears(accepted(B, term=4, match=3, at=replica.now))
    assert client_replies(replica) == [("1", A), ("2", "ok")]


def test_pending_writes_after_a_committed_entry_of_a_newer_term_are_redirected_at_once() -> None:
    """Scenario 35: terms never decrease along a log, so no entry of term 1 can commit there any more.

    Without further writes the commit index would never get there, and the client would wait forever.
    """
    replica = deposed("1", "2", "3")
    replica.hears(append(B, term=2, prev=(1, 1), entries=entries(2), commit=2))
    assert client_replies(replica) == [("1", B), ("2", B), ("3", B)]


def test_pending_writes_after_a_committed_entry_of_their_own_term_stay_pending() -> None:
    """Scenario 36: they may commit yet."""
    replica = deposed("1", "2")
    replica.hears(append(B, term=2, prev=(2, 1), commit=2))
    assert client_replies(replica) == [("1", "ok")]
