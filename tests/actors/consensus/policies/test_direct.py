"""The default of `direct_appends`, on which the actor tests and trails of releases up to 0.7.0 depend."""

import pytest

from actors.settings import settings_from
from typed_raft.actors import Settings
from typed_raft.messages import AppendEntries, Get, Replicate, RequestConfirmation
from typed_raft.testing import ConsensusDriver

HEDGED = Settings(thrifty=0, hedge_ms=10, lease_reads=0)


def leader(settings):
    """Return a leader whose no-op only B has acknowledged."""
    node = ConsensusDriver(settings=settings)
    node.win_election()
    node.acknowledge("B", match_index=1)
    node.advance(10)
    node.replicators["B"].take()
    return node


@pytest.mark.parametrize("settings", [None, Settings(thrifty=0), HEDGED, settings_from({})])
def test_consensus_with_direct_appends_sends_new_entries_to_an_up_to_date_follower(settings):
    node = leader(settings)
    node.put("k", "v")
    (sent,) = node.network.only(AppendEntries)
    assert (sent.dst, sent.prev_log_index, sent.prev_log_term, sent.entries[0].write.key) == ("B", 1, 1, "k")
    told = Replicate(first=2, entries=sent.entries, sent=True, commit_index=1, at=node.now)
    assert node.replicators["B"].told == [told]


def test_hedged_consensus_with_direct_appends_sends_the_confirmation_request():
    node = leader(HEDGED)
    node.receive(Get(src="client", dst="A", leader="A", MID="get", key="k"))
    (sent,) = node.network.only(AppendEntries)
    assert (sent.dst, sent.prev_log_index, sent.prev_log_term, sent.entries) == ("B", 0, 0, ())
    assert node.replicators["B"].only(RequestConfirmation) == []
