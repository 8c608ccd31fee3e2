"""The adapters keep long searches and insertions within the limits, and older trails replay without them."""

from dataclasses import replace

import pytest

from actors.behaviour import behaviour_of
from actors.settings import Settings
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from kvstore.lua.engine import Engine
from kvstore.lua.runner import ScriptRunner
from messages.kvstore.call import Call
from tests.kvstore.lua.stub_engine import run

DOCUMENT = '{"rows":[' + '"customer",' * 700_000 + '0],"tags":[],"id":"seven"}'
"""Nearly the largest value of a key."""


@pytest.mark.parametrize(
    ("expression", "result"),
    [
        ("""text:find('"tags":', 1, true)""", DOCUMENT.index('"tags":') + 1),
        ("text:find(text:sub(-1000), 1, true)", len(DOCUMENT) - 999),
        ("""#text:gsub('"tags":%[%]', '')""", len(DOCUMENT) - 9),
        ("select(2, text:gsub(',', ';'))", DOCUMENT.count(",")),
        ("""#text:match('"id":"(.-)"')""", 5),
        ("""#text:gmatch('"id":"(%a*)"')()""", 5),
    ],
)
def test_search_in_megabytes_stays_within_the_step_limit(expression: str, result: int) -> None:
    assert run(f"local text = ARGV[1] return ({expression})", DOCUMENT, full_memory=True).reply == f":{result}\r\n"


@pytest.mark.parametrize(
    "call", ["find('a.-b')", "find('a*b')", "match('^(.*)%1b')", "gsub('a+$b', '')", "gmatch('^.-b')()"]
)
def test_search_that_takes_quadratic_time_is_not_left_to_c(call: str) -> None:
    script = f"return ('^a'):rep(2e5):gsub('%^', '{'^' if 'gmatch' in call else 'a'}'):{call}"
    assert run(script, full_memory=True, steps_max=500_000).stopped == "steps"


def test_replacement_with_many_references_is_not_left_to_c() -> None:
    script = "return #('a'):rep(1e6):gsub('(x*)', ('%1'):rep(100))"
    assert run(script, full_memory=True, steps_max=500_000).stopped == "steps"


def test_iterator_that_has_ended_does_not_search_again() -> None:
    """In C, these calls would take many minutes, with few checks of the time limit."""
    script = """local each, count = ('a'):rep(1e5):gmatch(('%a'):rep(200) .. 'b'), 0
        for _ = 1, 10000 do count = count + select('#', each()) end return count"""
    assert run(script, full_memory=True).reply == ":0\r\n"


@pytest.mark.parametrize("position", ["-2 ^ 31", "'-2000000000'", "2 ^ 31"])
def test_insert_far_below_the_first_position_does_not_visit_each_position(position: str) -> None:
    """In C, these calls would take an hour, and could not be interrupted."""
    script = f"local t = {{[-200] = 'a'}} for n = 1, 100 do table.insert(t, {position}, n) end return t[-100]"
    assert run(script).reply == "$1\r\na\r\n"


@pytest.mark.parametrize("seed", ["0 / 0", "1 / 0", "1e300", "3 ^ 60"])
def test_random_numbers_stay_in_their_range_after_any_seed(seed: str) -> None:
    script = f"math.randomseed({seed}) local a, b = math.random(), math.random() return 0 <= a and a < 1 and a ~= b"
    assert run(script).reply == ":1\r\n"


def test_seeded_sequence_and_large_bounds_are_those_of_earlier_releases() -> None:
    script = "math.randomseed(1767225600000.5) return {math.random(100), math.random(-5, 5), math.random(1e12)}"
    assert run(script).reply == run(script, engine=Engine("7.2.4", adapts=False)).reply


STEPS_OF_0_9 = {
    "table.insert({}, 1) table.insert({}, 1, 1)": 12_000,
    "math.randomseed(1) math.random() math.random(5) math.random(1, 5)": 171_000,
    "redis.pcall('set', 0, 1.5)": 1_322_250,
    "load(function() end) coroutine.resume(coroutine.create(function() end))": 130_000,
    "ARGV[1]:find('a.-b') ARGV[1]:match('a.-b') ARGV[1]:gmatch('a.-b')() ARGV[1]:gsub('a.-b', '', 1)": 2_181_000,
}


@pytest.mark.parametrize(("calls", "steps"), STEPS_OF_0_9.items())
def test_script_of_an_older_trail_takes_the_steps_of_its_release(calls: str, steps: int) -> None:
    """Steps are counted in thousands, so 1,000 rounds show each single one."""
    script, text = f"for _ = 1, 1000 do {calls} end", "ab" * 500
    assert run(script, text, engine=Engine("7.2.4", adapts=False)).steps == steps


@pytest.mark.parametrize(("rules_of_0_10", "reply"), [(0, "$2\r\n-0\r\n"), (1, "$1\r\n0\r\n")])
@pytest.mark.parametrize("is_retry", [False, pytest.param(True, marks=pytest.mark.processes)])
def test_recorded_settings_decide_whether_scripts_get_the_adapters(rules_of_0_10, reply, is_retry) -> None:
    behaviour = behaviour_of(replace(Settings.of_profile("cluster"), rules_of_0_10=rules_of_0_10))
    runner = ScriptRunner(5000)
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1, scripts=runner, behaviour=behaviour)
    try:
        script = "return redis.call('echo', -#ARGV)"
        assert batch.execute(Call(db=0, protocol=2, arguments=("EVAL", script, "0"), is_retry=is_retry)) == reply
    finally:
        runner.release()
