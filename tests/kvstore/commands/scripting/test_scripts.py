"""A script is one atomic request, and the script cache is replicated."""

import pytest

from kvstore.execution.errors import OUT_OF_MEMORY
from kvstore.executor import BatchExecutor
from kvstore.lua.engine import sha1hex
from messages.kvstore.call import Call, Transaction
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from tests.kvstore.commands.batches import NOW_MS, Store

WRITE = "redis.call('set', KEYS[1], ARGV[1]) "
TOO_LONG = "redis.call('setrange', 'huge', 1e9, 'x')"


@pytest.fixture
def store() -> Store:
    return Store()


def test_script_writes_are_visible_to_the_script_and_to_later_commands(store) -> None:
    script = "redis.call('incr', 'n') redis.call('incr', 'n') return redis.call('get', 'n')"
    assert store(("EVAL", script, "0"), ("INCR", "n")) == ["$1\r\n2\r\n", ":3\r\n"]


@pytest.mark.parametrize(
    "end",
    [
        *("error('x')", "return redis.error_reply('X no')", "redis.call('incr', 'word')", "nothing()"),
        "return {err = 'OOM script exceeded its memory limit'}",
        f"pcall(function() {TOO_LONG} end) redis.call('get', 'word') error('x')",
        "pcall(unpack, {}, 1, 9000) redis.call('get', 'word') error('x')",
    ],
)
def test_script_that_fails_keeps_its_writes(store, end) -> None:
    failed, value = store(("EVAL", WRITE + end, "1", "word", "b"), ("GET", "word"))
    assert (failed[0], "changed nothing" in failed, value) == ("-", False, "$1\r\nb\r\n")
    assert store.ask("GET", "word") == value


def test_failed_script_cannot_add_data_beyond_the_hard_limit(store) -> None:
    store.ask("SET", "a", "1")
    script = "#!lua flags=allow-oom\nfor at = 1, 4 do redis.call('set', at, ARGV[1]) end error('x')"
    (reply,) = store(("EVAL", script, "0", "x" * 8_000_000), memory_max=1)
    assert (reply.startswith("-OOM script changed nothing"), store.ask("DBSIZE")) == (True, ":1\r\n")


def test_script_with_flags_that_is_refused_at_the_memory_limit_changes_nothing(store) -> None:
    """Redis refuses it before it begins."""
    store.ask("SET", "a", "1")
    (reply,) = store(("EVAL", "#!lua\nredis.call('del', 'a') redis.call('set', 'b', 1)", "0"), memory_max=1)
    assert (reply[:4], "changed nothing" in reply, store.ask("EXISTS", "a")) == ("-OOM", True, ":1\r\n")


@pytest.mark.parametrize(
    "end",
    [
        *("while true do end", "local t = 'x' while true do t = t .. t end", "return unpack({}, 1, 9000)", TOO_LONG),
        "return redis.pcall('set', string.rep('k', 1e5), 1)",
        f"redis.call('flushall') {TOO_LONG}",
        f"redis.call('flushdb') redis.call('set', 'other', '2') {TOO_LONG}",
    ],
)
def test_script_that_fails_at_a_limit_changes_nothing_and_says_so(store, end) -> None:
    store(("MSET", "word", "a", "other", "1"))
    before = dict(store.keyspace.records())
    _, failed, *rest = store(("SET", "new", "1"), ("EVAL", WRITE * 3 + end, "1", "word", "b"), ("MGET", "word", "new"))
    assert (failed[0], "changed nothing" in failed) == ("-", True)
    assert rest == ["*2\r\n$1\r\na\r\n$1\r\n1\r\n"]
    after = {name: content for name, content in store.keyspace.records() if name[0] != "l"}
    assert after == before | {"k/0.0/new": "s2::1"}


def test_aborted_script_rolls_back_collection_changes_for_later_commands(store) -> None:
    """The rollback also covers members changed earlier in the entry, in another database, and in a flushed one."""
    store(("SADD", "old", "a", "b"), ("HSET", "hash", "f", "1"))
    calls = ["'srem', 'old', 'a', 'b', 'c'", "'sadd', 'old', 'd'", "'hset', 'hash', 'f', '3', 'g', '4'", "'flushdb'"]
    calls += ["'sadd', 'old', 'e'", "'select', '1'", "'sadd', 'old', 'x'"]
    script = "".join(f"redis.call({words}) " for words in calls) + TOO_LONG
    _, failed, *rest = store(
        *(("SADD", "old", "c"), ("EVAL", script, "0"), ("SCARD", "old"), ("SMISMEMBER", "old", *"abcde")),
        *(("HGETALL", "hash"), ("SREM", "old", "c")),
    )
    assert failed.startswith("-ERR string exceeds")
    assert rest == [":3\r\n", "*5\r\n:1\r\n:1\r\n:1\r\n:0\r\n:0\r\n", "*2\r\n$1\r\nf\r\n$1\r\n1\r\n", ":1\r\n"]
    assert store(("SCARD", "old"), ("HLEN", "hash"), ("DBSIZE",)) == [":2\r\n", ":1\r\n", ":2\r\n"]


@pytest.mark.parametrize(("end", "value"), [(TOO_LONG, 1), ("error('x')", 2)])
def test_script_in_a_transaction_loses_only_its_own_writes_and_only_at_a_limit(store, end, value) -> None:
    words = [("SET", "a", "1"), ("EVAL", WRITE + end, "1", "a", "2"), ("EVAL", WRITE, "1", "b", "3")]
    calls = tuple(Call(db=0, protocol=2, arguments=each) for each in words)
    batch = BatchExecutor(store.keyspace, index=1, now_ms=NOW_MS)
    answer = batch.execute(
        Call(db=0, protocol=2, arguments=("EXEC",), transaction=Transaction(watched=(), calls=calls))
    )
    assert answer.startswith("*3\r\n+OK\r\n-ERR ")
    store.keyspace.apply(batch.changes)
    assert store(("MGET", "a", "b")) == [f"*2\r\n$1\r\n{value}\r\n$1\r\n3\r\n"]


def test_script_restarted_with_more_memory_takes_effect_once(store) -> None:
    """The first attempt leaves no change behind."""
    script = "redis.call('incr', 'n') return #(string.rep('x', 3000000) .. redis.call('get', 'n'))"
    assert store(("EVAL", script, "0"), ("GET", "n")) == [":3000001\r\n", "$1\r\n1\r\n"]


def test_script_whose_writes_exceed_one_entry_is_refused_as_a_whole(store) -> None:
    script = "for at = 1, 10 do redis.call('set', at, ARGV[1]) end"
    answer = store.ask("EVAL", script, "0", "x" * 6_000_000)
    assert "-ERR write is too large" in answer
    assert store.ask("DBSIZE") == ":0\r\n"


def test_scripts_may_read_and_delete_at_the_memory_limit(store) -> None:
    store.ask("SET", "a", "1")
    refused, removed = store(
        ("EVAL", "return redis.call('set', 'b', '1')", "0"),
        ("EVAL", "return redis.call('del', 'a')", "0"),
        memory_max=1,
    )
    assert refused.startswith(f"-{OUT_OF_MEMORY}")
    assert removed == ":1\r\n"


def test_time_in_a_script_is_the_time_of_its_log_entry(store) -> None:
    assert store.ask("EVAL", "return redis.call('time')", "0") == "*2\r\n$4\r\n1000\r\n$1\r\n0\r\n"


def test_script_cache_is_replicated_with_the_records(store) -> None:
    digest = sha1hex("return 1")
    assert store.ask("EVALSHA", digest, "0") == "-NOSCRIPT No matching script. Please use EVAL.\r\n"
    assert store.ask("SCRIPT", "LOAD", "return 1") == f"$40\r\n{digest}\r\n"
    store.ask("EVAL", "return 2", "0")
    other = Store()
    other.keyspace.apply(sorted(store.keyspace.records()))
    assert other.ask("EVALSHA", digest.upper(), "0") == ":1\r\n"
    assert other.ask("SCRIPT", "EXISTS", digest, sha1hex("return 2"), "x") == "*3\r\n:1\r\n:1\r\n:0\r\n"
    other.ask("FLUSHALL")
    assert other.ask("EVALSHA", digest, "0") == ":1\r\n"
    assert other.ask("SCRIPT", "FLUSH") == "+OK\r\n"
    assert other.ask("EVALSHA", digest, "0")[:9] == "-NOSCRIPT"
    assert dict(other.keyspace.records()) == {}


def test_running_a_cached_read_only_script_changes_no_record(store) -> None:
    store.ask("EVAL", "return 1", "0")
    assert len(store.changes) == 1
    store(("EVAL", "return 1", "0"), ("EVALSHA", sha1hex("return 1"), "0"))
    assert store.changes == ()


@pytest.mark.parametrize(
    "words",
    [
        *("BLPOP list 0", "BRPOP list 0", "BLMOVE list to LEFT LEFT 0", "BRPOPLPUSH list to 0", "BLMPOP 0 1 list LEFT"),
        *("BZPOPMIN sorted 0", "BZPOPMAX sorted 0", "BZMPOP 0 1 sorted MIN"),
    ],
)
def test_a_blocking_command_in_a_script_pops_or_replies_nil_at_once(store, words) -> None:
    call = ("EVAL", "return redis.call(unpack(ARGV))", "0", *words.split())
    batch = BatchExecutor(store.keyspace, index=1, now_ms=NOW_MS)
    assert batch.execute(Call(db=0, protocol=2, arguments=call)) == "$-1\r\n"
    assert batch.blocked is None
    store(("RPUSH", "list", "element"), ("ZADD", "sorted", "1", "element"))
    assert "$7\r\nelement\r\n" in store.ask(*call)
    assert store.ask("EXISTS", "list", "sorted") == ":1\r\n"


@pytest.mark.parametrize(
    ("setup", "read"),
    [
        (("SET a 1 PX 1000",), "GET a"),
        (("HSET a f 1", "HPEXPIRE a 1000 FIELDS 1 f"), "HGET a f"),
        (("HSET a f 1 kept 2", "HPEXPIRE a 1000 FIELDS 1 f"), "HGET a f"),
    ],
)
def test_data_that_an_aborted_script_saw_as_expired_stays_deleted_under_a_slower_clock(store, setup, read) -> None:
    store(*(tuple(line.split()) for line in setup), usable=VersionEnabled(version=NEWEST))
    script = f"redis.call('set', 'b', 1) if not redis.call(unpack(ARGV)) then {TOO_LONG} end"
    batch = BatchExecutor(store.keyspace, index=9, now_ms=NOW_MS + 2000)
    assert "changed nothing" in batch.execute(Call(db=0, protocol=2, arguments=("EVAL", script, "0", *read.split())))
    store.keyspace.apply(batch.changes)
    assert [store.ask(*read.split()), store.ask("GET", "b")] == ["$-1\r\n"] * 2


def test_aborted_script_keeps_the_deletion_of_an_expired_field_of_a_hash_that_it_renamed(store) -> None:
    store(
        ("HSET", "a", "f", "1", "kept", "2"),
        ("HPEXPIRE", "a", "1000", "FIELDS", "1", "f"),
        usable=VersionEnabled(version=NEWEST),
    )
    script = f"redis.call('RENAME', 'a', 'b') if not redis.call('HGET', 'b', 'f') then {TOO_LONG} end"
    batch = BatchExecutor(store.keyspace, index=9, now_ms=NOW_MS + 2000)
    assert "changed nothing" in batch.execute(Call(db=0, protocol=2, arguments=("EVAL", script, "0")))
    store.keyspace.apply(batch.changes)
    assert [store.ask("HGET", "a", "f"), store.ask("HLEN", "a")] == ["$-1\r\n", ":1\r\n"]
