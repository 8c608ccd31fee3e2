"""FUNCTION and FCALL, compared with Redis."""

import re

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from kvstore.rdb.primitives import FUNCTION, encode_string, seal_payload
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


STATEFUL = """#!lua name={0}
local count, from_nil, cache, scratch = 0, nil, {{}}, {{prefix = ''}}
local function key_of(id) return scratch.prefix .. id end
redis.register_function('{0}', function(_, args)
  count, from_nil, scratch.prefix = count + 1, (from_nil or 0) + 1, args[1]
  cache[args[1]] = cache[args[1]] or redis.call('incr', key_of('loads'))
  if args[1] == 'fail' then return redis.error_reply('NO ' .. count) end
  return {{count, from_nil, cache[args[1]], args[1] == 'large' and #('x'):rep(3e6)}}
end)
redis.register_function{{function_name = '{0}_ro', flags = {{'no-writes'}}, callback = function() return count end}}
"""


@pytest.mark.parametrize("together", [1, 1000])
def test_variables_of_libraries_last_as_long_as_in_redis(real: Real, together: int) -> None:
    one, two = STATEFUL.format("one"), STATEFUL.format("two")
    dump = seal_payload(bytes([FUNCTION]) + encode_string(one))
    changes = [
        *([("FUNCTION", "LOAD", code)] for code in (one, two, one)),
        *([("FUNCTION", "LOAD", "REPLACE", one + end)] for end in ("", "-- changed", "(", "")),
        [("FUNCTION", "LOAD", "REPLACE", one.replace("'one_ro'", "'two'"))],
        *([("FUNCTION", "RESTORE", dump, policy)] for policy in ("APPEND", "REPLACE", "FLUSH")),
        [("FUNCTION", "LOAD", two), ("SCRIPT", "FLUSH"), ("FLUSHALL",)],
        [("FUNCTION", "DELETE", "two"), ("FUNCTION", "LOAD", two)],
        [("MULTI",), ("FCALL", "one", "0", "a"), ("FUNCTION", "LOAD", "REPLACE", one), ("EXEC",)],
        [("FUNCTION", "FLUSH"), ("FUNCTION", "RESTORE", dump), ("FUNCTION", "LOAD", two)],
    ]
    uses = [("FCALL", name, "0", word) for name in ("one", "two") for word in ("a", "fail", "large", "a")]
    calls = [("FUNCTION", "FLUSH")]
    for change in changes:
        calls += [*change, *uses, ("FCALL_RO", "one_ro", "0")]
    real.reset()
    data = b"".join(request(*words) for words in calls)
    for words, mine, theirs in zip(
        calls, replies(Ours(together=together).ask(data)), replies(real.ask(data)), strict=True
    ):
        assert comparable(words, mine) == comparable(words, theirs), words
