"""A leader that is to stop hands its leadership over (thesis §3.10)."""

from __future__ import annotations

import pytest

from actors.consensus.role import Role
from messages.batch import Batch
from messages.ids import NOBODY, Instant, LogIndex, NodeId, Term
from messages.leadership import HandedOver, Propose
from messages.log_store import Append
from messages.members import ReplaceMembers
from messages.replicator import Heartbeat
from messages.wire import PreVote, RequestVote, TimeoutNow
from tests.actors.consensus.driver import Replica, fates, forget, leader
from tests.actors.consensus.sayings import A, B, C, D, accepted, append, get, put, request_vote, timeout_now


def settled_leader(size: int = 3) -> Replica:
    """A leads term 1, and all have its no-op."""
    replica = leader(size)
    replica.hears(*(accepted(peer, term=1, match=1, at=replica.now) for peer in replica.peers))
    forget(replica)
    return replica


def letting_go(size: int = 3) -> Replica:
    """The same, and B was told to take over."""
    replica = settled_leader(size)
    replica.is_to_stop()
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    assert told(replica) == [B]
    return replica


def told(replica: Replica) -> list[NodeId]:
    """Who was told to campaign since the last look."""
    return [message.dst for message in replica.says(TimeoutNow)]


def outcomes(replica: Replica) -> list[NodeId | None]:
    """Who leads, as was reported since the last look."""
    return [message.leader for message in replica.superior.take()]


# --- the leader ------------------------------------------------------------------------------------------------------


def test_the_first_that_answers_and_has_the_whole_log_is_told_to_campaign() -> None:
    replica = settled_leader()
    replica.is_to_stop()
    assert [len(replica.told(peer, Heartbeat)) for peer in replica.peers] == [1, 1]
    assert told(replica) == []
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    assert told(replica) == [C]


def test_an_answer_to_what_was_sent_before_says_nothing_of_who_lives_now() -> None:
    replica = settled_leader()
    before = replica.now
    replica.is_to_stop()
    replica.hears(accepted(B, term=1, match=1, at=before))
    assert told(replica) == []


def test_nobody_is_told_before_it_has_all_that_the_leader_took() -> None:
    replica = settled_leader(5)
    replica.asked(put("1"))
    replica.is_to_stop()
    replica.hears(*(accepted(peer, term=1, match=1, at=replica.now) for peer in replica.peers))
    assert told(replica) == []
    replica.hears(accepted(D, term=1, match=2, at=replica.now))
    assert told(replica) == [], "its clients have no answer yet"
    replica.hears(accepted(C, term=1, match=2, at=replica.now))
    assert replica.commit_index == 2
    assert told(replica) == [C]


def test_no_write_is_taken_any_more_and_the_next_leader_gets_it() -> None:
    replica = letting_go()
    replica.asked(put("1"))
    assert replica.core.log.last_index == 1
    assert outcomes(replica) == []
    replica.hears(request_vote(B, term=2, last=(1, 1), transfer=True))
    assert (replica.role(), replica.core.voted_for, outcomes(replica)) == (Role.FOLLOWER, B, [])
    replica.hears(append(B, term=2, prev=(1, 1)))
    assert fates(replica) == [("1", B)]
    assert outcomes(replica) == [B]
    assert len(replica.audit.events("leadership.transferred")) == 1


def test_reads_are_served_until_it_lets_go_and_only_confirmed_ones_behind_that() -> None:
    """Whoever was told to campaign may lead by now: nobody waits for the lease to lapse."""
    replica = settled_leader()
    replica.is_to_stop()
    replica.asked(get("under the lease"))
    assert replica.read() == ["under the lease"]
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    replica.asked(get("behind it"), put("held"))
    assert replica.read() == ["under the lease"]
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    assert replica.read() == ["under the lease", "behind it"]
    assert [event["mid"] for event in replica.audit.events("request.held")] == ["held"]


def test_a_leader_that_nobody_replaces_within_an_election_timeout_leads_on_without_a_lease() -> None:
    replica = letting_go()
    replica.asked(put("1"))
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    replica.times_out(after_ms=replica.settings.election_timeout_min_ms - 10)
    assert (replica.role(), outcomes(replica)) == (Role.LEADER, [A])
    assert replica.core.log.last_index == 2
    replica.hears(accepted(C, term=1, match=2, at=replica.now))
    assert replica.confirmed() == ["1"]
    replica.asked(get("2"))
    assert replica.read() == [], "who was told to campaign may do so late"
    replica.hears(accepted(C, term=1, match=2, at=replica.now))
    assert replica.read() == ["2"]


def test_who_does_not_campaign_is_told_again() -> None:
    replica = letting_go()
    replica.asked(get("1"))
    assert told(replica) == []
    replica.passes(replica.settings.campaign_retry_ms)
    replica.hears(accepted(B, term=1, match=1, at=replica.now))
    assert told(replica) == [B]


def test_another_one_is_told_when_the_first_has_died() -> None:
    """One answer may be lost; the second makes the difference."""
    replica = letting_go()
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    replica.misses(B, term=1)
    assert told(replica) == []
    assert len(replica.told(B, Heartbeat)) == 2, "one when it began, one now"
    replica.misses(B, term=1)
    assert told(replica) == [C]


def test_another_one_is_told_when_the_first_has_left_the_cluster() -> None:
    replica = letting_go()
    replica.hears(accepted(C, term=1, match=1, at=replica.now))
    replica.tell(ReplaceMembers(members=(A, C), at=Instant(replica.now)))
    assert told(replica) == [C]


def test_a_leader_that_nobody_answers_leads_on() -> None:
    replica = settled_leader()
    replica.is_to_stop()
    for peer in (B, C, B, C):
        assert outcomes(replica) == []
        replica.misses(peer, term=1)
    assert outcomes(replica) == [A]
    assert [event["reason"] for event in replica.audit.events("leadership.kept")] == ["no other replica answers"]
    replica.asked(put("1"))
    assert replica.core.log.last_index == 2


def test_a_leader_that_has_heard_nobody_for_long_does_not_even_begin() -> None:
    replica = settled_leader()
    replica.passes(replica.settings.election_timeout_min_ms)
    replica.is_to_stop()
    assert outcomes(replica) == [A]


def test_who_is_alone_has_nobody_to_hand_over_to() -> None:
    replica = Replica(1)
    replica.times_out()
    replica.is_to_stop()
    assert (replica.role(), outcomes(replica)) == (Role.LEADER, [A])


@pytest.mark.parametrize("leads", [B, None])
def test_a_follower_has_nothing_to_hand_over(leads: NodeId | None) -> None:
    replica = Replica()
    if leads is not None:
        replica.hears(append(leads, term=1))
    replica.is_to_stop()
    assert replica.superior.take() == [HandedOver(leader=leads)]
    assert [event["leader"] for event in replica.audit.events("leadership.not_held")] == [leads or NOBODY]


def test_who_is_asked_twice_answers_once() -> None:
    replica = letting_go()
    replica.is_to_stop()
    replica.hears(append(B, term=2, prev=(1, 1)))
    assert outcomes(replica) == [B]


def test_who_steps_down_and_hears_of_no_successor_says_so() -> None:
    replica = letting_go()
    replica.hears(request_vote(B, term=2, last=(1, 1), transfer=True))
    replica.times_out()
    assert outcomes(replica) == [None]


def test_what_a_store_proposes_waits_and_is_taken_if_nobody_else_leads() -> None:
    replica = letting_go()
    batch = Batch(changes=(("k", "v"),), answers=())
    replica.log_store.take()
    replica.tell(Propose(term=Term(1), after=LogIndex(1), batch=batch))
    assert replica.core.log.last_index == 1
    replica.prompt_disk = False
    replica.times_out(after_ms=10)
    assert [entry.batch for message in replica.log_store.only(Append) for entry in message.entries] == [batch]


def test_what_a_store_proposes_is_void_when_another_one_leads() -> None:
    replica = letting_go()
    replica.tell(Propose(term=Term(1), after=LogIndex(1), batch=Batch(changes=(), answers=())))
    replica.hears(append(B, term=2, prev=(1, 1)))
    assert replica.core.log.last_index == 1
    assert [event["term"] for event in replica.audit.events("proposal.outdated")] == [1]


# --- who takes over --------------------------------------------------------------------------------------------------


def follower(prompt_disk: bool = True) -> Replica:
    """A follows B in term 1, and has its no-op."""
    replica = Replica(3)
    replica.hears(append(B, term=1))
    replica.prompt_disk = prompt_disk
    forget(replica)
    return replica


def test_who_is_told_campaigns_at_once_and_asks_nobody_beforehand() -> None:
    replica = follower()
    replica.hears(timeout_now(B, term=1))
    assert (replica.role(), replica.core.term) == (Role.CANDIDATE, 2)
    said = replica.wire.take()
    assert [type(message) for message in said] == [RequestVote, RequestVote]
    assert [message.transfer for message in said if isinstance(message, RequestVote)] == [True, True]


def test_its_own_vote_is_durable_before_it_asks_for_others() -> None:
    replica = follower(prompt_disk=False)
    replica.hears(timeout_now(B, term=1))
    assert replica.says(RequestVote) == []
    replica.disk()
    assert len(replica.says(RequestVote)) == 2


def test_who_is_told_twice_campaigns_once() -> None:
    replica = follower()
    replica.hears(timeout_now(B, term=1), timeout_now(B, term=1))
    replica.hears(timeout_now(B, term=1))
    assert replica.core.term == 2


@pytest.mark.parametrize("who", [C, B])
def test_only_the_leader_that_it_follows_can_tell_it(who: NodeId) -> None:
    """Of a newer term it has not followed anybody yet; a leader says it again."""
    replica = follower()
    replica.hears(timeout_now(who, term=1 if who == C else 2))
    assert replica.role() is Role.FOLLOWER
    assert [event["refusal"] for event in replica.audit.events("takeover.asked")] == ["it was not followed"]


def test_a_later_campaign_is_an_ordinary_one() -> None:
    """Only the leader of that term has given up its lease."""
    replica = follower()
    replica.hears(timeout_now(B, term=1))
    forget(replica)
    for _ in range(10):
        replica.times_out()
    asked = replica.wire.take()
    assert {message.transfer for message in asked if isinstance(message, RequestVote)} == {True}
    assert [message for message in asked if isinstance(message, PreVote)]
    assert replica.core.term == 2


# --- who votes -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("transfer", [True, False])
def test_a_voter_listens_to_a_candidate_that_the_leader_wants_although_that_lives(transfer: bool) -> None:
    replica = follower()
    replica.hears(request_vote(C, term=2, transfer=transfer))
    assert replica.core.voted_for == (C if transfer else None)


def test_a_voter_that_has_entered_the_term_for_another_reason_listens_too() -> None:
    replica = follower()
    replica.hears(append(B, term=1), request_vote(C, term=2, last=(0, 0), transfer=True))
    replica.hears(request_vote(B, term=2, transfer=True))
    assert replica.core.voted_for == C, "and votes once in a term, all the same"


def test_a_term_that_has_a_leader_elects_no_other() -> None:
    replica = follower()
    replica.hears(append(C, term=2))
    replica.hears(request_vote(B, term=2, transfer=True))
    assert replica.core.voted_for is None


def test_a_log_that_lacks_something_is_not_voted_for_either() -> None:
    replica = settled_leader()
    replica.hears(request_vote(B, term=2, transfer=True))
    assert (replica.role(), replica.core.voted_for) == (Role.FOLLOWER, None)
