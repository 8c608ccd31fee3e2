"""Scripts above the memory limit, and the limit as a setting of the cluster."""

import pytest

from kvstore.execution.errors import OUT_OF_MEMORY
from kvstore.keyspace.keyspace import Keyspace
from kvstore.keyspace.memory_limit import hard_limit, limit_of
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.commands.batches import Store
from tests.kvstore.stepped_client import cluster, until_reply

USABLE = VersionEnabled(version=NEWEST)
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
def test_script_may_add_data_above_the_memory_limit_after_a_write_or_with_allow_oom(store, script) -> None:
    assert evaluate(store, script) == ":1\r\n"
    assert store.ask("LLEN", "events") == ":1\r\n"


@pytest.mark.parametrize(
    "script",
    [ADD + DELETE, "redis.call('exists', 'job') " + ADD, "redis.pcall('set', 'a', 1) " + ADD, "#!lua\n" + DELETE + ADD],
)
def test_script_without_an_earlier_write_or_allow_oom_cannot_add_data_above_the_memory_limit(store, script) -> None:
    assert evaluate(store, script).startswith(OOM)
    assert store.ask("EXISTS", "job", "events") == store.ask("EXISTS", "job") == ":1\r\n"


@pytest.mark.parametrize(("flags", "reply"), [("{'allow-oom'}", ":1"), ("{}", OOM)])
def test_lua_function_needs_allow_oom_to_add_data_above_the_memory_limit(store, flags, reply) -> None:
    register = f"function_name='f', flags={flags}, callback=function() {DELETE} {ADD} return 1 end"
    store(("FUNCTION", "LOAD", f"#!lua name=jobs\nredis.register_function{{{register}}}"), usable=USABLE)
    assert store(("FCALL", "f", "0"), memory_max=1)[0].startswith(reply)


def test_scripts_exemption_from_the_memory_limit_does_not_extend_to_later_requests(store) -> None:
    replies = store(("EVAL", DELETE + ADD, "0"), ("SET", "a", "1"), ("EVAL", ADD, "0"), memory_max=1)
    assert [reply.startswith(OOM) for reply in replies] == [False, True, True]


@pytest.mark.parametrize("per_batch", [1, 30])
def test_scripts_stop_adding_data_at_the_hard_memory_limit(store, per_batch) -> None:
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
def test_beyond_the_hard_memory_limit_only_scripts_that_free_more_than_they_add_succeed(store, first, reply) -> None:
    store(*[("SET", f"large{number}", "x" * 8_000_000) for number in range(3)])
    before = store.keyspace.bytes
    assert evaluate(store, first + ADD).startswith(reply)
    assert store.keyspace.bytes <= before


@pytest.mark.parametrize(
    ("line", "is_allowed"),
    [
        ("RPOPLPUSH waiting active", True),
        ("BLMOVE waiting active LEFT LEFT 1", True),
        ("SET lock token PX 9000", True),
        ("SET lock other PX 9000", False),
        ("SET new token PX 9000", False),
        ("SET job token PX 9000", False),
    ],
)
def test_commands_that_take_a_job_or_renew_a_lease_are_allowed_above_the_memory_limit(store, line, is_allowed) -> None:
    store(("RPUSH", "waiting", "1", "2"), ("SET", "lock", "token", "PX", "5000"))
    assert store(tuple(line.split()), memory_max=1)[0].startswith(OOM) != is_allowed
    assert evaluate(store, "redis.call(unpack(ARGV)) " + ADD, *line.split()).startswith(OOM) != is_allowed


def test_beyond_the_hard_memory_limit_rpoplpush_moves_an_element_only_to_an_existing_list(store) -> None:
    store(("RPUSH", "a", "1", "2"), ("RPUSH", "b", "3"), *[("SET", key, "x" * 8_000_000) for key in "xyz"])
    assert store(("RPOPLPUSH", "a", "b"), ("RPOPLPUSH", "a", "c"), memory_max=1) == ["$1\r\n2\r\n", f"{OOM}\r\n"]


def test_follower_has_applied_a_setting_when_it_replies_to_config_set() -> None:
    stage, _, client, _ = cluster()
    client.ask("GET a")
    assert until_reply(stage, client, "CONFIG SET notify-keyspace-events KA") == b"+OK\r\n"
    assert client.node.store.records.keyspace.settings


def configure(store: Store, *words: str) -> str:
    return store(("CONFIG", "SET", *words), usable=USABLE, memory_max=1)[0]


def test_maxmemory_replaces_the_limit_of_the_node_until_it_is_set_to_zero(store) -> None:
    def write(memory_max: int) -> str:
        return store(("SET", "a", "1"), memory_max=memory_max)[0]

    assert configure(store, "maxmemory", "1mb") == write(1) == "+OK\r\n"
    configure(store, "maxmemory", "1kb")
    assert write(10**9).startswith(OOM)
    configure(store, "maxmemory", "0")
    assert (write(10**9), write(1)) == ("+OK\r\n", f"{OOM}\r\n")


@pytest.mark.parametrize(
    ("text", "limit"),
    [
        ("7", 7),
        ("7B", 7),
        ("2k", 2000),
        ("2Kb", 2048),
        ("3m", 3 * 10**6),
        ("3MB", 3 << 20),
        ("1g", 10**9),
        ("1gb", 1 << 30),
    ],
)
def test_maxmemory_takes_the_units_of_redis_and_is_part_of_a_snapshot(store, text, limit) -> None:
    configure(store, "MaxMemory", text, "maxmemory-policy", "noeviction")
    restored = Keyspace()
    restored.apply(sorted(store.keyspace.records()))
    assert limit_of(restored, 1) == limit


@pytest.mark.parametrize(
    "setting",
    [
        *(("maxmemory", text) for text in ("", "-1", "1.5gb", "1 mb", "1tb", "mb", "\xb2", "9" * 5000)),
        ("maxmemory-policy", "allkeys-lru"),
    ],
    ids=lambda setting: setting[1][:12],
)
def test_config_set_with_an_invalid_value_changes_no_setting(store, setting) -> None:
    reply = configure(store, "notify-keyspace-events", "KA", *setting)
    assert reply.startswith(f"-ERR CONFIG SET failed (possibly related to argument '{setting[0]}')")
    assert store.changes == ()
