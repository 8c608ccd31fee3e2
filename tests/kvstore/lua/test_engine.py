"""A script sees only its sandbox, leaves no state behind, and is aborted at its limits."""

import time

import pytest

from kvstore.lua.bit import FUNCTIONS
from kvstore.lua.engine import STEPS_MAX, Engine, sha1hex
from protocol.resp.replies import Protocol
from tests.kvstore.lua.stub_engine import ENGINE, run, stub_command


@pytest.mark.parametrize(
    "name",
    [
        "debug",
        "dofile",
        "getfenv",
        "io",
        "loadfile",
        "module",
        "newproxy",
        "os",
        "package",
        "print",
        "python",
        "require",
        "setfenv",
    ],
)
def test_lua_sandbox_has_no_functions_that_could_escape_it(name: str) -> None:
    assert run(f"return rawget(_G, '{name}') == nil").reply == ":1\r\n"
    assert f"nonexistent global variable '{name}'" in run(f"return {name}").reply


def test_lua_sandbox_exposes_no_python_function() -> None:
    """Functions from lupa are userdata, which would expose the attributes of Python objects."""
    script = """
        local seen, found = {}, 0
        local function look(value)
          if type(value) == 'userdata' and value ~= cjson.null then found = found + 1 end
          if type(value) == 'table' and not seen[value] then
            seen[value] = true
            for key, each in pairs(value) do look(key) look(each) end
            local about = getmetatable(value)
            if about then look(about) end
          end
        end
        look(_G) look(getmetatable(''))
        local count = 0
        for _ in pairs(seen) do count = count + 1 end
        return {found, count}
    """
    answer = run(script).reply
    assert answer.startswith("*2\r\n:0\r\n:1"), answer


@pytest.mark.parametrize(
    "change",
    [
        *("left = 1", "string.left = 1", "rawset(string, 'left', 1)", "table.insert(string, 1)", "KEYS = {}"),
        *("getmetatable('').__index = nil", "setmetatable(_G, {})", "getmetatable('').__index.left = 1"),
        *("ARGV[5] = 1", "table.insert(_G, 1)", "redis.call = nil", "math.randomseed(7)", "redis.setresp(3)"),
        *("rawset(cmsgpack, 'left', 1)", "table.insert(struct, 1)", "for at = 1, 1000 do table.insert(string, at) end"),
    ],
)
def test_script_leaves_no_state_for_the_next_script(change: str) -> None:
    look = "return {#string, #_G, #ARGV, ('x'):rep(2), type(redis.call), tostring(math.random()), string.left == nil, "
    look += "#struct, rawget(cmsgpack, 'left') == nil}"
    before = run(look)
    run(f"pcall(function() {change} end)")
    run(change)
    assert run(look) == before


@pytest.mark.parametrize(
    "script",
    [
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "repeat until not xpcall(function() while true do end end, function() while true do end end)",
        "coroutine.wrap(function() while true do end end)()",
        "while true do coroutine.resume(coroutine.create(function() while true do end end)) end",
        "while true do redis.pcall('nothing') end",
        "local function again() return again() end again()",
        "return string.find(('a'):rep(30), ('a?'):rep(30) .. ('a'):rep(30) .. 'b')",
        "return string.match(('a'):rep(3000), '.-.-.-.-b')",
        "return string.rep('a', 200000):find(string.rep('a', 100000) .. 'b', 1, true)",
        "local text = ('x'):rep(1000) while true do text:gsub('x', 'y') end",
        "while true do loadstring(('local a = 1 '):rep(1000)) end",
        "while true do cjson.decode(cjson.encode({1, 2, {3}})) end",
    ],
)
def test_endless_script_is_aborted_at_the_step_limit(script: str) -> None:
    ended = run(script)
    assert (ended.reply, ended.stopped) == (None, "steps")
    assert STEPS_MAX <= ended.steps < 2 * STEPS_MAX


@pytest.mark.parametrize("script", ["for _ = 1, 10000 do end return 1", "redis.pcall('nothing') return 1"])
def test_script_is_aborted_when_its_cpu_time_is_used_up(script: str) -> None:
    assert run(script, seconds_max=-1).stopped == "time"
    assert run(script).reply == ":1\r\n"


@pytest.mark.parametrize("commands_max", [2, 23])
def test_script_is_aborted_after_the_command_that_uses_up_its_cpu_time(commands_max: int) -> None:
    """The CPU clock is read only once a second while more than two seconds are left."""
    commands = []

    def slow_command(protocol: Protocol, arguments: tuple[str, ...]) -> str:
        commands.append(arguments)
        ends = time.thread_time() + 0.1
        while time.thread_time() < ends:
            pass
        return "+OK\r\n"

    script = "for _ = 1, 40 do redis.call('slow') end"
    assert run(script, execute_command=slow_command, seconds_max=commands_max / 10 - 0.05).stopped == "time"
    assert len(commands) <= commands_max


@pytest.mark.parametrize(
    "script",
    [
        "local text = 'x' while true do text = text .. text end",
        "local text = 'x' while true do pcall(function() text = text .. text end) end",
        "local text, found = ('x'):rep(1000), {} for at = 1, 1e9 do found[at] = {text:byte(1, -1)} end",
        "return ('x'):rep(1e9)",
        "local text, found = ('x'):rep(1e5), {} for at = 1, 1000 do found[at] = text end return found",
        "return (('x'):rep(1000):gsub('x', ('y'):rep(1e6)))",
        "coroutine.wrap(function() local text = 'x' while true do text = text .. text end end)()",
    ],
)
@pytest.mark.parametrize("full_memory", [False, True])
def test_script_that_exceeds_the_memory_limit_is_aborted(script: str, full_memory: bool) -> None:
    ended = run(script, full_memory=full_memory)
    assert ended.reply is None
    assert ended.stopped == "memory"
    assert run("return 1").reply == ":1\r\n"


def test_long_command_replies_count_towards_the_memory_and_step_limits_of_a_script() -> None:
    script = "local found = {} for at = 1, 1e9 do found[at] = redis.call('long', at) end"
    assert run(script).stopped == "memory"
    assert run(script, full_memory=True).stopped == "steps"


def test_script_can_build_long_strings_with_the_full_memory_limit() -> None:
    script = "local text = redis.call('long', 7) return #(text .. text .. text .. text)"
    assert run(script).stopped == "memory"
    assert run(script, full_memory=True).reply == ":4000000\r\n"


def test_exception_in_a_command_aborts_the_script_and_propagates() -> None:
    def fails(protocol: Protocol, arguments: tuple[str, ...]) -> str:
        raise ValueError(arguments[0])

    with pytest.raises(ValueError, match="get"):
        run("pcall(redis.call, 'get') return redis.pcall('set')", execute_command=fails)
    assert run("return 1").reply == ":1\r\n"


@pytest.mark.parametrize("name", ["tobit", "bnot", "band", "bswap", "tohex", "lshift", "arshift", "rol", "ror"])
def test_lua_bit_functions_raise_no_python_exception_for_any_number(name: str) -> None:
    """Otherwise a script could catch a Python object."""
    for numbers in ("1, 2, 3, 4", "1 / 0, -1 / 0", "0 / 0, 0 / 0", "-1e300, 1e300", "2 ^ 31, 31"):
        assert run(f"return type(bit.{name}({numbers}))").reply in {"$6\r\nnumber\r\n", "$6\r\nstring\r\n"}


@pytest.mark.parametrize(
    ("call", "answer"),
    [
        ("bxor(1, nil)", "-ERR bad argument #2 to 'bxor' (number expected, got nil)\r\n"),
        ("tohex(1, nil, 3)", "-ERR bad argument #2 to 'tohex' (number expected, got nil)\r\n"),
        ("lshift(1)", "-ERR bad argument #2 to 'lshift' (number expected, got no value)\r\n"),
        ("bnot(1, nil, 'x')", ":-2\r\n"),
    ],
)
def test_lua_bit_functions_reject_arguments_that_are_not_numbers(call: str, answer: str) -> None:
    """As in Redis, a trailing `nil` is an argument too, and surplus arguments are ignored."""
    assert run(f"return bit.{call}").reply == answer


def test_lua_random_numbers_depend_only_on_the_seed() -> None:
    script = "return {math.random(1000), math.random(5, 6), math.random() < 1}"
    digest = sha1hex(script)
    ENGINE.compile(digest, script)
    drawn = {
        seed: {
            ENGINE.run(digest, (), (), execute_command=stub_command, protocol=2, seed=seed, full_memory=False).reply
            for _ in range(3)
        }
        for seed in range(1, 9)
    }
    assert {len(each) for each in drawn.values()} == {1}
    assert len({answer for each in drawn.values() for answer in each}) > 4


def test_lua_bytecode_cannot_be_loaded() -> None:
    """Lua does not verify bytecode, so it could escape the sandbox."""
    assert run("return loadstring(string.dump(function() return 1 end)) == nil").reply == ":1\r\n"
    assert ENGINE.compile("x", "\x1bLua") is not None


@pytest.mark.parametrize("end", ["", "error('x')", "while true do end"])
def test_the_settings_of_cjson_last_for_one_script(end: str) -> None:
    change = "cjson.encode_number_precision(2) "
    assert run(change + "return {cjson.encode(1 / 3), cjson.new().encode(0.125)}").reply.split()[2::2] == [
        "0.33",
        "0.125",
    ]
    run(change + end)
    assert run("return cjson.encode(0.125)").reply == "$5\r\n0.125\r\n"


@pytest.mark.parametrize(
    "script",
    [
        "local t = {} for i = 1, 9 do t[i] = t end return cmsgpack.pack(t)",
        "return cmsgpack.unpack(('\\1'):rep(1e6))",
        "return struct.size(('b'):rep(1e6))",
        "cjson.encode_sparse_array(false, 0) return cjson.encode({[2 ^ 30] = 1})",
    ],
)
def test_script_limits_interrupt_lua_library_functions(script: str) -> None:
    assert run(script, full_memory=True).stopped == "steps"


def test_cjson_reads_a_number_of_a_million_digits() -> None:
    """A pattern that backtracks would take hours, in C, where the time limit cannot interrupt it."""
    assert run("return tostring(cjson.decode(('1'):rep(1e6)))", full_memory=True).reply == "$3\r\ninf\r\n"


def test_cjson_charges_steps_for_each_long_string_that_it_escapes() -> None:
    script = "local text = ('x'):rep(1e5) return #cjson.encode({text, text, text})"
    assert run(script).steps >= 4 * 1e5 / 100


@pytest.mark.parametrize("call", ["cjson.encode, {1}", "cjson.decode, '['", "cmsgpack.pack, 1", "cmsgpack.unpack, {}"])
def test_large_script_is_checked_often_again_after_a_library_call(call: str) -> None:
    loop = "for _ = 1, 100000 do end"
    plain, after_call = (run(f"{before} {loop}", full_memory=True).steps for before in ("", f"pcall({call})"))
    assert run(loop).steps * 3 < plain < after_call  # frequent checks count as steps


def test_library_call_in_a_large_script_is_not_slowed_by_frequent_checks() -> None:
    script = "return #cjson.encode(cjson.decode(ARGV[1])) + #cmsgpack.pack(cmsgpack.unpack(ARGV[1]))"
    text = str(list(range(1000)))
    assert run(script, text, full_memory=True).steps < 1.2 * run(script, text).steps


@pytest.mark.parametrize("full_memory", [False, True])
def test_steps_of_a_script_do_not_depend_on_how_often_the_clock_is_read(full_memory: bool) -> None:
    """Near the time limit every check reads the CPU time. Steps decide where a batch ends, so replay needs the same."""
    script = "for at = 1, 1000 do cjson.encode({at}) end"
    assert len({run(script, full_memory=full_memory, seconds_max=limit).steps for limit in (None, 1.9, 30)}) == 1


@pytest.mark.parametrize(
    "script",
    [
        "return cmsgpack.unpack(('\\145'):rep(1e5))",
        "cjson.decode_max_depth(1e9) return cjson.decode(('['):rep(1e5))",
        "local t = {} t[1] = t cjson.encode_max_depth(1e9) return cjson.encode(t)",
    ],
)
def test_deep_nesting_in_a_lua_library_call_is_an_error(script: str) -> None:
    assert "stack overflow" in run(script, full_memory=True).reply


def test_script_error_with_many_line_breaks_is_trimmed_in_linear_time() -> None:
    """In quadratic time, this would take many minutes in one uninterruptible call."""
    reply = run("return {err = '\\na' .. ('\\n'):rep(1e6) .. 'b\\r\\n\\0c'}", full_memory=True).reply
    assert reply == f"-a{' ' * 10**6}b\r\n"


def test_lua_global_server_is_an_alias_of_redis() -> None:
    assert run("return server == redis").reply == ":1\r\n"


def test_scripts_still_run_when_the_compiled_script_cache_overflows() -> None:
    for number in range(1100):
        assert run(f"return {number}").reply == f":{number}\r\n"
    assert run("return 5").reply == ":5\r\n"


@pytest.mark.parametrize(
    "script",
    [
        *("error({})", "error({err = {}})", "error({err = 5})", "error(setmetatable({}, {__index = error}))"),
        *("error(redis)", "return setmetatable({}, {__index = error})"),
        "return setmetatable({}, {__index = function() error({}) end})",
        "error(setmetatable({}, {__newindex = error, __tostring = error, __concat = error}))",
        "local deep = {} for _ = 1, 5000 do deep = {deep} end return deep",
        "local function again() return 1 + again() end return again()",
        "xpcall(error, error) error(cjson.null)",
    ],
)
def test_any_value_that_a_script_raises_or_returns_becomes_a_reply(script: str) -> None:
    ended = run(script)
    assert ended.stopped is None
    assert ended.reply[0] in "-*"
    assert run("return 1").reply == ":1\r\n"


def test_lua_bit_operation_on_a_huge_number_matches_redis() -> None:
    """The expected value comes from Redis 7.0.15."""
    assert FUNCTIONS["band"](1e300, 255) == 156


@pytest.mark.parametrize(
    ("returned", "reply"),
    [
        ("_G", "*0\r\n"),
        ("{cmsgpack}", "*1\r\n*0\r\n"),
        ("setmetatable({}, calls)", "*0\r\n"),
        ("{setmetatable({7}, calls)}", "*1\r\n*1\r\n:7\r\n"),
        ("{verbatim_string = setmetatable({}, calls)}", "*0\r\n"),
        ("setmetatable({}, {__index = {1, err = 'X no'}})", "*0\r\n"),
        ("{set = getmetatable('')}", "*1\r\n$7\r\n__index\r\n"),
        ("cjson.encode(setmetatable({1, nil, 3}, calls))", "$10\r\n[1,null,3]\r\n"),
    ],
)
def test_lua_tables_are_converted_without_calling_their_metamethods(returned: str, reply: str) -> None:
    called = []
    script = f"local calls = {{__index = function() redis.call('incr', 'x') end}} return {returned}"
    assert run(script, execute_command=lambda _, arguments: called.append(arguments) or ":1\r\n").reply == reply
    assert called == []


@pytest.mark.parametrize("count", [3998, 3999, 7998, 7999])
def test_redis_call_accepts_as_many_arguments_as_unpack_returns(count: int) -> None:
    called = []
    script = f"local t = {{}} for at = 1, {count} do t[at] = at end redis.call('lpush', 'l', unpack(t)) redis.call('x')"
    run(script, execute_command=lambda _, arguments: called.append(arguments) or ":1\r\n")
    assert called == [("lpush", "l", *map(str, range(1, count + 1))), ("x",)]


def test_script_that_runs_out_of_memory_while_compiling_is_not_a_syntax_error() -> None:
    script, chunk = "return loadstring(ARGV[1])()", "local a " + "a={} " * 190_000 + "return 1"
    assert run(script, chunk).stopped == "memory"
    assert run(script, chunk, full_memory=True).reply == ":1\r\n"


@pytest.mark.parametrize("ending", ["local s = string.rep('x', 3e6)", "error(out)", "return out"])
@pytest.mark.sweep
def test_script_that_ends_at_any_distance_from_its_memory_limit_gets_a_result(ending, monkeypatch) -> None:
    script = f"local out = {{}} for i = 1, 20 do out[i] = {{redis.call('two'), ARGV[1] .. i}} end {ending}"
    engine, outcomes = Engine("7.2.4"), set()
    for allowance in range(0, 40_000, 37):
        monkeypatch.setattr("kvstore.lua.engine.FIRST_ATTEMPT_BYTES_MAX", allowance)
        outcomes.add(run(script, str(allowance), engine=engine).stopped)
    assert {"memory"} <= outcomes <= {"memory", None}
    assert run("return #KEYS + #ARGV", engine=engine, full_memory=True).reply == ":0\r\n"
