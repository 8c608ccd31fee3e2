"""Actor tests. The test plays an actor's peers, so no thread or socket is needed."""

from random import Random

from typed_raft.actors import ElectionTimer, Settings
from typed_raft.messages import ElectionTimeout, Instant, Reset, VoteReply
from typed_raft.testing import ConsensusDriver, ManualTimer, Probe

PAPER = Settings.of_profile("paper")


def test_a_node_votes_once_in_a_term() -> None:
    """The first candidate gets the vote (Raft §5.2)."""
    node = ConsensusDriver("A", peers=["B", "C"], settings=PAPER)

    node.request_vote("B", term=1)
    node.request_vote("C", term=1)

    assert [(reply.dst, reply.granted) for reply in node.network.only(VoteReply)] == [("B", True), ("C", False)]


def test_a_vote_is_sent_only_when_it_is_on_disk() -> None:
    """A node that forgot its vote in a crash could vote twice (Figure 2)."""
    node = ConsensusDriver("A", peers=["B", "C"], settings=PAPER, auto_sync=False)

    node.request_vote("B", term=1)
    assert node.network.only(VoteReply) == []

    node.sync()
    assert [reply.granted for reply in node.network.only(VoteReply)] == [True]


def test_a_leader_commits_an_entry_that_a_majority_has() -> None:
    """The leader's own log counts towards the majority (Raft §5.3)."""
    node = ConsensusDriver("A", peers=["B", "C", "D", "E"], settings=PAPER)
    node.win_election()
    node.put("fruit", "quince")
    assert node.log_terms == [1, 1]  # the new leader's no-op, and the put

    node.acknowledge("B", match_index=2)
    assert node.commit_index == 0

    node.acknowledge("C", match_index=2)
    assert node.commit_index == 2


def test_the_timeout_reaches_consensus() -> None:
    """Any other actor takes its mocks as arguments."""
    consensus, timer = Probe[ElectionTimeout](), ManualTimer()
    actor = ElectionTimer(settings=PAPER, consensus=consensus, timer=timer, random=Random(1))

    actor.on_receive(Reset(epoch=7, since=Instant(10.0)))
    actor.on_receive(timer.expiry())
    assert consensus.told == [ElectionTimeout(epoch=7, at=timer.due)]
