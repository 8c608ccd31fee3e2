"""Actor tests of the two actors that a client's request meets first and last. Mocks take the place of the others."""

from typed_raft import messages as m
from typed_raft.actors import Settings, SocketReader, StateMachine
from typed_raft.messages import ClientId, Instant, LogIndex, NodeId, RequestId, Term
from typed_raft.testing import AuditProbe, NetworkProbe, Probe

PAPER = Settings.of_profile("paper")

A, B, CLIENT = NodeId("000A"), NodeId("000B"), ClientId("0010")
ENTRY = m.Entry(term=Term(1), write=m.Write(client=CLIENT, MID=RequestId("put-1"), key="fruit", value="quince"))
GET = m.Get(src=CLIENT, dst=A, leader=A, MID=RequestId("get-1"), key="fruit")


def test_the_state_machine_reads_what_it_has_applied() -> None:
    """It gets only committed entries, and replies to the client itself."""
    network = NetworkProbe()
    actor = StateMachine(me=A, settings=PAPER, audit=AuditProbe().log, datagrams=network, log_store=Probe())

    actor.on_receive(m.Apply(first=LogIndex(1), entries=(ENTRY,)))
    actor.on_receive(m.Read(requests=(GET,), leader=A))

    assert [(reply.dst, reply.value) for reply in network.only(m.GetOk)] == [(CLIENT, "quince")]


def test_the_socket_reader_passes_on_only_valid_messages() -> None:
    """It turns bytes into typed messages, and logs what it drops."""
    consensus, audit = Probe[m.Inbound](), AuditProbe()
    actor = SocketReader(me=A, peers=(B,), audit=audit.log, consensus=consensus)
    get = b'{"src": "0010", "dst": "000A", "leader": "000A", "type": "get", "MID": "get-1", "key": "fruit"}'

    actor.on_receive(m.Datagrams(payloads=(b"not JSON", get), at=Instant(10.0)))

    assert [batch.requests for batch in consensus.told] == [(GET,)]
    assert audit.names() == ["datagram.rejected"]
