"""A connection's requests take effect and get their replies in order, whatever order they complete in."""

from random import Random

import pytest
from msgspec import UNSET

from kvstore.connections.backpressure import UNREAD_MAX
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.node_port import StubNode
from messages.kvstore.call import Call
from tests.kvstore.commands.reference import request
from tests.kvstore.connections.local_replies import talk


def session(**options: object) -> ClientConnection:
    return ClientConnection(id=7, node=StubNode(), **options)  # type: ignore[arg-type]  # each test names what it needs


def test_replies_are_sent_in_request_order() -> None:
    connection = session()
    connection.receive(b"".join(request("GET", str(number)) + request("ECHO", str(number)) for number in range(50)))
    calls = connection.calls()
    assert [call.arguments[1] for _, call in calls] == [str(number) for number in range(50)]
    Random(1).shuffle(calls)
    sent = b""
    for number, call in calls:
        connection.answer(number, f"+{call.arguments[1]}\r\n")
        sent += connection.outgoing()
    assert sent == b"".join(b"+%d\r\n$%d\r\n%d\r\n" % (number, len(str(number)), number) for number in range(50))


def test_forwarded_call_carries_the_database_and_protocol_selected_before_it() -> None:
    connection = session()
    connection.receive(b"GET a\r\nSELECT 3\r\nGET a\r\nHELLO 3\r\nGET a\r\nRESET\r\nGET a\r\n")
    chosen = [(call.db, call.protocol) for _, call in connection.calls()]
    assert chosen == [(0, 2), (3, 2), (3, 3), (0, 2)]


def test_session_pauses_reading_at_the_limit_of_requests_in_flight() -> None:
    connection = session(in_flight_max=2)
    connection.receive(request("GET", "a") * 5)
    first = connection.calls()
    assert (len(first), connection.should_pause_reading) == (2, True)
    assert connection.calls() == []
    connection.answer(first[1][0], "+2\r\n")
    assert connection.calls() == []
    connection.answer(first[0][0], "+1\r\n")
    assert [number for number, _ in connection.calls()] == [2, 3]
    assert connection.should_pause_reading


def test_unauthenticated_client_gets_noauth_until_it_gives_the_password() -> None:
    connection = session(password=b"s\xe9cret")
    for words in (["GET", "a"], ["PING"], ["CONFIG", "GET", "*"]):
        assert talk(connection, *words) == b"-NOAUTH Authentication required.\r\n"
    assert talk(connection, "HELLO", "3").startswith(b"-NOAUTH HELLO must be called")
    for guess in (["secret"], ["other", "s\xe9cret"]):
        assert talk(connection, "AUTH", *guess) == b"", "the reply to a wrong password must be delayed"
        connection.end_auth_delay()
        assert talk(connection) == b"-WRONGPASS invalid username-password pair or user is disabled.\r\n"
    assert talk(connection, "AUTH", "s\xe9cret") == b"+OK\r\n"
    assert talk(connection, "PING") == b"+PONG\r\n"
    assert talk(connection, "RESET") == b"+RESET\r\n"
    assert talk(connection, "PING") == b"-NOAUTH Authentication required.\r\n"


def test_hello_authenticates_and_sets_the_client_name_in_one_request() -> None:
    connection = session(password=b"secret")
    assert talk(connection, "HELLO", "3", "AUTH", "default", "secret", "SETNAME", "me").startswith(b"%7\r\n")
    assert talk(connection, "CLIENT", "GETNAME") == b"$2\r\nme\r\n"
    assert talk(connection, "GET") == b"-ERR wrong number of arguments for 'get' command\r\n"


@pytest.mark.parametrize("first", [b"POST / HTTP/1.1\r\n", b"GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n"])
def test_http_request_closes_the_connection_without_executing_its_body(first: bytes) -> None:
    connection = session()
    connection.receive(first + b"Content-Length: 9\r\n\r\nFLUSHALL\r\n")
    assert connection.calls() == []
    assert b"FLUSHALL" not in connection.outgoing()
    assert connection.is_over
    connection.receive(b"FLUSHALL\r\n")
    assert connection.calls() == []


def test_connection_closes_only_after_all_earlier_requests_have_replies() -> None:
    connection = session()
    connection.receive(b"GET a\r\nQUIT\r\nGET b\r\n")
    [(number, call)] = connection.calls()
    assert call == Call(db=0, protocol=2, arguments=("GET", "a"))
    ends = [connection.is_over]
    connection.answer(number, "$-1\r\n")
    assert [*ends, connection.is_over] == [False, True]
    assert connection.outgoing() == b"$-1\r\n+OK\r\n"


def test_requests_before_a_protocol_error_are_still_executed() -> None:
    connection = session()
    connection.receive(b"GET a\r\n*x\r\nGET b\r\n")
    [(number, _)] = connection.calls()
    connection.answer(number, "$-1\r\n")
    assert connection.outgoing() == b"$-1\r\n-ERR Protocol error: invalid multibulk length\r\n"
    assert connection.is_over


def test_client_setinfo_validates_and_stores_the_library_name() -> None:
    connection = session(address="10.0.0.1:5000")
    assert talk(connection, "CLIENT", "SETINFO", "LIB-NAME", "redis-py") == b"+OK\r\n"
    assert talk(connection, "CLIENT", "SETINFO", "LIB-VER", "8.0 1").startswith(b"-ERR LIB-VER cannot contain spaces")
    assert connection.client_fields()["addr"] == "10.0.0.1:5000"
    assert [connection.client_fields()[name] for name in ("lib-name", "lib-ver")] == ["redis-py", ""]


def test_large_unread_reply_holds_back_further_requests() -> None:
    connection = session()
    connection.receive(request("GET", "a"))
    assert len(connection.calls()) == 1
    connection.answer(0, "v" * UNREAD_MAX)
    assert len(connection.outgoing()) == UNREAD_MAX
    connection.receive(request("GET", "b") * 3)
    assert (connection.calls(), connection.should_pause_reading) == ([], True)
    connection.receive(b"")
    ((number, _),) = connection.calls()
    connection.answer(number, "+short\r\n")
    assert len(connection.calls()) == 2


def test_connection_has_few_requests_in_flight_until_its_first_reply_arrives() -> None:
    """The size of the replies is unknown at first; each short reply doubles the window."""
    connection = session(initial_window=1, in_flight_max=5)
    connection.receive(request("GET", "a") * 20)
    open_requests, sizes = [], []
    while calls := connection.calls():
        sizes.append(len(calls))
        open_requests += calls
        connection.answer(open_requests.pop(0)[0], "+short\r\n")
    assert sizes[:5] == [1, 2, 3, 2, 1]
    assert sum(sizes) == 20


def test_readonly_is_accepted_and_changes_nothing_by_default() -> None:
    connection = session()
    connection.receive(b"READONLY\r\nGET a\r\n")
    assert ([call.may_be_old for _, call in connection.calls()], connection.outgoing()) == ([UNSET], b"+OK\r\n")


def test_scripts_go_to_the_leader_even_in_readonly_mode() -> None:
    connection = session(serves_stale_reads=True)
    connection.receive(b'READONLY\r\nGET a\r\nEVAL_RO "return 1" 0\r\n')
    assert [call.may_be_old for _, call in connection.calls()] == [True, UNSET]
