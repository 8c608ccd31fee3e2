"""Each function that the sandbox implements in Lua takes the arguments that its counterpart in Redis takes."""

import re
from random import Random

import pytest

from tests.kvstore.commands.comparing import with_plain_doubles, without_details
from tests.kvstore.commands.reference import Ours, Real, Reply, needs_redis, replies, request
from tests.kvstore.commands.strategies_libraries import script_showing
from tests.sizes import sized

pytestmark = [pytest.mark.processes, needs_redis(7, 2)]

NUMBERS = [
    *("0", "-#''", "1", "2", "3", "10", "-1", "-2", "0.5", "-0.5", "1.5", "2.9", "-1.5"),
    *("'0'", "'-0'", "'2'", "'10'", "'-1'", "'1.5'", "'0x2'", "'1e1'", "' 2 '"),
]
KINDS = {
    "n": NUMBERS,
    "w": [*NUMBERS, "2^31", "2^32-4", "-2^31-1", "2^53", "1e21", "1e-7", "1/0", "-1/0"],
    "i": [*NUMBERS, "-1e3", "-2e5", "'-200000.5'", "2^32+1", "2^32-2e5"],
    "s": ["''", "'a'", "'abca'", "'12'", "12", "1.5", r"'\255\0a'", "'[1]'", "'return 1'", r"'\1\2\3\4'"],
    "l": ["'abca'", "121", "('ab1,'):rep(300)", "('x'):rep(1100)..'a1b'", "('x'):rep(2^14)..'1'"],
    "p": [
        *("'a'", "''", "1", "'%d+'", "'^a'", "'(a)(b)'", "'a(.-)b'", "'a%d*b()'", "'[ab]%d?,?b+1'", "'a.-%'"),
        *("('x'):rep(70)..1", "('x'):rep(70)..'(%d)'"),
    ],
    "r": ["''", "'<%0>'", "'%1'", "'%2'", "'%'", "7", "{a=1.5}", "string.upper"],
    "t": ["{}", "{1,2,3}", "{a=1}", "{[-3e5]=1,[-2e5]=2,[-1.5]=3,[-1]=4,[0]=5,6,x=7}"],
    "f": ["function(...)return(...)end", "function()error('no')end", "function()return{}end", "('return 1'):gmatch'.'"],
    "c": ["coroutine.create(function(...)return(...)end)"],
    "b": ["true", "false", "nil", "'on'"],
    "o": ["'b'", "'i2'", "'>d'", "'c2'", "'s'", "'Bc0'"],
    "e": ["'ping'"],
    "g": ["'count'", "'collect'", "'step'"],
}
"""The values of each kind of parameter: numbers, wide numbers, positions, strings, long texts, patterns and so on."""
ANY = ["nil", "true", "false", "{}", "''", "'a'", "'2'", "1", "1.5", "function()end"]

_SIGNATURES = """
    next(tn) pairs(t) rawget(tn) rawset(tns) setmetatable(tt) unpack(tnn) pcall(fn) xpcall(ff) collectgarbage(gn)
    loadstring(ss) load(fs) coroutine.create(f) coroutine.wrap(f) coroutine.resume(cn) table.insert(tis)
    math.random(nn) math.randomseed(w)
    string.rep(sn) string.find(lpnb) string.match(lpn) string.gmatch(lp) string.gfind(lp) string.gsub(lprn)
    bit.tobit(w) bit.bnot(w) bit.bswap(w) bit.band(ww) bit.bor(ww) bit.bxor(ww) bit.tohex(ww) bit.lshift(ww)
    bit.rshift(ww) bit.arshift(ww) bit.rol(ww) bit.ror(ww) struct.pack(on) struct.unpack(osn) struct.size(o)
    cjson.encode(w) cjson.decode(s) cjson.new() cjson.encode_sparse_array(bnn) cjson.encode_max_depth(n)
    cjson.decode_max_depth(n) cjson.encode_number_precision(n) cjson.encode_keep_buffer(b)
    cjson.encode_invalid_numbers(b) cjson.decode_invalid_numbers(b)
    cmsgpack.pack(ws) cmsgpack.unpack(s) cmsgpack.unpack_one(sn) cmsgpack.unpack_limit(snn)
    redis.call(ew) redis.pcall(ew) redis.acl_check_cmd(ew) redis.sha1hex(s) redis.error_reply(s) redis.status_reply(s)
    redis.debug(s) redis.setresp(n) redis.set_repl(n) redis.log(ns) redis.replicate_commands() redis.breakpoint()
"""
SIGNATURES = dict(re.findall(r"(\S+)\((\w*)\)", _SIGNATURES))
"""The kinds of each function's parameters."""

_GATHER = "(function(each) local all = {} for a, b in each do all[#all + 1] = a .. (b or '') end return all end)(@)"
OBSERVED = {
    "table.insert": "(function(...) table.insert(...) return (...) end)($)",
    "math.random": "(function() local seen = {} for _ = 1, 500 do seen[math.floor(@)] = true end return seen end)()",
    "math.randomseed": "(function() @ local a, b = math.random(), math.random() return 0 <= a, a < 1, a ~= b end)()",
    "collectgarbage": "@ ~= nil",
    "load": "(function(chunk) return chunk and {chunk()} end)(@)",
    "string.gmatch": _GATHER,
    "string.gfind": _GATHER,
    "cjson.new": "type(@)",
    **{name: f"cjson.new().{name[6:]}($)" for name in SIGNATURES if name.startswith("cjson.") and "_" in name},
}
"""The expression to compare in place of a result. `@` stands for the call, and `$` for its arguments."""

LENIENT = {"collectgarbage", "coroutine.create", "coroutine.wrap", "load", "math.random"}
"""These also accept some arguments that Redis refuses, such as `math.random(nil)`. Scripts may rely on that."""


def ask(server: Real | Ours, script: str) -> Reply:
    return without_details(*replies(server.ask(request("EVAL", script, "0"))))


def generate_arguments(signature: str, random: Random) -> list[str]:
    """Mostly values of the right kinds; sometimes too few, too many, or any other."""
    given = [random.choice(KINDS[kind] if random.random() < 0.9 else ANY) for kind in signature]
    return given if random.random() < 0.6 else [*given, random.choice(ANY)][: random.randint(1, len(given) + 1)]


def test_every_function_that_is_written_in_lua_has_a_signature() -> None:
    script = """
        local found = {}
        local function look(prefix, library)
          for name, each in pairs(library) do
            if pcall(string.dump, each) then found[#found + 1] = prefix .. name end
            if type(each) == 'table' and prefix == '' and name ~= '_G' and name ~= 'server' then
              look(name .. '.', each)
            end
          end
        end
        look('', _G)
        return found"""
    assert {name.decode() for _, name in ask(Ours(), script)[1]} == set(SIGNATURES)


@pytest.mark.parametrize("name", SIGNATURES)
def test_generated_arguments_give_the_same_results_as_in_redis(real: Real, name: str) -> None:
    ours, random, accepted = Ours(together=1), Random(name), 0
    generated = (generate_arguments(SIGNATURES[name], random) for _ in range(sized(200) * len(SIGNATURES[name]) + 5))
    for arguments in dict.fromkeys(map(", ".join, generated)):
        expression = OBSERVED.get(name, "@").replace("@", f"{name}($)").replace("$", arguments)
        mine, theirs = (with_plain_doubles(ask(server, script_showing(expression))) for server in (ours, real))
        if theirs[0] != "-":
            accepted += 1
            assert mine == theirs, expression
        elif name not in LENIENT:
            assert mine[0] == "-", expression
        assert b"<python>" not in mine[1], expression
    assert accepted
