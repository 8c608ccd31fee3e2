"""The tie-break between two replicas that request pre-votes at the same time."""

from dataclasses import replace

import pytest

from actors.consensus.role import Role
from messages.election_timer import Reset
from messages.ids import NodeId
from messages.wire import PreVoteReply, VoteReply
from tests.actors.consensus import driver
from tests.actors.consensus.driver import SETTINGS, Replica
from tests.actors.consensus.sayings import A, B, C, append, entries, pre_vote, pre_vote_reply, request_vote

EQUAL = (2, 1)


def pre_candidate(*, tie_break: int = 1) -> Replica:
    """Return A after it has lost the leader B of term 1, with a log that ends at `EQUAL`."""
    replica = Replica(3, settings=replace(SETTINGS, tie_break=tie_break))
    replica.hears(append(B, term=1, entries=entries(1, 1)))
    replica.times_out()
    assert replica.role() is Role.PRE_CANDIDATE
    return replica


def pre_votes_cross(replica: Replica, rival: NodeId, last: tuple[int, int] = EQUAL) -> None:
    replica.hears(pre_vote(rival, term=2, last=last), pre_vote_reply(rival, proposed=2))


@pytest.mark.parametrize(("tie_break", "is_elected"), [(0, False), (1, True)])
def test_the_lower_id_votes_for_the_higher_instead_of_splitting_the_vote(tie_break: int, is_elected: bool) -> None:
    replica = pre_candidate(tie_break=tie_break)
    pre_votes_cross(replica, C)
    assert [reply.granted for reply in replica.says(PreVoteReply)] == [True]
    replica.hears(request_vote(C, term=2, last=EQUAL))
    assert [reply.granted for reply in replica.says(VoteReply)] == [is_elected]


def test_the_higher_id_campaigns(monkeypatch: pytest.MonkeyPatch) -> None:
    lower = NodeId("0009")
    monkeypatch.setattr(driver, "EVERYBODY", (lower, A, B))
    replica = pre_candidate()
    pre_votes_cross(replica, lower)
    assert replica.role() is Role.CANDIDATE


@pytest.mark.parametrize("last", [(1, 1), (3, 1)])
def test_different_logs_are_no_tie(last: tuple[int, int]) -> None:
    replica = pre_candidate()
    replica.hears(pre_vote(C, term=2, last=last))
    assert replica.role() is Role.PRE_CANDIDATE


def test_a_rival_that_cannot_win_delays_the_election_only_once() -> None:
    replica = pre_candidate()
    pre_votes_cross(replica, C)
    assert replica.role() is Role.FOLLOWER
    assert isinstance(replica.timer.told[-1], Reset)
    replica.times_out()
    pre_votes_cross(replica, C)
    assert replica.role() is Role.CANDIDATE


def test_a_follower_keeps_its_election_timer() -> None:
    replica = Replica(3, settings=replace(SETTINGS, tie_break=1))
    replica.hears(append(B, term=1, entries=entries(1, 1)))
    replica.passes(SETTINGS.election_timeout_min_ms)
    replica.timer.take()
    replica.hears(pre_vote(C, term=2, last=EQUAL))
    assert [reply.granted for reply in replica.says(PreVoteReply)] == [True]
    assert replica.timer.told == []
