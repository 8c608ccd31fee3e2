"""DUMP and RESTORE, alone and in exchange with Redis."""

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from kvstore.commands import dump
from kvstore.rdb.model import Value
from kvstore.rdb.packed import AMBIGUOUS_LENGTHS
from kvstore.rdb.primitives import encode_length, open_payload, seal_payload
from kvstore.rdb.reader import read_payload
from kvstore.rdb.writer import FIELD_TTL_VERSION, encode_payload
from tests.kvstore.commands.comparing import compare
from tests.kvstore.commands.reference import VERSION, Ours, Real, replies, request
from tests.kvstore.commands.strategies_dump import AROUND_RESTORE
from tests.kvstore.rdb.parsing import comparable
from tests.kvstore.rdb.strategies import REDIS_7_VALUES, VALUES
from tests.sizes import sized
from tests.speed import WITH_FIXTURES


def ask(server: Ours | Real, *words: str | bytes):
    return replies(server.ask(request(*words)))[0][1]


def restore(ours: Ours, type_: str, items: list[tuple[str, ...]], *options: str):
    return ask(ours, "RESTORE", "k", "0", encode_payload(Value(type_, items), FIELD_TTL_VERSION), *options)


def dumped(server: Ours | Real) -> Value:
    return comparable(read_payload(*open_payload(ask(server, "DUMP", "k").decode("latin-1"))))


@settings(max_examples=sized(200), deadline=None)
@given(VALUES)
def test_a_restored_value_is_dumped_unchanged(value):
    ours = Ours()
    assert ask(ours, "RESTORE", "k", "0", encode_payload(value, FIELD_TTL_VERSION)) == b"OK"
    assert dumped(ours) == comparable(value)


@pytest.mark.processes
@settings(max_examples=sized(200), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(REDIS_7_VALUES)
def test_dump_payload_survives_a_round_trip_through_redis(real: Real, value):
    lengths = {len(word) for item in value.items for word in item}
    assume(VERSION < (8, 8) or value.type != "stream" or lengths.isdisjoint(AMBIGUOUS_LENGTHS))
    ours = Ours()
    ask(ours, "RESTORE", "k", "0", encode_payload(value, FIELD_TTL_VERSION))
    assert ask(real, "RESTORE", "k", "0", ask(ours, "DUMP", "k"), "REPLACE") == b"OK"
    assert ask(ours, "RESTORE", "k", "0", ask(real, "DUMP", "k"), "REPLACE") == b"OK"
    assert dumped(ours) == comparable(value)
    if value.type == "stream":
        for words in (("XRANGE", "k", "-", "+"), ("XREVRANGE", "k", "+", "-"), ("XINFO", "GROUPS", "k")):
            assert ask(ours, *words) == ask(real, *words)


@pytest.mark.processes
@pytest.mark.parametrize("protocol", ["2", "3"])
@settings(max_examples=sized(150), deadline=None, suppress_health_check=WITH_FIXTURES)
@given(calls=st.lists(AROUND_RESTORE, min_size=1, max_size=20))
def test_restore_replies_as_redis_does(real: Real, protocol, calls):
    compare(real, [("DUMP", "missing"), *calls], protocol)


def test_expired_fields_are_not_restored():
    ours = Ours()
    restore(ours, "hash", [("old", "v", "1"), ("new", "v")])
    assert dumped(ours).items == [("new", "v")]
    assert restore(ours, "hash", [("old", "v", "1")], "REPLACE") == b"OK"
    assert ask(ours, "EXISTS", "k") == b"0"


@pytest.mark.parametrize("ttl", ["0", "1"], ids=["no expiry", "expired"])
def test_restore_refuses_a_repeated_member_and_keeps_the_key(ttl):
    ours = Ours()
    ask(ours, "SET", "k", "old")
    payload = seal_payload(b"\x02\x02\x01a\x01a")
    assert ask(ours, "RESTORE", "k", ttl, payload, "ABSTTL", "REPLACE") == b"ERR Bad data format"
    assert ask(ours, "GET", "k") == b"old"


def test_restore_refuses_a_value_beyond_a_size_limit(monkeypatch):
    ours = Ours()
    monkeypatch.setattr(dump.conversion, "VALUE_BYTES_MAX", 65_536)  # only a compressed payload can exceed the real one
    assert b"member of 65,537 bytes" in restore(ours, "set", [("x" * 65_537,)])
    assert b"the module type" in ask(ours, "RESTORE", "k", "0", seal_payload(b"\x07\x01\0"))
    restore(ours, "list", [("x" * 100,)] * 10)
    monkeypatch.setattr(dump, "PART_BYTES_MAX", 1000)
    assert ask(ours, "DUMP", "k").startswith(b"ERR reply is too large")
    assert restore(ours, "list", [("x" * 100,)] * 10, "REPLACE").startswith(b"ERR write is too large")


def test_restore_refuses_a_payload_that_would_decompress_without_bound():
    repeats = 2**20 // 264
    compressed = b"\0a" + b"\xe0\xff\0" * repeats
    element = b"\xc3" + encode_length(len(compressed)) + encode_length(1 + 264 * repeats) + compressed
    ours, payload = Ours(), seal_payload(b"\x01\x28" + element * 40)
    assert ask(ours, "RESTORE", "k", "0", payload) == b"ERR payload exceeds 33554432 bytes after decompression"
    script = "redis.call('set', 'before', 1) redis.call('restore', 'k', 0, ARGV[1])"
    assert ask(ours, "EVAL", script, "0", payload).endswith(b"changed nothing.")
    assert ask(ours, "KEYS", "*") == ask(Ours(), "KEYS", "*")


def test_restore_sends_a_keyspace_notification():
    ours = Ours()
    ours.ask(request("CONFIG", "SET", "notify-keyspace-events", "Eg"))
    published = []
    ours.keyspace.apply = published.extend
    restore(ours, "set", [("a",)])
    assert ("p/0/__keyevent@0__:restore", "k") in published
