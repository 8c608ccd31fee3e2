"""A replica without a disk reports a peer that has had entries, and then shows an empty log."""

import pytest

from tests.actors.consensus.builders import B, C, accepted, append, pre_vote, rejected
from tests.actors.consensus.driver import follower, leader


@pytest.mark.parametrize(("peer", "after_ms", "reported"), [(B, 2500, [B]), (B, 100, []), (C, 2500, [])])
def test_pre_vote_with_an_empty_log_shows_that_a_former_leader_has_restarted(peer, after_ms, reported):
    replica = follower()
    replica.hears(append(B, term=5))
    replica.pauses(after_ms)
    replica.hears(pre_vote(peer, term=0))
    replica.hears(pre_vote(peer, term=0))
    assert [each["peer"] for each in replica.audit.events("peer.restarted")] == reported


@pytest.mark.parametrize("is_reordered", [False, True])
def test_rejection_with_an_empty_log_shows_a_restart_unless_it_was_reordered(is_reordered):
    replica = leader(3)
    before = replica.now
    replica.hears(accepted(B, term=1, match=1, at=before))
    replica.passes(100)
    replica.hears(rejected(B, term=1, prev=1, conflict=(1, 0), at=before if is_reordered else replica.now))
    assert bool(replica.audit.events("peer.restarted")) != is_reordered
