"""`cmsgpack`, `struct`, `cjson` and `redis.acl_check_cmd`, compared with Redis."""

import pytest
from hypothesis import HealthCheck, given, settings

from tests.kvstore.commands.comparing import without_details
from tests.kvstore.commands.reference import Ours, Real, replies, request
from tests.kvstore.commands.strategies_libraries import JSON, JSON_DATA, MSGPACK, STRUCT, script_showing
from tests.sizes import sized

pytestmark = pytest.mark.processes


def assert_same(real: Real, expression: str) -> None:
    data = request("EVAL", script_showing(expression), "0")
    assert without_details(*replies(Ours(together=1).ask(data))) == without_details(*replies(real.ask(data))), (
        expression
    )


@settings(max_examples=sized(1000), deadline=None, suppress_health_check=list(HealthCheck))
@given(expression=MSGPACK | STRUCT | JSON | JSON_DATA)
def test_generated_lua_library_calls_return_the_same_as_in_redis(real: Real, expression: str) -> None:
    assert_same(real, expression)


def test_lua_library_edge_cases_return_the_same_as_in_redis(real: Real) -> None:
    for expression in (
        *("cmsgpack.pack()", "cmsgpack.unpack()", "cmsgpack.unpack('')", "cmsgpack.unpack_limit('a')"),
        *("struct.pack()", "struct.pack('b')", "struct.unpack('b')", "struct.size()", "struct.pack('i0', 1)"),
        *("struct.size('s')", "struct.size('c0')", "struct.unpack('c0', 'a')", "struct.unpack('bc0', '\\255a')"),
        *("redis.acl_check_cmd()", "redis.acl_check_cmd('nothing')", "redis.acl_check_cmd('get', {})"),
        *("redis.acl_check_cmd('get', 'a')", "redis.acl_check_cmd('multi')", "cjson.encode_sparse_array()"),
        "(function() local cycle = {} cycle[1] = cycle return cmsgpack.pack(cycle) end)()",
        *(f"cjson.decode('{text}')" for text in ("-.5", "+.5e1", ".5", "0x1.8p1", "0x.8", "0x", "12\\0x", '"ab\\0"')),
        *("pcall(cmsgpack.unpack, '')", "xpcall(function() end, error)", "coroutine.wrap(function() end)()"),
        "coroutine.resume(coroutine.create(function() end))",
        "cmsgpack.unpack('\\221\\255\\255\\255\\255')",
        "cmsgpack.unpack('\\219\\255\\255\\255\\255a')",
        "(function() local t = {} for i = 1, 16 do t[-i] = i end return cmsgpack.unpack(cmsgpack.pack(t)) end)()",
    ):
        assert_same(real, expression)
