"""Input that no client library would send is accepted or rejected as in Redis."""

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from protocol.resp.parser import Limits
from tests.kvstore.commands.reference import Ours, Real, request
from tests.sizes import sized
from tests.speed import WITH_FIXTURES

LINES = st.sampled_from(
    [
        *(
            b"PING",
            b"ping 'a b'",
            b'PING "\\x41\\n\\q"',
            b"PING 'it\\'s'",
            b"PING 'a'b",
            b'PING "a',
            b"",
            b"  ",
            b"PING a\tb",
        ),
        *(b"*0", b"*-1", b"*1", b"*2", b"*x", b"*", b"*9999999999", b"*01", b"* 1"),
        *(b"$4", b"$-1", b"$", b"$x", b"$04", b"$0", b"$9999999999", b":1", b"+PING", b"%1", b"~1"),
    ]
)
PIECES = st.one_of(
    st.sampled_from([request("PING"), request("ECHO", "a\r\n*1"), request("ECHO", "\r\n*1\r\n$4\r\nPING\r\n")]),
    LINES.map(lambda line: line + b"\r\n"),
    st.sampled_from([b"PING\r\n", b"PING\n", b"*1\r\n$4\r\nPING\r\n"]),
)


_LONGEST = b" (maximum %d bytes)" % Limits().argument_bytes_max
"""The suffix that our error has, and that of Redis lacks."""


@pytest.mark.processes
@settings(max_examples=sized(400), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(pieces=st.lists(PIECES, max_size=6))
@example(pieces=[request("ECHO", "\r\n*1\r\n$4\r\nPING\r\n"), b"~1\r\n+PING\r\n"])
@example(pieces=[request("ECHO", "\r\n$4\r\n"), b"*1\r\n+PING\r\n"])
@example(pieces=[request("PING"), b"~1\r\n$4\r\nPING\r\n"])
@example(pieces=[request("PING"), b"|1\r\n$1\r\na\r\n$1\r\nb\r\n", request("PING")])
def test_malformed_requests_are_parsed_or_rejected_as_in_redis(real: Real, pieces: list[bytes]) -> None:
    data = b"".join(pieces)
    assert Ours().ask(data).replace(_LONGEST, b"") == real.ask(data)
