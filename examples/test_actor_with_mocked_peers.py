"""An actor test: Consensus saves a vote before it replies. Its peers are probes, so no thread or socket is needed."""

from typed_raft import messages as m
from typed_raft.actors import Consensus, Settings
from typed_raft.testing import AuditProbe, NetworkProbe, Probe

ME, CANDIDATE, RIVAL = m.NodeId("0001"), m.NodeId("0002"), m.NodeId("0003")
TERM = m.Term(1)


def vote_request(candidate: m.NodeId) -> m.Inbound:
    """Return the delivery of a vote request from a candidate with an empty log, ten seconds after the start."""
    request = m.RequestVote(
        src=candidate, dst=ME, leader=m.NOBODY, term=TERM, last_log_index=m.LogIndex(0), last_log_term=m.Term(0)
    )
    return m.Inbound(peers=(request,), requests=(), at=m.Instant(10.0))


def test_a_node_votes_once_in_a_term_and_saves_the_vote_first() -> None:
    """The log store sends an acknowledgement only when all earlier writes are durable."""
    log_store, network = Probe[m.LogStoreMessage](), NetworkProbe()
    consensus = Consensus(
        me=ME,
        peers=(CANDIDATE, RIVAL),
        settings=Settings(),
        audit=AuditProbe().log,
        datagrams=network,
        log_store=log_store,
        state_machine=Probe[m.StateMachineMessage](),
        election_timer=Probe[m.ElectionTimerMessage](),
        replicators={peer: Probe[m.ReplicatorMessage]() for peer in (CANDIDATE, RIVAL)},
    )
    consensus.on_receive(m.Start(at=m.Instant(0.0)))

    consensus.on_receive(vote_request(CANDIDATE))
    assert log_store.take()[-2:] == [
        m.SaveHardState(term=TERM, voted_for=CANDIDATE),
        m.Acknowledge(reply=m.VoteReply(src=ME, dst=CANDIDATE, leader=m.NOBODY, term=TERM, granted=True)),
    ]
    assert network.only(m.VoteReply) == []

    consensus.on_receive(vote_request(RIVAL))
    assert [(reply.dst, reply.granted) for reply in network.only(m.VoteReply)] == [(RIVAL, False)]
