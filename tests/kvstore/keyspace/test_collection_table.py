"""The members of a deleted key disappear at once for clients, and are freed in small steps."""

import pytest

from kvstore.commands import hashes
from kvstore.executor import BatchExecutor
from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX
from kvstore.keyspace.keyspace import Keyspace
from messages.kvstore.call import Call, Transaction
from tests.kvstore.keyspace.executing import NOW_MS, work

MANY = 1_000
LONG = "a" * BYTES_MAX + "!"
"""A text that is too long for an inline collection."""


def with_large_hash() -> Keyspace:
    keyspace = Keyspace()
    work(keyspace, 1, "HSET h " + " ".join(f"{number} x" for number in range(MANY)))
    return keyspace


def changes_of(keyspace: Keyspace, *commands: str) -> tuple[tuple[str, str | None], ...]:
    """Execute and commit these commands, and return the changes of their entry."""
    batch = BatchExecutor(keyspace, index=9, now_ms=NOW_MS)
    for command in commands:
        batch.execute(Call(db=0, protocol=2, arguments=tuple(command.split())))
    keyspace.apply(batch.changes)
    return batch.changes


@pytest.mark.parametrize(
    ("command", "changes"),
    [
        ("DEL h", (("k/0.0/h", None),)),
        ("SET h text", (("k/0.0/h", "s9::text"),)),
        ("PEXPIRE h -1", (("k/0.0/h", None),)),
        ("PEXPIREAT h 2000000", (("k/0.0/h", "h9:2000000:1.0"),)),
        ("RENAME h other", (("k/0.0/h", None), ("k/0.0/other", "h9::1.0"))),
        ("SDIFFSTORE h nothing", (("k/0.0/h", None),)),
        ("HSET h 5 y", (("k/0.0/h", "h9::1.0"), ("m/0.0/1.0/5", "y"))),
        pytest.param(f"SADD new {LONG}", (("k/0.0/new", "u9::9.0"), (f"m/0.0/9.0/{LONG}", "")), id="SADD"),
        pytest.param(f"ZADD new 1.5 {LONG}", (("k/0.0/new", "z9::z9.0"), (f"m/0.0/z9.0/{LONG}", "1.5")), id="ZADD"),
        pytest.param(
            f"RPUSH new {LONG}", (("k/0.0/new", "l9::l9.0"), ("m/0.0/l9.0/8000000000000000", LONG)), id="RPUSH"
        ),
        ("FLUSHDB", (("g/0", "1"),)),
    ],
)
def test_command_on_a_large_hash_logs_only_the_changed_records(
    command: str, changes: tuple[tuple[str, str | None], ...]
) -> None:
    assert changes_of(with_large_hash(), command) == changes


@pytest.mark.parametrize("command", ["DEL h", "SET h text", "PEXPIRE h -1", "FLUSHDB", "RENAME other h"])
def test_members_of_a_deleted_key_are_freed_once_and_in_bounded_steps(command: str) -> None:
    keyspace = with_large_hash()
    work(keyspace, 2, "SET other x")
    size = keyspace.bytes
    work(keyspace, 3, command)
    assert keyspace.bytes < size - MANY * 100
    pieces = [keyspace.take_garbage(400) for _ in range(4)]
    assert [len(piece) for piece in pieces[:2]] == [400, 400]
    gone = {name for piece in pieces for name in piece} - {"k/0.0/h", "k/0.0/other"}
    assert gone == {f"m/0.0/1.0/{number}" for number in range(MANY)}
    assert keyspace.take_garbage(400) == []


def test_recreated_key_has_none_of_its_old_members() -> None:
    keyspace = with_large_hash()
    assert work(keyspace, 2, "DEL h", "HSET h new 1", "HGETALL h", "HLEN h")[2:] == [
        "*2\r\n$3\r\nnew\r\n$1\r\n1\r\n",
        ":1\r\n",
    ]
    assert work(keyspace, 3, "HGET h 5", "HLEN h") == ["$-1\r\n", ":1\r\n"]


def test_rename_keeps_all_members_and_replaces_the_target() -> None:
    keyspace = with_large_hash()
    work(keyspace, 2, f"HSET other a {LONG}")
    assert work(keyspace, 3, "SET x 1", "RENAME h x", "RENAME x other", "HSET h new 1", "HLEN other", "HLEN h")[4:] == [
        f":{MANY}\r\n",
        ":1\r\n",
    ]
    assert work(keyspace, 4, "HLEN other", "HLEN h", "EXISTS x") == [f":{MANY}\r\n", ":1\r\n", ":0\r\n"]
    assert keyspace.take_garbage(10) == ["m/0.0/2.0/a"]


def test_copied_collection_is_independent_of_its_source() -> None:
    keyspace = with_large_hash()
    assert work(keyspace, 2, "COPY h other", "COPY h h DB 3", "HSET h 5 changed", "HDEL other 6") == [":1\r\n"] * 2 + [
        ":0\r\n",
        ":1\r\n",
    ]
    texts = work(keyspace, 3, "HGET h 5", "HGET other 5", "3:HGET h 5", "HLEN h", "HLEN other", "3:HLEN h")
    assert texts == ["$7\r\nchanged\r\n", "$1\r\nx\r\n", "$1\r\nx\r\n", ":1000\r\n", ":999\r\n", ":1000\r\n"]


@pytest.mark.parametrize("text", ["b", LONG], ids=["inline", "member records"])
def test_key_is_deleted_with_its_last_member(text: str) -> None:
    keyspace = Keyspace()
    work(keyspace, 1, f"SADD s a {text}", f"HSET h a {text}")
    assert work(keyspace, 2, f"SREM s a {text}", "HDEL h a", "EXISTS s h", "DBSIZE")[2:] == [":0\r\n"] * 2
    assert dict(keyspace.records()) == {}


def test_keyspace_restored_from_a_snapshot_keeps_live_members_and_frees_orphans() -> None:
    keyspace = with_large_hash()
    work(keyspace, 2, f"HSET gone a {LONG}", f"5:SADD s a {LONG}", f"ZADD z 2 a 1 b 3 {LONG}", "RENAME z y")
    on_disk = dict(keyspace.records())
    work(keyspace, 3, "DEL gone", "HSET h 5 changed")
    on_disk |= dict(keyspace.records())
    del on_disk["k/0.0/gone"]
    restored, records = Keyspace(), sorted(on_disk.items())
    for start in range(0, len(records), 7):
        restored.apply(records[start : start + 7])
    assert dict(restored.records()) == dict(keyspace.records())
    assert work(restored, 4, "ZRANGE y 0 0", "ZRANK y a") == ["*1\r\n$1\r\nb\r\n", ":1\r\n"]
    assert restored.bytes == keyspace.bytes
    assert restored.take_garbage(10) == ["m/0.0/2.0/a"]


def test_removing_most_of_a_large_collection_rewrites_the_remaining_members() -> None:
    """Logging each removal could exceed the limit on the changes of one request."""
    keyspace = Keyspace()
    work(keyspace, 1, "ZADD z " + " ".join(f"{number} {number}" for number in range(2 * MANY)), "PEXPIREAT z 2000000")
    kept = (*range(MEMBERS_MAX), 2 * MANY - 1)
    assert set(changes_of(keyspace, f"ZREMRANGEBYRANK z {MEMBERS_MAX} {2 * MANY - 2}")) == {
        ("k/0.0/z", "z9:2000000:z9.0"),
        *((f"m/0.0/z9.0/{number}", f"{number}") for number in kept),
    }
    assert work(keyspace, 10, "ZCARD z") == [f":{len(kept)}\r\n"]


def test_hash_changes_are_rolled_back_when_a_transaction_hits_a_bug(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(*_: object) -> int:
        raise ZeroDivisionError

    keyspace = with_large_hash()
    batch = BatchExecutor(keyspace, index=2, now_ms=NOW_MS)

    def ask(*words: str) -> str:
        return batch.execute(Call(db=0, protocol=2, arguments=words))

    ask("HSET", "h", "5", "before")
    calls = (("HDEL", "h", "5"), ("HSET", "h", "new", "1"), ("SADD", "s", "a"), ("HINCRBY", "h", "n", "1"))
    monkeypatch.setattr(hashes, "parse_integer", broken)
    parts = tuple(Call(db=0, protocol=2, arguments=words) for words in calls)
    said = batch.execute(Call(db=3, protocol=2, arguments=("EXEC",), transaction=Transaction(watched=(), calls=parts)))
    assert "internal error" in said
    assert ask("HGET", "h", "5") == "$6\r\nbefore\r\n"
    assert ask("HLEN", "h") == f":{MANY}\r\n"
    assert ask("EXISTS", "s") == ":0\r\n"


def test_random_commands_are_determined_by_the_seed_of_their_batch() -> None:
    keyspace = with_large_hash()

    def drawn(seed: object) -> str:
        batch = BatchExecutor(keyspace, index=2, now_ms=NOW_MS, seed=seed)
        return batch.execute(Call(db=0, protocol=2, arguments=("HRANDFIELD", "h", "5")))

    assert drawn(1) == drawn(1)
    assert drawn(1) != drawn(2)
