"""The batch executor's replies, limits and handling of internal errors."""

import gc
import weakref

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvstore.commands import strings
from kvstore.commands.table import COMMANDS
from kvstore.connections.local_commands import LOCAL_HANDLERS
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.call import Call, Transaction, WatchedKey
from messages.kvstore.sizes import change_bytes
from messages.leadership import VersionEnabled
from messages.versions import NEWEST


def call(command: str) -> Call:
    return Call(db=0, protocol=2, arguments=tuple(command.split()))


def test_memory_limit_refuses_commands_that_grow_data_and_allows_all_others() -> None:
    keyspace = Keyspace()
    keyspace.apply([("k/0.0/a", "s1::" + "x" * 1000)])
    batch = BatchExecutor(keyspace, index=2, now_ms=1, memory_max=1000)
    assert batch.execute(call("SET b 1")) == "-OOM command not allowed when used memory > 'maxmemory'.\r\n"
    assert batch.execute(call("STRLEN a")) == ":1000\r\n"
    assert batch.execute(call("DEL a")) == ":1\r\n"
    keyspace.apply(batch.changes)
    assert BatchExecutor(keyspace, index=3, now_ms=1, memory_max=1000).execute(call("SET b 1")) == "+OK\r\n"


def test_internal_error_in_a_command_changes_nothing_and_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(*_: object) -> int:
        raise ZeroDivisionError

    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    batch.execute(call("SET a 1"))
    monkeypatch.setattr(strings, "parse_integer", broken)
    assert batch.execute(call("INCR a")) == "-ERR internal error in 'INCR': nothing was changed\r\n"
    [failure] = batch.failures
    assert failure.call == call("INCR a")
    assert isinstance(failure.error, ZeroDivisionError)
    assert batch.changes == (("k/0.0/a", "s1::1"),)


def transaction(*commands: str, watched: tuple[WatchedKey, ...] = ()) -> Call:
    calls = tuple(map(call, commands))
    return Call(db=0, protocol=2, arguments=("EXEC",), transaction=Transaction(watched=watched, calls=calls))


def test_internal_error_in_a_transaction_undoes_what_it_has_changed(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(*_: object) -> int:
        raise ZeroDivisionError

    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    batch.execute(call("SET a 1"))
    before = batch.changes
    monkeypatch.setattr(strings, "parse_integer", broken)
    assert "internal error" in batch.execute(transaction("SET b 2", "FLUSHALL", "SET a 3", "INCR a"))
    assert batch.changes == before
    assert batch.execute(call("GET a")) == "$1\r\n1\r\n"
    assert len(batch.failures) == 1


def test_transaction_that_grows_data_is_refused_as_a_whole_at_the_memory_limit() -> None:
    keyspace = Keyspace()
    keyspace.apply([("k/0.0/a", "s1::" + "x" * 1000)])
    batch = BatchExecutor(keyspace, index=2, now_ms=1, memory_max=1000)
    assert batch.execute(transaction("DEL a", "SET b 1")).startswith("-EXECABORT Transaction discarded because of: OOM")
    assert batch.changes == ()
    assert batch.execute(transaction("DEL a", "GET a")) == "*2\r\n:1\r\n$-1\r\n"


def test_a_transaction_does_nothing_when_a_watched_key_has_expired() -> None:
    keyspace = Keyspace()
    keyspace.apply([("k/0.0/a", "s1:5000:x")])
    watched = (WatchedKey(db=0, key="a", number="1"),)
    assert (
        BatchExecutor(keyspace, index=2, now_ms=4999).execute(transaction("GET a", watched=watched))
        == "*1\r\n$1\r\nx\r\n"
    )
    assert BatchExecutor(keyspace, index=2, now_ms=5000).execute(transaction("GET a", watched=watched)) == "*-1\r\n"


def test_each_entry_that_rewrites_a_key_gives_it_a_new_watch_version() -> None:
    keyspace, numbers = Keyspace(), []
    entries = ("SET a 1",), ("SET a 2", "SET a 1"), ("DEL a", "SET a 1"), ("FLUSHDB", "SET a 1")
    for index, commands in enumerate(entries):
        batch = BatchExecutor(keyspace, index=index + 1, now_ms=1)
        for command in commands:
            batch.execute(call(command))
        keyspace.apply(batch.changes)
        numbers.append(BatchExecutor(keyspace, index=9, now_ms=1).execute(call("WATCH a")))
    assert numbers == ["+1\r\n", "+2\r\n", "+3\r\n", "+4\r\n"]


def test_keys_and_values_that_are_too_long_are_refused() -> None:
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    assert batch.execute(call("SET " + "k" * 65537 + " 1")).startswith("-ERR key exceeds maximum allowed size")
    assert batch.execute(call("SET " + "k" * 65536 + " 1")) == "+OK\r\n"


def test_every_command_has_exactly_one_handler() -> None:
    """The handler runs in a batch or locally; a container command may have handlers only for its subcommands."""
    rows = [row for command in COMMANDS.values() for row in (command, *command.subcommands)]
    own = {row.name for row in rows if row.run is None and (not row.subcommands or row.arity == -1)}
    assert own - {"exec", "sync", "session|messages", "session|run"} == set(LOCAL_HANDLERS), "handled locally"


def test_batch_executor_is_freed_without_the_cycle_collector() -> None:
    """A cycle would need a garbage collection, which pauses all clients."""
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    batch.execute(Call(db=0, protocol=2, arguments=("EVAL", "return redis.call('SET', 'a', 'b')", "0")))
    there = weakref.ref(batch)
    gc.disable()
    try:
        del batch
        assert there() is None
    finally:
        gc.enable()


@pytest.mark.parametrize(
    "commands",
    [
        ["SET a 1", "set b 2", "SET a 3", "SET hash 4"],
        [f"SET key{number} {'v' * number * 100}" for number in range(20)],
        ["SET a 1", f"SET {'k' * 70_000} 2", "SET b 3"],
        ["SET a 1", "SET a 2 NX", "GET a"],
    ],
)
@pytest.mark.parametrize("setting", [(), (("o/notify-keyspace-events", "KA"),)])
@pytest.mark.parametrize("memory_max", [None, 1])
def test_pipeline_of_sets_has_the_same_result_as_one_write_and_singly(commands, setting, memory_max, monkeypatch):
    def result():
        keyspace = Keyspace()
        keyspace.apply([("k/0.0/hash", "h1::1.0"), ("m/0.0/1.0/f", "v"), *setting])
        batch = BatchExecutor(keyspace, index=2, now_ms=1, memory_max=memory_max)
        batch.execute(call("DEL hash"))
        pipeline = Transaction(watched=(), calls=tuple(map(call, commands)), is_pipeline=True)
        reply = batch.execute(Call(db=0, protocol=2, arguments=("EXEC",), transaction=pipeline))
        return reply, batch.changes, batch.bytes, batch.work

    together = result()
    monkeypatch.setattr(BatchExecutor, "_set_all", lambda *_: None)
    assert together == result()


def test_pipeline_of_sets_is_subject_to_the_permissions_of_its_user():
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1, usable=VersionEnabled(version=NEWEST))
    assert batch.execute(call("ACL SETUSER ann on nopass ~a* +@all")) == "+OK\r\n"
    pipeline = Transaction(watched=(), calls=(call("SET a 1"), call("SET b 2")), is_pipeline=True)
    reply = batch.execute(Call(db=0, protocol=2, arguments=("EXEC",), transaction=pipeline, user="ann"))
    assert reply.startswith("*2\r\n+OK\r\n-NOPERM")


_KEYS = st.sampled_from(["a", "b", '"\xff'])
_VALUES = st.sampled_from(["1", "\x01" * 1023, "\x01" * 1024])
_ABORTED = "redis.call('HSET', KEYS[1], 'f', ARGV[1]) redis.call('HSET', KEYS[1], 'g', ARGV[1]) string.rep('x', 1e9)"
_WRITES = st.one_of(
    st.tuples(st.sampled_from(["SET", "SADD", "SREM", "HDEL", "RPUSH"]), _KEYS, _VALUES),
    st.tuples(st.just("MSET"), _KEYS, _VALUES, _KEYS, _VALUES),
    st.tuples(st.just("HSET"), _KEYS, _VALUES, _VALUES),
    st.tuples(st.just("DEL"), _KEYS),
    st.tuples(st.just("EVAL"), st.just(_ABORTED), st.just("1"), _KEYS, _VALUES),
)


@given(st.lists(_WRITES, max_size=20))
def test_size_of_a_batch_is_that_of_its_changes_also_if_writes_repeat_or_roll_back(writes):
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    for arguments in writes:
        batch.execute(Call(db=0, protocol=2, arguments=arguments))
        assert batch.bytes == sum(map(change_bytes, batch.changes))
    assert not batch.failures


def test_write_that_leaves_the_record_of_a_key_as_it_is_still_wakes_blocked_clients():
    batch = BatchExecutor(Keyspace(), index=1, now_ms=1)
    for _ in range(2):
        batch.execute(call("RPUSH list x"))
        assert list(batch.ready({(0, "list")})) == [(0, "list")]
