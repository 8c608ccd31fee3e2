"""Scripts reply and write as in Redis, except for the documented differences."""

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.kvstore.commands.comparing import are_equal, without_details
from tests.kvstore.commands.reference import Ours, Real, replies, request
from tests.kvstore.commands.strategies import TEXTS
from tests.kvstore.commands.strategies_scripts import BEFORE, scripts
from tests.sizes import sized

pytestmark = pytest.mark.processes

EACH = sized(250)
"""The number of generated scripts for each protocol version."""


LOOK = [
    *((look, key) for key in ["a", "b", "c", "\xff\0", "k 1"] for look in ("GET", "HGETALL", "SMEMBERS")),
    ("DBSIZE",),  # last, because Redis counts an expired key until it is read
]


@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(
    max_examples=EACH,
    deadline=None,
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow, HealthCheck.data_too_large],
)
@given(script=scripts(), before=st.lists(BEFORE, max_size=4), rest=st.lists(TEXTS, max_size=2))
def test_generated_scripts_reply_as_in_redis(
    real: Real, protocol: str, script: str, before: list[tuple[str, ...]], rest: list[str]
) -> None:
    ours = Ours(together=1)
    real.reset()
    calls = [("HELLO", protocol), *before, ("EVAL", script, "1", "a", *rest), *LOOK]
    data = b"".join(request(*words) for words in calls)
    mine, theirs = replies(ours.ask(data))[1:], replies(real.ask(data))[1:]
    answer = mine[-len(LOOK) - 1]
    assert without_details(answer) == without_details(theirs[-len(LOOK) - 1])
    assert all(map(are_equal, LOOK, mine[-len(LOOK) :], theirs[-len(LOOK) :]))


VARARG_SCRIPTS = [
    "local function f(a, b, c, d, ...) return {d, select('#', ...), ...} end return {f(1, 2, 3), f(1, 2, 3, 4, 5, 6)}",
    "local function f(a, b, c, d, ...) return select('#', ...) end return f(1, 2, 3, 4, nil, nil)",
    "local function f(a, b, c, d, ...) d = 9 return {d, (...), ...,...} end return f(1, 2, 3, 4, 5, 6)",
    "local t = {n = 7} function t:g(a, b, c, ...) return {self.n, a, c, ...} end return t:g(1, 2, 3, 4, 5)",
    "local function f(select, select_1, _G, d, ...) return {select, select_1, ...} end return f(1, 2, 3, 4, 5)",
    "local function f(a, b, c, d, ...) return {type(arg), ...} end return f(1, 2, 3, 4, 5)",
    "local function f(a, b, c, arg, ...) return {type(arg), ...} end return f(1, 2, 3, 4, 5)",
    """local function f(a, b, c, d, ...)
         local function few(x, ...) if x then for _ = 1, 2 do x = x + 1 end end return {x, ...} end
         local function old(p, q, r, s, ...) repeat s = s + 1 until true return {s, arg.n} end
         local function more(p, q, r, s, t, ...) while not t do end return {t, ...} end
         return {few(...), old(0, 0, 0, ...), more(0, 0, 0, ...), ...}
       end
       return {f(1, 2, 3, 4, 5, 6, 7), select('#', ...)}""",
    r"""local function f(a, -- end ...
           b, --[==[ ]] ) ]==] c, d --[[ , ]], --
           ... --[[ ( ]]) -- '
         return {'... \' end', "\\", "' ...", [=[ ]] ... end ]=], [[function(]], 1.5e+1, 0xA, ...}
       end
       return f(1, 2, 3, 4, 5) -- ...""",
    "local function f(a, b, c, d, ...) -- comment\r return.....'x'.. ... end return f(1, 2, 3, 4, 5)",
    "local function f(a, b, c, d, ...) local x =\n...\n(function() d = 8 end)() return {x, d} end return f(1,2,3,4,5)",
    "local function f(a, b, c, d, ...) local x = ... (function() d = 8 end)() return {x, d} end return f(1,2,3,4,5)",
    "local function f(a,\nb,\nc,\nd,\n...\n)\nlocal x = ...\nreturn d + x end return {select(2, pcall(f, 1, 2, 3, 4))}",
    "local function f(a, b, c, d, ...) error(..., 2) end\nreturn {select(2, pcall(function() f(1,2,3,4,'x') end))}",
    "return loadstring('return (function(a, b, c, d, ...) return {d, ...} end)(...)')(1, 2, 3, 4, 5)",
    "return {select(2, pcall(loadstring('(function(a, b, c, d, ...) error(...) end)(1, 2, 3, 4, [[x]])')))}",
]


def test_rewritten_vararg_functions_behave_as_in_redis(real: Real) -> None:
    """The guard against CVE-2014-5461 rewrites these functions. Line numbers in error messages are compared too."""
    ours = Ours(together=1)
    real.reset()
    for script in VARARG_SCRIPTS:
        data = request("EVAL", script, "0")
        [expected] = replies(real.ask(data))
        assert expected[0] != "-", script
        assert replies(ours.ask(data)) == [expected], script


@pytest.mark.parametrize("seed", ["0", "7", "'42'", "-1", "2.9", "-2.9", "2 ^ 31", "1767225600123456"])
def test_seed_gives_the_same_random_numbers_as_in_redis(real: Real, seed: str) -> None:
    draws = "{tostring(math.random()), math.random(100), math.random(-5, 1e9)}"
    script = f"math.randomseed({seed}) local all = {{}} for at = 1, 100 do all[at] = {draws} end return all"
    assert Ours().ask(request("EVAL", script, "0")) == real.ask(request("EVAL", script, "0"))
