"""Functions are replicated as records, and have the limits, rollback and permissions of scripts."""

import pytest

from kvstore.commands.scripting import libraries
from kvstore.execution.errors import OUT_OF_MEMORY
from kvstore.lua.runner import ScriptRunner
from kvstore.store.report_wait import _counts
from messages.kvstore.call import Call
from tests.kvstore.commands.scripting.function_store import Store, library


@pytest.fixture
def store() -> Store:
    return Store()


def test_replica_that_has_only_the_replicated_records_can_call_a_loaded_lua_function(store) -> None:
    store.load("return args[1]")
    store("FLUSHALL")
    store("SCRIPT", "FLUSH")
    replica = Store()
    replica.keyspace.apply(sorted(store.keyspace.records()))
    assert replica("FCALL", "F", "0", "x") == "$1\r\nx\r\n"
    assert replica("FUNCTION", "DELETE", "lib") == "+OK\r\n"
    assert (list(replica.keyspace.records()), replica.keyspace.bytes) == ([], 0)


@pytest.mark.parametrize(
    ("before", "body"),
    [
        ("local floor", "floor = floor or math.floor return floor(7.5)"),
        ("local is_ready, n = false", "if not is_ready then is_ready, n = true, 7 end return n"),
        ("local cache = {}", "cache.n = cache.n or 7 return cache.n"),
        ("local scratch = {}", "scratch = {7} return scratch[1]"),
        ("local depth, limits = 0, {n = 7, none = 0 / 0}", "depth = depth + 1 depth = depth - 1 return limits.n"),
        ("local rep, early = ('').rep, redis", "return #rep('x', 7) + #early"),
    ],
)
def test_function_may_read_its_librarys_variables_and_fill_in_missing_values(store, before, body) -> None:
    store.load(body, before)
    assert [store("FCALL", "f", "0") for _ in range(2)] == [":7\r\n"] * 2


def test_failed_lua_function_keeps_its_writes(store) -> None:
    store.load("redis.call('set', 'a', 1) error('x')")
    assert store("FCALL", "f", "0") == "-ERR user_function:2: x script: f, on @user_function:2.\r\n"
    assert store("GET", "a") == "$1\r\n1\r\n"


@pytest.mark.parametrize(
    ("end", "error"), [("while true do end", "step limit"), ("return ('x'):rep(1e8)", "memory limit")]
)
def test_aborted_lua_function_changes_nothing(store, end: str, error: str) -> None:
    store.load(f"redis.call('set', 'a', 1) {end}")
    assert error in store("FCALL", "f", "0")
    assert not store.batch.changes


@pytest.mark.parametrize("before", ["while true do end", "local text = ('x'):rep(1e8)", "redis.call('set', 'a', 1)"])
def test_failed_function_load_changes_neither_records_nor_script_globals(store, before: str) -> None:
    assert store.load("", before).startswith("-ERR Error registering functions")
    assert not store.batch.changes
    assert store("EVAL", "return type(redis.call)", "0") == "$8\r\nfunction\r\n"


def test_lua_function_cannot_leave_data_in_the_table_that_libraries_share(store) -> None:
    store.load("table.insert(shared, 1) return #shared", "local shared = redis")
    assert [store("FCALL", "f", "0") for _ in range(2)] == [":1\r\n", ":1\r\n"]


def test_lua_function_has_the_permissions_of_its_caller(store) -> None:
    store.load("return redis.call('get', args[1])")
    store.load("return redis.acl_check_cmd(unpack(args)) and 1 or 0", name="other", function="may")
    store("ACL", "SETUSER", "ann", "on", "~a", "+@all", "-@write")
    assert store("FCALL", "f", "0", "a", user="ann") == "$-1\r\n"
    for words in (("FCALL", "f", "0", "b"), ("FCALL", "f", "1", "b", "a"), ("FUNCTION", "FLUSH")):
        assert store(*words, user="ann").startswith("-NOPERM")
    asked = (("get", "a"), ("get", "b"), ("del", "a"))
    assert [store("FCALL", "may", "0", *words, user="ann") for words in asked] == [":1\r\n", ":0\r\n", ":0\r\n"]


def test_function_libraries_count_towards_the_memory_limit(store) -> None:
    store.options["memory_max"] = 1000
    store.load("return 1", f"--[[{'x' * 1000}]]")
    assert store.load("", name="other", function="g") == f"-{OUT_OF_MEMORY}\r\n"
    assert store("FCALL", "f", "0") == ":1\r\n"
    assert store("FUNCTION", "FLUSH") == "+OK\r\n"
    assert store.load("", name="other", function="g") == "$5\r\nother\r\n"


def test_total_size_of_function_libraries_is_limited(store) -> None:
    many = "for i = 2, {} do redis.register_function('f' .. i, function() end) end"
    assert "too large" in store.load("", many.format(libraries.FUNCTIONS_MAX + 1))
    assert "too long" in store.load("", function="f" * (libraries.FUNCTION_NAME_BYTES_MAX + 1))
    large = [store.load("", f"--[[{'x' * 900_000}]]", name=name, function=name) for name in "abcde"]
    assert ["too large" in reply for reply in large] == [False, False, False, False, True]


def test_lua_function_that_may_publish_is_recognized_as_needing_subscriber_counts(store) -> None:
    store.load("return redis.call('PUBLISH', 'a', 1)")
    store.load("", name="other", function="g")
    calls = [Call(db=0, protocol=2, arguments=("FCALL", name, "0")) for name in "fgh"]
    assert [_counts(call, store.keyspace) for call in calls] == [True, False, False]


@pytest.mark.processes
def test_resent_function_load_and_fcall_run_in_an_isolated_child_process(store, request) -> None:
    runner = store.options["scripts"] = ScriptRunner(30_000)
    request.addfinalizer(runner.release)
    code = library("return redis.acl_check_cmd('incr', 'a') and redis.call('incr', keys[1])")
    for words, reply in ((("FUNCTION", "LOAD", code), "$3\r\nlib\r\n"), (("FCALL", "f", "1", "a"), ":1\r\n")):
        runner.release()
        assert store(*words, is_retry=True) == reply
        assert runner._isolated._child is not None
