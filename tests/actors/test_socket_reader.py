"""The socket reader passes on well-formed messages for this node, and audits all others."""

import json

import pytest

from actors.socket_reader import SocketReader
from messages.codec import encode, stamped
from messages.consensus import Inbound
from messages.ids import NOBODY, NodeId, Term
from messages.socket_reader import Datagrams
from messages.wire import Hello, VoteReply
from tests.actors.probes import AuditProbe, Probe
from tests.actors.samples import ME, PEER, PEERS, at


def vote(term: int = 1, *, src: str = PEER, dst: str = ME) -> bytes:
    """Return a peer's datagram, identified by its `term`."""
    reply = VoteReply(src=NodeId(src), dst=NodeId(dst), leader=NOBODY, term=Term(term), granted=True)
    return stamped(encode(reply), 1)


def get(mid: object = "m", *, src: str = "0015", dst: str = ME) -> bytes:
    """A client's datagram."""
    return f'{{"src":"{src}","dst":"{dst}","leader":"FFFF","type":"get","MID":"{mid}","key":"k"}}'.encode()


class Reader:
    """A socket reader with probes around it."""

    def __init__(self) -> None:
        self.consensus: Probe[Inbound] = Probe()
        self.audit = AuditProbe()
        self.actor = SocketReader(me=ME, peers=PEERS, audit=self.audit.log, consensus=self.consensus)

    def receive(self, *payloads: bytes, seconds: float = 1.0) -> list[Inbound]:
        """Return the messages that Consensus gets for these datagrams."""
        self.actor.on_receive(Datagrams(payloads=payloads, at=at(seconds)))
        return self.consensus.take()

    def rejections(self) -> list[tuple[object, object]]:
        return [(event["reason"], event["where"]) for event in self.audit.events("datagram.rejected")]


@pytest.fixture
def reader() -> Reader:
    return Reader()


def test_batch_of_datagrams_reaches_consensus_as_one_message_in_order_with_its_time(reader: Reader) -> None:
    (inbound,) = reader.receive(get("a"), vote(1), get("b"), vote(2), seconds=5.0)
    assert [request.MID for request in inbound.requests] == ["a", "b"]
    assert [message.term for message in inbound.peers if isinstance(message, VoteReply)] == [1, 2]
    assert inbound.at == at(5.0)


def test_socket_reader_accepts_a_broadcast_message(reader: Reader) -> None:
    (inbound,) = reader.receive(vote(dst=NOBODY), get(dst=NOBODY))
    assert (len(inbound.peers), len(inbound.requests)) == (1, 1)


def test_peer_datagram_with_a_wrong_checksum_is_dropped(reader: Reader) -> None:
    """A changed byte may leave valid JSON with another meaning, such as a vote of another term."""
    changed = vote(1).replace(b'"term":1', b'"term":7')
    unsealed = b"{" + vote(1).partition(b'",')[2]
    assert reader.receive(changed, unsealed) == []
    assert reader.rejections() == [("damaged", "$"), ("damaged", "$")]


@pytest.mark.parametrize(("last_log_term", "reason"), [(9, "impossible"), (-1, "malformed")])
def test_drop_names_the_sender_only_if_the_network_has_not_changed_the_message(reader, last_log_term, reason) -> None:
    header = {"src": PEER, "dst": ME, "leader": NOBODY, "type": "request_vote"}
    right = json.dumps(header | {"term": 2, "last_log_index": 1, "last_log_term": 1}).encode()
    change = b'"last_log_term": 1', b'"last_log_term": %d' % last_log_term
    assert reader.receive(stamped(right.replace(*change), 1), stamped(right, 1).replace(*change)) == []
    sent, damaged = reader.audit.events("datagram.rejected")
    assert (sent["reason"], sent["peer"], sent["type"]) == (reason, PEER, "request_vote")
    assert "peer" not in damaged


def test_socket_reader_accepts_client_datagrams_without_a_valid_checksum(reader: Reader) -> None:
    (inbound,) = reader.receive(get("a"), b'{"clock":3,"crc":"00000000",' + get("b")[1:])
    assert [request.MID for request in inbound.requests] == ["a", "b"]


@pytest.mark.parametrize(
    "payload",
    [
        vote(src="0009"),
        vote(src=ME),
        vote(src=NOBODY),
        get(src=PEER),
        get(src=ME),
        get(src=NOBODY),
    ],
)
def test_socket_reader_drops_and_audits_a_message_from_an_invalid_sender(reader: Reader, payload: bytes) -> None:
    assert reader.receive(payload) == []
    assert reader.rejections() == [("foreign_source", "$.src")]


@pytest.mark.parametrize("payload", [vote(dst=PEER), get(dst=PEER), get(dst="0015")])
def test_socket_reader_drops_and_audits_a_message_for_another_node(reader: Reader, payload: bytes) -> None:
    assert reader.receive(payload) == []
    assert reader.rejections() == [("foreign_destination", "$.dst")]


def test_socket_reader_audits_a_malformed_datagram_with_its_reason_and_keeps_the_rest_of_its_batch(
    reader: Reader,
) -> None:
    (inbound,) = reader.receive(b'{"type": "\xff', get("good"))
    assert [request.MID for request in inbound.requests] == ["good"]
    (event,) = reader.audit.events("datagram.rejected")
    assert (event["reason"], event["where"], event["bytes"]) == ("not_utf8", "$", 11)
    assert event["head"] == repr(b'{"type": "\xff')


def test_socket_reader_audits_only_the_start_of_a_large_malformed_datagram(reader: Reader) -> None:
    reader.receive(b"x" * 60_000)
    (event,) = reader.audit.events("datagram.rejected")
    assert event["head"] == repr(b"x" * 64)


def test_hello_of_a_peer_is_accepted_but_not_passed_to_consensus(reader: Reader) -> None:
    assert reader.receive(stamped(encode(Hello(src=PEER, dst=NOBODY, leader=NOBODY)), 1)) == []
    assert reader.rejections() == []


def test_batch_without_valid_messages_is_not_passed_to_consensus(reader: Reader) -> None:
    assert reader.receive(b"", b"{}", encode(Hello(src=PEER, dst=ME, leader=NOBODY))) == []


def test_socket_reader_passes_on_a_single_datagram_without_waiting_for_a_batch(reader: Reader) -> None:
    (inbound,) = reader.receive(vote(1))
    assert (len(inbound.peers), inbound.requests) == (1, ())


def test_socket_reader_passes_on_duplicate_datagrams(reader: Reader) -> None:
    """Consensus decides whether a duplicate matters."""
    (inbound,) = reader.receive(vote(1), get("a"), vote(1), get("a"))
    assert (len(inbound.peers), len(inbound.requests)) == (2, 2)


def test_socket_reader_accepts_later_datagrams_after_a_rejected_one(reader: Reader) -> None:
    reader.receive(vote(src="0009"), get(dst=PEER), b"\xff")
    (inbound,) = reader.receive(get("good"), vote(3), seconds=2.0)
    assert ([request.MID for request in inbound.requests], [peer.src for peer in inbound.peers]) == (["good"], [PEER])
    assert inbound.at == at(2.0)
