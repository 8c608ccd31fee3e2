"""A call goes to the leader in one message, so the session refuses a call that would not fit."""

import pytest

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from messages import codec
from messages.kvstore.forwarding import ForwardedRequest
from messages.kvstore.sizes import PART_BYTES_MAX, call_bytes
from messages.wire import Forward
from server.peers.transport import TCP
from tests.kvstore.commands.reference import request

WORST = "\x01" * 1_000
"""JSON takes six bytes for each of these characters; they are too few to be attached."""
REFUSED = b"48000000 bytes"


@pytest.fixture
def session():
    return ClientConnection(id=1, node=StubNode())


def asked(session, *requests):
    """Return the calls that are forwarded if the client waits for each reply. Each must fit into a message."""
    found = []
    for one in requests:
        session.receive(one)
        while calls := session.calls():
            for number, call in calls:
                forward = Forward(
                    src="0001",
                    dst="0002",
                    leader="0002",
                    term=10**9,
                    asker="0123456789abcdef",
                    first=10**12,
                    settled=10**12,
                    asked=(ForwardedRequest(connection=10**9, call=call),),
                )
                assert len(codec.framed(forward, 10**15)) < TCP.frame_bytes_max
                found.append(call)
                session.answer(number, "+0\r\n")
    return found


def test_request_too_large_for_a_peer_message_is_refused(session) -> None:
    few, many = (request("DEL", *[WORST] * count) for count in (7_900, 8_100))
    assert len(asked(session, few, many, request("GET", "a"))) == 2
    assert session.outgoing().count(REFUSED) == 1


def test_request_with_the_maximum_number_of_arguments_fits_into_a_peer_message() -> None:
    assert call_bytes(("DEL", *["\x01\x01"] * 999_999)) < PART_BYTES_MAX


@pytest.mark.sweep
def test_a_transaction_may_have_as_many_commands_as_fit_into_a_message(session) -> None:
    commands = [request("MULTI"), request("SET", "a", "1") * 20_000, request("EXEC")]
    [call] = asked(session, *commands)
    assert len(call.transaction.calls) == 20_000
    commands[1] = request("SET", "a", WORST) * 8_000
    assert len(asked(session, *commands)) == 0
    answers = session.outgoing()
    assert REFUSED in answers
    assert answers.endswith(b"-EXECABORT Transaction discarded because of previous errors.\r\n")


def test_local_replies_in_a_transaction_count_towards_its_size_limit(session) -> None:
    assert asked(session, request("MULTI"), request("COMMAND") * 4_500, request("EXEC")) == []
    assert REFUSED in session.outgoing()[-200:]
    assert len(asked(session, request("GET", "a"))) == 1


def test_watch_is_refused_once_the_watched_keys_exceed_the_size_limit(session) -> None:
    requests = [request("WATCH", str(number) * 10_000) for number in range(1_000, 2_300)]
    assert 1_000 < len(asked(session, *requests)) < 1_300
    assert REFUSED in session.outgoing()
    session.receive(request("UNWATCH"))
    assert session.calls() == []
    assert len(asked(session, requests[0], *[request("WATCH", "a")] * 10, request("MULTI"), request("EXEC"))) == 12
