"""The keyspace is the same after a log or a snapshot, and SCAN misses no key that exists throughout."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.commands.key_scan import scan_keys
from kvstore.execution.context import ExecutionContext
from kvstore.executor import BatchExecutor
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.call import Call
from tests.kvstore.keyspace.executing import NOW_MS, work
from tests.sizes import sized


def scanned(keyspace: Keyspace, cursor: int, count: int) -> tuple[int, set[str]]:
    state = ExecutionContext(keyspace, index=1, now_ms=NOW_MS)
    keys, end = scan_keys(state, cursor, count)
    return end, {key for key, _ in keys}


@settings(max_examples=sized(40), deadline=None)
@given(
    steady=st.sets(st.text("abcdef", max_size=5), max_size=60),
    others=st.lists(st.text("xyz", min_size=1, max_size=4), min_size=1, max_size=60),
    count=st.integers(1, 30),
    shortened=st.booleans(),
)
def test_scan_returns_every_key_that_exists_throughout(
    steady: set[str], others: list[str], count: int, shortened: bool
) -> None:
    keyspace = Keyspace()
    keyspace.apply([(f"k/0.0/{key}", "s1::") for key in steady])
    cursor, found, turn = 0, set(), 0
    while True:
        content = None if shortened and turn % 2 else "s1::"
        keyspace.apply([(f"k/0.0/{key}", content) for key in others[turn % len(others) :]])
        cursor, keys = scanned(keyspace, cursor, count)
        found |= keys
        turn += 1
        if not cursor:
            break
    assert steady <= found
    assert turn <= (len(steady) + len(others)) // count + 1


def test_scan_returns_keys_with_the_same_hash_in_one_step() -> None:
    """`plumless` and `buckeroo` have the same hash, also with a common suffix."""
    keyspace = Keyspace()
    keyspace.apply([("k/0.0/plumless", "s1::"), ("k/0.0/buckeroo", "s1::")])
    assert scanned(keyspace, 0, 1)[1] == {"plumless", "buckeroo"}


def test_scan_sees_earlier_changes_of_its_batch() -> None:
    keyspace = Keyspace()
    work(keyspace, 1, "MSET old 1 gone 1")
    _, _, answer = work(keyspace, 2, "SET new 1", "DEL gone", "SCAN 0")
    assert answer.startswith("*2\r\n$1\r\n0\r\n*2\r\n")
    assert "new" in answer
    assert "old" in answer


def test_flushdb_changes_one_record_however_many_keys_there_are() -> None:
    keyspace = Keyspace()
    work(keyspace, 1, *(f"3:SET {number} x" for number in range(1000)), "4:SET other x")
    batch = BatchExecutor(keyspace, index=2, now_ms=NOW_MS)
    for words in (("SET", "again", "x"), ("FLUSHDB",), ("SET", "last", "x")):
        batch.execute(Call(db=3, protocol=2, arguments=words))
    assert batch.changes == (("g/3", "1"), ("k/3.1/last", "s2::x"))
    keyspace.apply(batch.changes)
    assert work(keyspace, 3, "3:DBSIZE", "3:GET 5", "3:GET last", "4:DBSIZE") == [
        ":1\r\n",
        "$-1\r\n",
        "$1\r\nx\r\n",
        ":1\r\n",
    ]


def test_keys_of_a_flushed_database_are_freed_once_and_in_bounded_steps() -> None:
    keyspace = Keyspace()
    work(keyspace, 1, *(f"SET {number} x" for number in range(100)))
    work(keyspace, 2, "FLUSHALL", "SET new x")
    pieces = [keyspace.take_garbage(30) for _ in range(5)]
    assert [len(piece) for piece in pieces] == [30, 30, 30, 10, 0]
    assert {name for piece in pieces for name in piece} == {f"k/0.0/{number}" for number in range(100)}


def test_keyspace_restored_from_a_snapshot_equals_the_original() -> None:
    keyspace = Keyspace()
    work(keyspace, 1, "SET a 1", "5:SET b 2", "7:SET c 3")
    work(keyspace, 2, "5:FLUSHDB", "5:SET d 4")
    on_disk = {**dict(keyspace.records()), "k/5.0/b": "s1::2"}
    restored = Keyspace()
    restored.apply(sorted(on_disk.items()))
    assert dict(restored.records()) == dict(keyspace.records())
    assert restored.bytes == keyspace.bytes
    assert restored.take_garbage(10) == ["k/5.0/b"]
    assert {name: restored.content(name) for name in on_disk} == {**dict(keyspace.records()), "k/5.0/b": None}


def test_expired_key_is_never_returned_and_its_deletion_is_logged() -> None:
    keyspace = Keyspace()
    keyspace.apply([("k/0.0/old", f"s1:{NOW_MS}:x"), ("k/0.0/young", f"s1:{NOW_MS + 1}:y")])
    for command in ("GET old", "EXISTS old", "SCAN 0", "KEYS o*", "TYPE old", "MGET old"):
        batch = BatchExecutor(keyspace, index=2, now_ms=NOW_MS)
        assert "x\r\n" not in batch.execute(Call(db=0, protocol=2, arguments=tuple(command.split())))
        assert batch.changes == (("k/0.0/old", None),), command
    assert work(keyspace, 2, "GET young") == ["$1\r\ny\r\n"]


def test_expired_keys_are_found_without_being_accessed() -> None:
    keyspace = Keyspace()
    for seconds in (5, 3, 9, 3):
        keyspace.apply([(f"k/0.0/{seconds}.{number}", f"s1:{seconds * 1000}:") for number in range(3)])
    keyspace.apply([("k/0.0/3.1", None), ("k/0.0/3.2", "s2::")])
    assert keyspace.expired(3999, 100) == []
    assert keyspace.expired(6000, 1) == ["k/0.0/3.0"]
    assert set(keyspace.expired(6000, 100)) == {"k/0.0/3.0", "k/0.0/5.0", "k/0.0/5.1", "k/0.0/5.2"}
    keyspace.apply([(name, None) for name in keyspace.expired(99_000, 100)])
    assert keyspace.expired(99_000, 100) == []
    assert keyspace.database(0).count == 1


def test_repeated_ttl_changes_do_not_grow_the_expiry_index() -> None:
    keyspace = Keyspace()
    for second in range(10_000):
        keyspace.apply([("k/0.0/session", f"s{second}:{second * 1000}:")])
    assert keyspace.database(0).expiry_index.count == 1
    assert keyspace.expired(10_000_000, 100) == ["k/0.0/session"]


@pytest.mark.sweep
@pytest.mark.parametrize("command", ["KEYS *", "RANDOMKEY"])
def test_command_over_many_expired_keys_deletes_a_bounded_number_of_them(command: str) -> None:
    """The deletions go into one log entry, whose size is limited."""
    keyspace = Keyspace()
    keyspace.apply([(f"k/0.0/{number}", f"s1:{NOW_MS}:x") for number in range(30_000)])
    [refused] = work(keyspace, 2, command)
    assert refused.startswith("-ERR too many keys have expired just now")
    assert 5_000 < keyspace.database(0).count < 20_000
    work(keyspace, 3, command)
    assert work(keyspace, 4, command, "DBSIZE")[-1] == ":0\r\n"


@pytest.mark.parametrize(("command", "answer"), [("KEYS *", "*1\r\n$3\r\nnew\r\n"), ("RANDOMKEY", "$3\r\nnew\r\n")])
def test_keys_deleted_earlier_in_the_batch_do_not_count_as_expired(command: str, answer: str) -> None:
    keyspace = Keyspace()
    names = [str(number) for number in range(20_000)]
    keyspace.apply([(f"k/0.0/{name}", "s1::x") for name in names])
    assert work(keyspace, 2, f"DEL {' '.join(names)}", "SET new x", command)[-1] == answer


def test_keys_with_a_pattern_is_not_refused_because_other_keys_have_expired() -> None:
    keyspace = Keyspace()
    keyspace.apply([(f"k/0.0/hit:{number}", f"s1:{NOW_MS}:x") for number in range(11_000)])
    assert work(keyspace, 2, "SET other 1", "KEYS other*")[-1] == "*1\r\n$5\r\nother\r\n"
