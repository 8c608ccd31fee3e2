"""A quarantined replica votes, but campaigns only if a candidate lacks entries of its log."""

from dataclasses import replace

import pytest

from actors.consensus.role import Role
from messages.consensus import AvoidLeadership
from messages.wire import LeaderLost
from tests.actors.consensus.builders import B, C, append, entries, pre_vote, timeout_now
from tests.actors.consensus.driver import Replica
from tests.actors.consensus.lost_leader import EQUAL, FAST, SHORTER, close, lost, would_vote


@pytest.fixture
def replica() -> Replica:
    replica = Replica(settings=FAST)
    replica.tell(AvoidLeadership())
    replica.hears(replace(append(B, term=1, entries=entries(1, 1)), no_lease=True))
    return replica


def role_after_timeouts(replica: Replica) -> Role:
    replica.times_out()
    replica.times_out()
    return replica.role


def test_replica_campaigns_only_for_a_candidate_that_is_behind(replica: Replica) -> None:
    assert (role_after_timeouts(replica), replica.core.leader) == (Role.FOLLOWER, None)
    replica.hears(pre_vote(C, term=2, last=EQUAL))
    assert role_after_timeouts(replica) is Role.FOLLOWER
    replica.hears(pre_vote(C, term=2, last=SHORTER))
    assert role_after_timeouts(replica) is Role.PRE_CANDIDATE
    replica.hears(append(B, term=2, prev=EQUAL))
    assert role_after_timeouts(replica) is Role.FOLLOWER


def test_replica_ranks_last_in_a_fast_failover(replica: Replica) -> None:
    close(replica)
    replica.hears(lost(C))
    assert [each.last_log_index for each in replica.says(LeaderLost)] == [0]
    assert (replica.role, would_vote(replica)) == (Role.FOLLOWER, True)


def test_replica_refuses_a_leadership_transfer(replica: Replica) -> None:
    replica.hears(timeout_now(B, term=1))
    assert replica.role is Role.FOLLOWER
