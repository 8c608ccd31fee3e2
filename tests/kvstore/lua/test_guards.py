"""The guards of SECURITY.md refuse what Lua 5.1.5 handles unsafely, and let ordinary scripts pass."""

from pathlib import Path

import pytest
from lupa import lua51

import kvstore.lua
from kvstore.lua.engine import TEXT_BYTES_MAX, sha1hex
from tests.kvstore.lua.stub_engine import ENGINE, run


@pytest.mark.parametrize("bounds", ["1, 8001", "2 ^ 32 + 1, 2 ^ 32 + 2", "1, '4294967297'", "1, 1 / 0", "0 / 0, 1"])
def test_lua_unpack_refuses_a_range_that_is_too_long_or_does_not_fit_an_int(bounds: str) -> None:
    reply = run(f"local found = unpack({{1, 2}}, {bounds})").reply
    assert reply.startswith("-ERR user_script:1: too many results to unpack")


@pytest.mark.parametrize(
    ("bounds", "values"),
    [("", "123"), (", 2", "23"), (", nil, 2", "12"), (", '2', 2.9", "2"), (", 3, 1", ""), (", 2 ^ 32 + 1", "")],
)
def test_lua_unpack_accepts_ordinary_ranges(bounds: str, values: str) -> None:
    assert run(f"return table.concat({{unpack({{1, 2, 3}}{bounds})}})").reply == f"${len(values)}\r\n{values}\r\n"


def test_lua_unpack_error_names_the_wrong_argument() -> None:
    reply = run("local found = unpack({}, 'x')").reply
    assert reply.startswith("-ERR user_script:1: bad argument #2 to 'unpack' (number expected, got string)")


BEFORE = "local t, up = {1.5, true, 'text'}, 1 local function f(a) return up == nil or a == true, function() end end\n"
"""Constants of each type, local variables, upvalues and nested functions, which the guard has to skip."""


def compile_errors(text: str) -> list[str | None]:
    """The error from each way to compile a text; the text is not run."""
    ways = ("loadstring(ARGV[1])", "load(function() return table.remove(ARGV) end)")
    replies = [run(f"return (select(2, {way}))", text, full_memory=True).reply for way in ways]
    return [ENGINE.compile(sha1hex(text), text), *(reply.split("\r\n")[1] or None for reply in replies)]


@pytest.mark.parametrize(
    "function",
    [
        "function t.g(a, b, c, d, ...) return ... end",
        "function t:g(a, b, c, ...) return ... end",
        "return function() return function(a, b, c, d, --[[ ) ]] ...) return {...} end end",
    ],
)
def test_lua_vararg_function_with_many_parameters_is_compiled_only_after_rewriting(function: str) -> None:
    assert compile_errors(BEFORE + function) == [None] * 3

    runtime = lua51.LuaRuntime()
    internal = runtime.eval("{text_max = 1000, rewrite_varargs = function(text) return text end}")
    runtime.execute(Path(kvstore.lua.__file__).with_name("guards.lua").read_text("latin-1"), internal)
    chunk, error = internal.loadstring(BEFORE + function)
    assert chunk is None
    assert error.startswith("the function at line 2 uses '...' after more than 3 named parameters")


@pytest.mark.parametrize(
    "function",
    [
        "function t.g(a, b, c, ...) return ... end",
        "function t.g(a, b, c, d, e, ...) return unpack(arg) end",
        "function t.g(a, b, c, d, e) return 'function(a, b, c, d, ...) return ... end' end",
    ],
)
def test_guard_against_unsafe_lua_vararg_functions_lets_other_functions_compile(function: str) -> None:
    assert compile_errors(BEFORE + function) == [None] * 3


def test_lua_sandbox_functions_pass_the_guard_against_unsafe_vararg_functions() -> None:
    """Scripts call them, with any number of arguments."""
    texts = [path.read_text("latin-1") for path in Path(kvstore.lua.__file__).parent.glob("*.lua")]
    assert {ENGINE.compile(sha1hex(text), text) for text in texts} == {None}


def test_lua_source_beyond_the_length_limit_is_not_compiled() -> None:
    assert compile_errors(" " * (TEXT_BYTES_MAX + 1)) == [f"chunk is too large (maximum {TEXT_BYTES_MAX} bytes)"] * 3


def test_lua_load_reads_all_of_its_source_before_parsing() -> None:
    """The parser would stop reading at the syntax error."""
    script = "local calls = 0 load(function() calls = calls + 1 return calls < 9 and ') ' or nil end) return calls"
    assert run(script).reply == ":9\r\n"
