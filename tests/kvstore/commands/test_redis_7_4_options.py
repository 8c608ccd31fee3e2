"""The options that Redis 7.4 adds to older commands. `HELLO` reports that version, so clients may use them."""

import pytest

from tests.kvstore.commands.reference import Ours, Real, needs_redis, replies, request
from tests.kvstore.connections.tracking.talk import Talk, requests_in

LINES = """
    HSET h a 1; HSCAN h 0 NOVALUES; HSCAN h 0 novalues MATCH a COUNT 5; HSCAN h 0 MATCH novalues; HSCAN h 0 NOVALUES x;
    HSCAN none 0 NOVALUES; XREAD STREAMS s +; XADD s 0-1 f 1; XREAD STREAMS s +; XADD s 2-0 f 2; XADD s 3-5 f 3;
    XREAD COUNT 5 STREAMS s none + +; XREAD STREAMS s s + 0; XREAD STREAMS h +; XTRIM s MAXLEN 0; XREAD STREAMS s +;
    CLIENT KILL MAXAGE x; CLIENT KILL MAXAGE 0; CLIENT KILL MAXAGE -1; CLIENT KILL MAXAGE 999999
"""


@pytest.mark.processes
@pytest.mark.newer_redis
@needs_redis(7, 4)
@pytest.mark.parametrize("protocol", ["2", "3"])
def test_options_reply_as_in_redis(real: Real, protocol: str) -> None:
    real.reset()
    data = b"".join(request(*words) for words in requests_in(f"HELLO {protocol}; {LINES}"))
    assert replies(Ours().ask(data))[1:] == replies(real.ask(data))[1:]


def test_hscan_with_novalues_returns_only_the_fields() -> None:
    replies = Talk().say("a", "HSET h a 1; HSCAN h 0 NOVALUES COUNT 5; ZADD z 1 a; ZSCAN z 0 NOVALUES")["a"]
    assert replies[1::2] == [["0", ["a"]], "-ERR syntax error"]


def test_xread_with_plus_returns_the_last_entry_that_exists_or_waits_for_one() -> None:
    talk = Talk()
    talk.send("a", "XREAD BLOCK 0 STREAMS s +")
    assert talk.say("w", "PING; XADD s 1-1 f 1")["a"] == [[["s", [["1-1", ["f", "1"]]]]]]
    talk.say("w", "XADD s 2-0 f 2; XADD s 3-0 f 3; XDEL s 3-0")
    assert talk.say("a", "XREAD STREAMS s +")["a"] == [[["s", [["2-0", ["f", "2"]]]]]]
