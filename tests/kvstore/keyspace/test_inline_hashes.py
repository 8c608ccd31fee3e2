"""Inline hashes: their bounds, log entries and costs, scans across a conversion, and the limits of large requests."""

import json
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from kvstore.commands import keys
from kvstore.execution import collections, overlay
from kvstore.executor import BatchExecutor
from kvstore.keyspace import inline_collections
from kvstore.keyspace.inline_collections import BYTES_MAX, MEMBERS_MAX, is_inline, stored_changes
from kvstore.rdb.model import Key, Value
from kvstore.store.change_buffer import published
from messages.kvstore.call import Call, Transaction, WatchedKey
from protocol.objects import KEY_PREFIX
from tests.kvstore.commands.batches import Store
from tests.kvstore.commands.reference import replies
from tests.kvstore.keyspace.member_records import storing
from typed_raft.import_export.memory import MemoryPlan
from util.work import WORK

ROOM = BYTES_MAX - len('{"f":""}')


def numbered(count: int) -> dict[str, str]:
    return dict.fromkeys(map(str, range(count)), "")


def hset(key: str, fields: dict[str, str]) -> tuple[str, ...]:
    return "HSET", key, *(word for pair in fields.items() for word in pair)


def run(store, *calls, inline=True):
    """Commit the calls as one entry, and return the value of the last reply."""
    with storing(inline=inline):
        return replies(store(*calls)[-1].encode("latin-1"))[0][1]


def has_inline(store, key="h") -> bool:
    return is_inline(store.keyspace.content(f"k/0.0/{key}"))


HASHES = {
    "most fields": ("h", numbered(MEMBERS_MAX), True),
    "too many fields": ("h", numbered(MEMBERS_MAX + 1), False),
    "most bytes": ("h", {"f": "x" * ROOM}, True),
    "too many bytes": ("h", {"f": "x" * (ROOM + 1)}, False),
    "too many bytes together": ("h", {"f": "x" * ROOM, "g": ""}, False),
    "most escapes": ("h", {"f": "\0" * (ROOM // 6)}, True),
    "too many escapes": ("h", {"f": "\0" * (ROOM // 6 + 1)}, False),
    "object": (f"{KEY_PREFIX}Shop:1", {"f": "1"}, False),
}


@pytest.mark.parametrize("name", HASHES)
def test_hash_is_inline_up_to_the_bounds_however_it_is_written(name) -> None:
    key, fields, expected = HASHES[name]
    singly = [("HSET", key, *pair) for pair in fields.items()]
    for entries in ([[hset(key, fields)]], [singly], [[call] for call in singly]):
        store = Store()
        for calls in entries:
            run(store, *calls)
        assert has_inline(store, key) == expected
        assert [value.decode() for _, value in run(store, ("HMGET", key, *fields))] == list(fields.values())


@pytest.mark.parametrize("expiry", [(), ("9999999",)])
@pytest.mark.parametrize("name", HASHES)
def test_import_plans_the_memory_that_a_hash_takes(name, expiry) -> None:
    key, fields, _ = HASHES[name]
    store, plan = Store(), MemoryPlan(SimpleNamespace(leader_facts=dict))
    expire = [("HPEXPIREAT", key, end, "FIELDS", "1", field) for field in fields for end in expiry]
    run(store, hset(key, fields), *expire)
    planned = plan.size(Key(0, key, None, Value("hash", [(*pair, *expiry) for pair in fields.items()])))
    assert 0 <= planned - store.keyspace.bytes < 30, "the plan allows for long log indexes"


@pytest.mark.parametrize(
    ("commands", "written"),
    [
        (["HSET h a 5"], {"a": "5"}),
        (["HSET h a 1"], {"a": "1"}),
        (["HINCRBY h a 1", "HDEL h b missing"], {"a": "2", "b": None}),
        (["EXPIRE h 100"], {}),
        (["RENAME h other"], {}),
    ],
)
def test_log_holds_only_the_written_fields(commands, written) -> None:
    store = Store()
    run(store, hset("h", {"a": "1", "b": "2", "c": "3"}))
    run(store, *(tuple(each.split()) for each in commands))
    (logged,) = (content for _, content in store.changes if content)
    assert json.loads(logged[logged.index("{") :]) == written


def test_conversion_logs_only_the_written_fields_and_is_permanent() -> None:
    store = Store()
    run(store, hset("h", numbered(MEMBERS_MAX)))
    run(store, ("HSET", "h", "last", "1"))
    assert store.changes == (("k/0.0/h", "h2::1.0"), ("m/0.0/1.0/last", "1"))
    assert int(run(store, ("HDEL", "h", *numbered(MEMBERS_MAX)))) == MEMBERS_MAX
    assert not has_inline(store)


@pytest.mark.parametrize("in_one_entry", [False, True])
@pytest.mark.parametrize("grows", [False, True])
@pytest.mark.parametrize("changes_at", [0, 1, 5])
def test_hscan_returns_every_lasting_field_when_the_form_changes(changes_at, grows, in_one_entry) -> None:
    store, small, large = Store(), numbered(MEMBERS_MAX), numbered(MEMBERS_MAX + 600)
    run(store, hset("h", small if grows else large), hset("small", small))
    change = hset("h", large) if grows else ("RENAME", "small", "h")
    cursor, found = b"0", set()
    for step in range(len(large)):
        pending = [change] if step == changes_at else []
        if pending and not in_one_entry:
            run(store, pending.pop())
        (_, cursor), (_, words) = run(store, *pending, ("HSCAN", "h", cursor.decode(), "COUNT", "3", "NOVALUES"))
        found |= {word.decode() for _, word in words}
        if cursor == b"0":
            break
    assert cursor == b"0"
    assert set(small) <= found <= set(large)


def test_swapdb_counts_the_fields_of_inline_hashes_before_it_rewrites_any(monkeypatch) -> None:
    store = Store()
    run(store, *(hset(key, numbered(MEMBERS_MAX)) for key in "abc"))
    monkeypatch.setattr(keys, "REWRITTEN_MAX", 3 * (MEMBERS_MAX + 1))
    assert run(store, ("SWAPDB", "0", "1")) == b"OK"
    run(store, hset("d", numbered(1)))
    monkeypatch.delattr(collections, "replace")
    assert run(store, ("SWAPDB", "0", "1")).startswith(b"ERR SWAPDB would rewrite")


def test_new_hash_survives_the_rollback_of_a_field_ttl_in_its_entry() -> None:
    script = "redis.call('HEXPIRE', 'h', 100, 'FIELDS', 1, 'f') redis.call('setrange', 'huge', 1e9, 'x')"
    assert run(Store(), ("HSET", "h", "f", "1"), ("EVAL", script, "0"), ("HGET", "h", "f")) == b"1"


def test_batch_does_not_decode_a_hash_for_each_write(monkeypatch) -> None:
    store = Store()
    run(store, hset("h", {"0": "5"}))
    monkeypatch.setattr(inline_collections, "written_in", decode := Mock(wraps=inline_collections.written_in))
    assert int(run(store, *(("HINCRBY", "h", str(number % 10), "1") for number in range(101)))) == 16
    assert decode.call_count < 5


def test_order_of_fields_is_the_same_before_and_after_the_commit() -> None:
    store = Store()
    run(store, hset("h", numbered(3)))
    assert run(store, ("HDEL", "h", "0"), ("HSET", "h", "0", "x"), ("HKEYS", "h")) == run(store, ("HKEYS", "h"))


def test_removing_an_empty_field_of_a_full_hash_frees_memory() -> None:
    store = Store()
    run(store, hset("h", {"f": "x" * (ROOM - len(',"g":""')), "g": ""}))
    assert has_inline(store)
    before = store.keyspace.bytes
    run(store, ("HDEL", "h", "g"))
    assert store.keyspace.bytes < before


@pytest.mark.parametrize("command", ["HSET h last 1", "HEXPIRE h 100 FIELDS 1 0"])
def test_conversion_counts_each_field_as_work(command) -> None:
    store = Store()
    run(store, hset("h", numbered(MEMBERS_MAX)))
    before = WORK.units
    run(store, tuple(command.split()))
    assert WORK.units - before >= MEMBERS_MAX


def test_entry_without_a_rename_reads_only_the_existing_hashes_that_it_writes() -> None:
    stored = Mock(wraps={"k/0.0/old": 'h1::1.0{"a":"1"}'}.get)
    others = [("k/0.0/new", 'h12::12.0{"c":"3"}'), ("k/0.0/text", "s12::x"), ("k/0.0/gone", None)]
    found = stored_changes([("k/0.0/old", 'h12::1.0{"b":"2"}'), *others], stored)
    assert found == [("k/0.0/old", 'h12::1.0{"a":"1","b":"2"}'), *others]
    stored.assert_called_once_with("k/0.0/old")


@pytest.mark.parametrize("value", ["x" * 250, '"' * 250, "\0" * 90], ids=["plain", "quotes", "binary"])
def test_request_that_fits_with_member_records_also_fits_when_hashes_can_be_inline(monkeypatch, value) -> None:
    monkeypatch.setattr(overlay, "PART_BYTES_MAX", 10_000)
    script = "redis.call('INCR', 'n') for i = 1, ARGV[1] do redis.call('HSET', i, 'f', ARGV[2]) end"

    def fits(count, inline) -> bool:
        store = Store()
        run(store, ("HSET", "1", "committed", ""), inline=inline)
        calls = ("HSET", "1", "before", ""), ("EVAL", script, "0", str(count), value), ("HSET", "after", "f", "")
        runs = run(store, *calls, ("GET", "n"), inline=inline)
        assert runs in (None, b"1")
        fields = [run(store, ("HGET", "1", name)) for name in ("committed", "before", "f")]
        assert fields == [b"", b"", runs and value.encode()]
        assert has_inline(store, "after") == inline
        return bool(runs)

    old, new = ({count for count in range(1, 40) if fits(count, each)} for each in (False, True))
    assert 10 < len(old) <= len(new) < 39
    assert old <= new


@pytest.mark.parametrize(
    "words", [("SET", "watched", "1"), ("CONFIG", "SET", "notify-keyspace-events", "K$")], ids=["watch", "events"]
)
def test_transaction_that_is_executed_again_does_not_see_its_first_execution(monkeypatch, words) -> None:
    monkeypatch.setattr(overlay, "PART_BYTES_MAX", 10_000)
    commands = ("SET", "first", "1"), words, *(hset(key, {"f": '"' * 250}) for key in numbered(12))
    calls = tuple(Call(db=0, protocol=2, arguments=each) for each in commands)
    batch = BatchExecutor(Store().keyspace, index=1, now_ms=1)
    number = batch.execute(Call(db=0, protocol=2, arguments=("WATCH", "watched")))[1:-2]
    transaction = Transaction(watched=(WatchedKey(db=0, key="watched", number=number),), calls=calls)
    reply = batch.execute(Call(db=0, protocol=2, arguments=("EXEC",), transaction=transaction))
    assert reply == "*14\r\n" + 2 * "+OK\r\n" + 12 * ":1\r\n"
    assert not is_inline(dict(batch.changes)["k/0.0/0"])
    assert not [*published(batch.changes)]


@pytest.mark.parametrize("headroom", [0, 10_000])
def test_hgetex_converts_no_hash_beyond_the_hard_limit(monkeypatch, headroom) -> None:
    monkeypatch.setattr("kvstore.keyspace.memory_limit.HEADROOM_BYTES_MIN", headroom)
    store = Store()
    run(store, hset("h", numbered(3)), hset("large", numbered(MEMBERS_MAX + 1)))
    cases = ("h", "9", "missing"), ("h", "0", "1"), ("large", "9", "0"), ("h", "9", "0")
    calls = (("HGETEX", key, "EX", seconds, "FIELDS", "1", field) for key, seconds, field in cases)
    found = store(*calls, memory_max=1)
    assert [reply.split()[0] for reply in found] == ["*1", "*1", "*1", "*1" if headroom else "-OOM"]
    assert has_inline(store) == (not headroom)
