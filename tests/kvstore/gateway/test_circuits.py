"""Multiplexed connections at a node: each circuit is a client of its own, within limits."""

import pytest

from client_failover.frames import encode
from kvstore.gateway import circuits
from messages.kvstore.gateway import Received
from protocol.resp import notices
from protocol.resp.circuits import (
    ACCEPTED,
    CLOSE,
    DATA,
    DATA_BYTES_MAX,
    MOVED,
    OPEN,
    POSITION,
    REFUSED,
    RETURN,
    FrameParser,
    frame,
    parse_position,
)
from tests.client_failover.application import SessionStage

TOKEN = "t" * 32


class Socket:
    def __init__(self, stage: SessionStage) -> None:
        self.stage, self.node, self.latest = stage, None, 0.0
        self.connection = stage.connect(self, stage.leader().name)
        self.received, self.is_closed = b"", False

    def hears(self, _connection, data) -> None:
        self.received += data

    def closed(self, _connection) -> None:
        self.is_closed = True

    def exchange(self, data: bytes = b"") -> bytes:
        if data:
            self.stage.tell(self.node.name, Received(connection=self.connection, data=data))
        self.stage.cluster.run(0.1)
        received, self.received = self.received, b""
        return received

    def call(self, line: str) -> bytes:
        return self.exchange(encode(line.split()))


class Carrier(Socket):
    def __init__(self, stage: SessionStage, *numbers: int) -> None:
        super().__init__(stage)
        assert self.call(f"SESSION MULTIPLEX {TOKEN}") == ACCEPTED.encode()
        self.refused = self.frames(b"".join(frame(OPEN, number) for number in numbers))

    def frames(self, data: bytes = b"") -> list:
        return FrameParser(2**30).feed(self.exchange(data))

    def on(self, number: int, line: str) -> list:
        return self.frames(frame(DATA, number, encode(line.split())))

    def take(self, number: int, token: str = TOKEN) -> Socket:
        socket = Socket(self.stage)
        socket.call(f"SESSION TAKE {token} {number}")
        return socket


@pytest.fixture
def stage():
    return SessionStage()


def test_circuits_have_their_own_names_and_ids_and_are_killed_singly(stage) -> None:
    carrier, operator = Carrier(stage, 1, 2), Socket(stage)
    carrier.on(1, "CLIENT SETNAME one")
    assert carrier.on(2, "CLIENT GETNAME") == [(DATA, 2, b"$-1\r\n")]
    assert operator.call("CLIENT LIST").count(b"\nid=") == 3
    assert operator.call(f"CLIENT KILL ID {int(carrier.on(1, 'CLIENT ID')[0][2][1:])}") == b":1\r\n"
    assert (carrier.frames(), carrier.on(2, "PING")) == ([(CLOSE, 1, b"")], [(DATA, 2, b"+PONG\r\n")])


def test_login_of_one_circuit_does_not_apply_to_another(stage) -> None:
    Socket(stage).call("ACL SETUSER default >secret")
    carrier = Carrier(stage, 1, 2)
    assert carrier.on(1, "AUTH secret") == [(DATA, 1, b"+OK\r\n")]
    assert carrier.on(2, "GET a")[0][2].startswith(b"-NOAUTH")


def test_circuit_keeps_its_id_on_a_socket_of_its_own_and_after_returning_it(stage) -> None:
    carrier = Carrier(stage, 1)
    ((_, _, own_id),) = carrier.on(1, "CLIENT ID")
    socket = carrier.take(1)
    assert (carrier.frames(), socket.call("CLIENT ID")) == ([(MOVED, 1, b"")], own_id)
    carrier.frames(frame(RETURN, 1))
    assert (socket.is_closed, carrier.on(1, "CLIENT ID")) == (True, [(DATA, 1, own_id)])


def test_circuit_cannot_be_taken_with_another_token_or_twice(stage) -> None:
    carrier = Carrier(stage, 1)
    assert [carrier.take(1, token).is_closed for token in ("x" * 32, TOKEN, TOKEN)] == [True, False, True]


def test_lost_carrier_ends_only_the_circuits_without_sockets(stage) -> None:
    carrier = Carrier(stage, 1, 2)
    socket = carrier.take(2)
    stage.disconnect(carrier.connection)
    assert socket.call("CLIENT LIST").count(b"\nid=") == 1


def test_circuit_that_sends_too_much_without_a_reply_is_closed_alone(stage) -> None:
    carrier = Carrier(stage, 1, 2)
    start = b"*2\r\n$3\r\nGET\r\n$100000\r\n"
    assert carrier.frames(frame(DATA, 1, start) + frame(DATA, 1, b"x" * DATA_BYTES_MAX)) == [(CLOSE, 1, b"")]
    assert carrier.on(2, "PING") == [(DATA, 2, b"+PONG\r\n")]


def test_circuit_cannot_pile_up_requests_behind_a_blocked_one(stage) -> None:
    carrier, pings = Carrier(stage, 1), b"PING\r\n" * (DATA_BYTES_MAX // 10)
    carrier.on(1, "SESSION ATTACH")
    carrier.frames(frame(DATA, 1, b"BLPOP none 0\r\n" + pings))
    stage.cluster.run(1)
    assert (DATA, 1, notices.ALIVE.encode()) in carrier.frames()
    assert (CLOSE, 1, b"") in carrier.frames(frame(DATA, 1, pings))


def test_frame_above_the_limit_closes_the_carrier(stage) -> None:
    carrier = Carrier(stage, 1)
    carrier.exchange(frame(DATA, 1, b"x" * (DATA_BYTES_MAX + 1))[:20])
    assert (carrier.is_closed, Socket(stage).call("CLIENT LIST").count(b"\nid=")) == (True, 1)


def test_circuits_are_limited_until_a_client_of_their_carrier_has_logged_in(stage, monkeypatch) -> None:
    monkeypatch.setattr(circuits, "ANONYMOUS_CIRCUITS_MAX", 2)
    monkeypatch.setattr(circuits, "CIRCUITS_MAX", 3)
    Socket(stage).call("ACL SETUSER default >secret")
    carrier = Carrier(stage, 1, 2, 3)
    assert carrier.refused == [(REFUSED, 3, b"")]
    carrier.on(1, "AUTH secret")
    assert carrier.frames(frame(OPEN, 4) + frame(OPEN, 5)) == [(REFUSED, 5, b"")]


def test_position_lists_a_subscriber_only_when_its_output_has_changed(stage) -> None:
    def counts() -> list:
        ((_, _, payload),) = carrier.frames(frame(POSITION, 0))
        return list(parse_position(payload)[1])

    carrier = Carrier(stage, 1, 2)
    sent = len(carrier.on(1, "SUBSCRIBE news")[0][2])
    assert (counts(), counts()) == ([(1, sent)], [])
    Socket(stage).call("PUBLISH news hello")
    sent += len(carrier.frames()[0][2])
    assert counts() == [(1, sent)]


def test_blocked_subscriber_gets_one_position_a_second_however_often_proxies_ask(stage) -> None:
    carrier, subscriber = Carrier(stage), Socket(stage)
    for line in ("HELLO 3", "SESSION ATTACH", "SUBSCRIBE news", "BLPOP none 0"):
        subscriber.call(line)
    for _ in range(14):
        carrier.frames(frame(POSITION, 0))
    assert subscriber.exchange().count(notices.POSITION.encode()) in {1, 2}


def test_only_the_leader_says_that_it_leads(stage) -> None:
    replies = {}
    for name in stage.cluster.nodes:
        socket = Socket(stage)
        socket.connection = stage.connect(socket, name)
        replies[name] = socket.call("SESSION LEADER")
    assert replies == {stage.leader().name: b":1\r\n", **dict.fromkeys(stage.followers, b":0\r\n")}
