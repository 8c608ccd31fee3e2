"""FUNCTION and FCALL, compared with Redis."""

import re

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.kvstore.commands.reference import Ours, Real, Reply, replies, request
from tests.kvstore.commands.strategies_functions import FUNCTION_COMMANDS
from tests.sizes import sized

pytestmark = pytest.mark.processes

_PLACE = re.compile(rb" script: \w+, on @user_function:\d+\.")
_TAKEN = re.compile(rb"ERR (Library|Function) \w+ already exists")


def in_any_order(reply: Reply) -> object:
    """Return a reply of FUNCTION LIST with its libraries and functions sorted."""
    kind, content = reply
    if not isinstance(content, tuple):
        return reply
    parts = [in_any_order(part) for part in content]
    return kind, sorted(parts, key=repr) if all(part[0] in "*%" for part in content) else parts


def comparable(words: tuple[str, ...], reply: Reply) -> object:
    if reply[0] == "-" and words[0].startswith("FCALL"):
        return _PLACE.sub(b"", reply[1])  # a tail call has no line number here
    if reply[0] == "-" and (taken := _TAKEN.fullmatch(reply[1])):
        return "taken" if words[1] == "RESTORE" else taken[1]  # which of several names Redis reports is random
    return in_any_order(reply) if words[1:2] == ("LIST",) else reply


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(125), deadline=None, suppress_health_check=list(HealthCheck))
@given(commands=st.lists(FUNCTION_COMMANDS, min_size=20, max_size=20))
def test_generated_function_commands_reply_as_in_redis(
    real: Real, protocol: str, commands: list[tuple[str, ...]]
) -> None:
    real.reset()
    calls = [("HELLO", protocol), ("FUNCTION", "FLUSH"), *commands, ("FUNCTION", "LIST", "WITHCODE"), ("GET", "a")]
    data = b"".join(request(*words) for words in calls)
    compared = zip(calls, replies(Ours(together=3).ask(data)), replies(real.ask(data)), strict=True)
    for words, mine, theirs in list(compared)[1:]:
        assert comparable(words, mine) == comparable(words, theirs), words


def test_function_dump_is_restorable_between_redis_and_this_server(real: Real) -> None:
    code = f"#!lua name=lib\nredis.register_function('f', function() return #'{'compressible' * 50}' end)"
    ours = Ours(together=1)
    real.ask(request("FUNCTION", "FLUSH") + request("FUNCTION", "LOAD", code))
    for source, target in ((real, ours), (ours, real)):
        [(_, payload)] = replies(source.ask(request("FUNCTION", "DUMP")))
        restore = request("FUNCTION", "FLUSH") + request("FUNCTION", "RESTORE", payload)
        assert target.ask(restore + request("FCALL", "f", "0")) == b"+OK\r\n+OK\r\n:600\r\n"
