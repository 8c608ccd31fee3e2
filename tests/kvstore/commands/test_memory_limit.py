"""Scripts above the memory limit, and the limit as a setting of the cluster."""

import pytest

from kvstore.execution.errors import OUT_OF_MEMORY
from kvstore.keyspace.memory_limit import hard_limit
from messages.leadership import Usable
from messages.versions import NEWEST
from tests.kvstore.commands.test_scripts import Store

USABLE = Usable(version=NEWEST)
OOM = f"-{OUT_OF_MEMORY}"
ADD = "redis.call('rpush', 'events', 'done') "
DELETE = "redis.call('del', 'job') "
ALLOW_OOM = "#!lua flags=allow-oom\n"


@pytest.fixture
def store() -> Store:
    store = Store()
    store.ask("HSET", "job", "data", "x" * 5000)
    return store


def evaluate(store: Store, script: str, *arguments: str) -> str:
    return store(("EVAL", f"{script} return 1", "0", *arguments), memory_max=1)[0]


@pytest.mark.parametrize("script", [DELETE + ADD, "redis.call('del', 'missing') " + ADD, ALLOW_OOM + ADD])
def test_script_adds_data_above_the_limit_after_a_write_or_with_allow_oom(store, script) -> None:
    assert evaluate(store, script) == ":1\r\n"
    assert store.ask("LLEN", "events") == ":1\r\n"


@pytest.mark.parametrize(
    "script",
    [ADD + DELETE, "redis.call('exists', 'job') " + ADD, "redis.pcall('set', 'a', 1) " + ADD, "#!lua\n" + DELETE + ADD],
)
def test_other_scripts_that_add_data_above_the_limit_are_refused(store, script) -> None:
    assert evaluate(store, script).startswith(OOM)
    assert store.ask("EXISTS", "job", "events") == store.ask("EXISTS", "job") == ":1\r\n"


@pytest.mark.parametrize(("flags", "reply"), [("{'allow-oom'}", ":1"), ("{}", OOM)])
def test_function_needs_allow_oom_to_add_data_above_the_limit(store, flags, reply) -> None:
    register = f"function_name='f', flags={flags}, callback=function() {DELETE} {ADD} return 1 end"
    store(("FUNCTION", "LOAD", f"#!lua name=jobs\nredis.register_function{{{register}}}"), usable=USABLE)
    assert store(("FCALL", "f", "0"), memory_max=1)[0].startswith(reply)


def test_exemption_of_a_script_does_not_extend_to_later_requests(store) -> None:
    replies = store(("EVAL", DELETE + ADD, "0"), ("SET", "a", "1"), ("EVAL", ADD, "0"), memory_max=1)
    assert [reply.startswith(OOM) for reply in replies] == [False, True, True]


@pytest.mark.parametrize("per_batch", [1, 30])
def test_scripts_stop_adding_data_at_the_hard_limit(store, per_batch) -> None:
    grow = ("EVAL", f"{ALLOW_OOM}return redis.call('rpush', 'large', string.rep('x', 1e6))", "0")
    replies = [reply for _ in range(30 // per_batch) for reply in store(*[grow] * per_batch, memory_max=1)]
    assert replies[-1].startswith("-OOM script changed nothing")
    assert hard_limit(1) - 1_100_000 < store.keyspace.bytes <= hard_limit(1)


@pytest.mark.parametrize(
    ("first", "reply"),
    [
        (DELETE, ":1"),
        ("redis.call('hdel', 'job', 'data') ", ":1"),
        ("redis.call('del', 'missing') ", "-OOM"),
        ("redis.call('rename', 'job', 'other') ", "-OOM"),
    ],
)
def test_beyond_the_hard_limit_only_scripts_that_free_more_than_they_add_succeed(store, first, reply) -> None:
    store(*[("SET", f"large{number}", "x" * 8_000_000) for number in range(3)])
    before = store.keyspace.bytes
    assert evaluate(store, first + ADD).startswith(reply)
    assert store.keyspace.bytes <= before
