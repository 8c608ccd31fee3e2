"""A bug in the gateway that cannot have changed any state costs only its client. Any other bug stops the node."""

import pytest

from kvstore.connections.node_port import StubNode
from messages.ids import Instant, Term
from messages.kvstore.gateway import Connected, LeaderReady, Received, Traffic
from messages.wire import Forward, ForwardReplies
from protocol.resp import notices
from tests.actors.probes import FakeTimer, Wire
from tests.kvstore.gateway.single_gateway import LEADER, ME, ConnectionsProbe, gateway_of

FAILED = b"-ERR internal error in '%s': nothing was changed\r\n"


class BuggyNode(StubNode):
    def info(self, _wanted):
        raise KeyError("planted")

    def reset_stats(self) -> None:
        raise KeyError("planted")


class RealNode(BuggyNode):
    """A node that continues after a reported bug, as in production."""

    def __init__(self) -> None:
        self.bugs = []

    def report_bug(self, error) -> None:
        self.bugs.append(type(error))


class Clients:
    def __init__(self, node) -> None:
        self.wire, self.connections = Wire(), ConnectionsProbe()
        self.gateway = gateway_of(self.wire, FakeTimer(), self.connections, node)
        self.gateway.on_receive(LeaderReady(term=Term(1), leader=LEADER, is_certain=True))

    def send(self, client: int, data: bytes) -> bytes:
        self.connections.sent[client] = b""
        events = Connected(connection=client, address=""), Received(connection=client, data=data)
        self.gateway.on_receive(Traffic(events=events, at=Instant(0.0)))
        return self.connections.sent[client]

    def answer(self, number: int, text: str) -> None:
        names = {"src": LEADER, "dst": ME, "leader": LEADER, "asker": "p"}
        self.gateway.on_receive(ForwardReplies(**names, term=Term(1), taken=number, answers=((number, text),)))


def test_bug_in_a_read_only_command_is_an_error_for_its_client() -> None:
    clients = Clients(node := RealNode())
    assert clients.send(1, b"PING\r\nINFO\r\nPING\r\n") == b"+PONG\r\n" + FAILED % b"INFO" + b"+PONG\r\n"
    assert node.bugs == [KeyError]


def test_unconverted_text_of_a_read_only_command_does_not_reach_the_leader(monkeypatch) -> None:
    monkeypatch.setattr("kvstore.commands.admin.introspection.count", lambda: "+wpłata\r\n")
    clients = Clients(node := RealNode())
    clients.send(1, b"MULTI\r\nCOMMAND COUNT\r\nEXEC\r\n")
    (forward,) = clients.wire.only(Forward)
    assert forward.asked[0].call.transaction.calls == ((FAILED % b"COMMAND").decode(),)
    assert node.bugs == [UnicodeEncodeError]


@pytest.mark.parametrize(
    ("requests", "sent"),
    [
        (b"GET a\r\n", b"closed"),
        (b"PING\r\nGET a\r\nBLPOP b 0\r\n", b"+PONG\r\nclosed"),
        (b"SESSION ATTACH\r\nGET a\r\n", b"+OK\r\n" + notices.KILLED.encode() + b"closed"),
    ],
)
def test_reply_that_cannot_be_encoded_closes_only_its_connection(requests, sent) -> None:
    clients = Clients(node := RealNode())
    clients.send(1, requests)
    clients.answer(1, "+wpłata\r\n")
    assert (clients.connections.sent[1], node.bugs) == (sent, [UnicodeEncodeError])
    assert clients.send(2, b"PING\r\n") == b"+PONG\r\n"
    assert clients.gateway.stats.counts().clients == 1


def test_bug_in_a_command_that_changes_state_stops_the_node() -> None:
    with pytest.raises(KeyError, match="planted"):
        Clients(RealNode()).send(1, b"CONFIG RESETSTAT\r\n")


def test_bug_in_a_read_only_command_fails_a_test_or_the_fuzzer() -> None:
    with pytest.raises(KeyError, match="planted"):
        Clients(BuggyNode()).send(1, b"INFO\r\n")
