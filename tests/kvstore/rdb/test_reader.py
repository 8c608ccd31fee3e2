"""The RDB parser, on files that real servers have saved, on hand-built old encodings, and on damaged input."""

import re
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from kvstore.rdb import primitives, streams
from kvstore.rdb.model import Key, Library, StreamState, Value
from kvstore.rdb.primitives import VALKEY_VERSION, RdbError, Source, encode_string
from kvstore.rdb.reader import read_file
from kvstore.rdb.writer import FIELD_TTL_VERSION, encode_file
from tests.kvstore.rdb.parsing import check_any_input, file_of, parsed
from tests.kvstore.rdb.strategies import KEYS
from tests.sizes import sized

SAMPLES = {path.stem: path.read_bytes() for path in sorted((Path(__file__).parent / "samples").glob("*.rdb"))}
LONG, FAR = "x" * 70, "4102444800000"
COMMON = {
    "int": [("12345",)],
    "compressed": [("ab" * 40,)],
    "expiring": [("v",)],
    "list": [("1",), ("-5",), ("300",), ("70000",), ("9000000",), ("99999999999",), ("a",), (LONG,)],
    "intset": [("1",), ("70000",)],
    "set": [("a",)],
    "zset": [("1.0", "a"), ("2.5", "b"), ("inf", "c")],
    "large-zset": [("1.0", LONG)],
    "hash": [("a", "1")],
    "large-hash": [("a", LONG)],
    "stream": [("1-1", "a", "b"), ("3-1", "d", "1", "e", "2")],
}


def keys_of(data: bytes) -> dict[str, Key]:
    return {each.name: each for each in parsed(data) if isinstance(each, Key)}


@pytest.mark.parametrize("server", ["redis-6.2", "redis-8.8", "valkey-9.1"])
def test_rdb_file_of_a_real_server_is_read(server):
    keys = keys_of(SAMPLES[server])
    assert {name: keys[name].value.items for name in COMMON} == COMMON
    assert {name: key.expires_at_ms for name, key in keys.items() if key.expires_at_ms} == {"expiring": int(FAR)}
    (group,) = keys["stream"].value.stream.groups
    assert (group.last_id, [entry.id for entry in group.consumers[0].pending]) == ("2-0", ["1-1", "2-0"])


@pytest.mark.parametrize("server", ["redis-8.8", "valkey-9.1"])
def test_hash_field_ttls_are_read_from_an_rdb_file(server):
    keys = keys_of(SAMPLES[server])
    assert sorted(keys["fields"].value.items) == [("a", "1", FAR), ("b", "2")]
    assert sorted(keys["large-fields"].value.items) == [("a", "1", FAR), ("b", LONG)]


def test_rdb_reader_names_unsupported_types_and_keeps_released_stream_entries_pending():
    found = parsed(SAMPLES["redis-8.8"])
    assert {each for each in found if type(each) is tuple} == {
        ("array", "the type array"),
        ("vectors", "the module type vectorset"),
    }
    (group,) = keys_of(SAMPLES["redis-8.8"])["released"].value.stream.groups
    assert {consumer.name: len(consumer.pending) for consumer in group.consumers} == {"c": 0, "": 1}


def test_rdb_reader_skips_unsupported_values():
    assert len(list(read_file(Source(SAMPLES["redis-8.8"])))) == len(parsed(SAMPLES["redis-8.8"]))


@pytest.mark.parametrize(
    ("body", "key"),
    [
        (b"\x01\x01k\x02\x01a\xc0\x07", Key(0, "k", None, Value("list", [("a",), ("7",)]))),
        (b"\x03\x01k\x02\x01a\x031.5\x01b\xff", Key(0, "k", None, Value("zset", [("1.5", "a"), ("-inf", "b")]))),
        (
            b"\x0a\x01k\x10\x10\0\0\0\x0d\0\0\0\x02\0\0\x01a\x03\xf3\xff",
            Key(0, "k", None, Value("list", [("a",), ("2",)])),
        ),
        (b"\xfe\x03\xfd\x01\0\0\0\xf8\x05\xf9\x09\0\x01k\x01v", Key(3, "k", 1000, Value("string", [("v",)]))),
        (
            b"\xf7\x01\x02\x02\x05\x01x\0\xf4\x01\x01\0\xf3\x01meta\x04" + bytes(9) + b"\0\x01k\0",
            Key(0, "k", None, Value("string", [("",)])),
        ),
    ],
    ids=["linked list", "scores as text", "ziplist", "seconds and eviction hints", "module data and slot hints"],
)
def test_rdb_reader_reads_rare_encodings(body, key):
    assert parsed(file_of(body)) == [key]


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"REDIS0099", "unknown RDB version 99 at offset 5"),
        (b"REDIS0009\xff" + b"\1" * 8, "checksum mismatch at offset 10"),
        (file_of(b"") + b"*1\r\n", "more data after the end, as in an append-only file, at offset 18"),
        (file_of(b"\x02\x01k\x80\xff\xff\xff\xff"), "unexpected end: 4294967295 more bytes are needed at offset 17"),
        (file_of(b"\x63\x01k"), "unknown value type 99 at offset 12"),
        (file_of(b"\x18\x01k", b"VALKEY080"), "unknown value type 24 at offset 12"),
        (file_of(b"\x0b\x01k\x08\x02\0\0\0\xff\xff\xff\xff"), "invalid intset at offset 12"),
        (file_of(b"\x14\x01k\x09\x09\0\0\0\x01\0\xbf\0\xff"), "an element exceeds the listpack at offset 12"),
        (file_of(b"\x10\x01k\x09\x09\0\0\0\x01\0\x01\x01\xff"), "incomplete last item of a collection at offset 22"),
        (file_of(b"\x03\x01k\x01\x01a\xfd"), "invalid score at offset 16"),
    ],
)
def test_invalid_rdb_file_is_reported_with_the_offset_of_the_defect(data, message):
    with pytest.raises(RdbError, match=f"^{re.escape(message)}$"):
        parsed(data)


@pytest.mark.parametrize(("version", "size"), [(10, b"\0\xff\xff"), (14, b"\x7f\xff"), (VALKEY_VERSION, b"\x7f\xff")])
def test_rdb_element_of_ambiguous_length_is_encoded_as_by_the_server_of_that_version(version, size):
    key = Key(0, "k", None, Value("stream", [("1-1", "f", "x" * 16_378)], StreamState("1-1", entries_added=1)))
    data = b"".join(encode_file([key], version))
    assert (b"x" + size + b"\x04" in data, parsed(data)) == (True, [key])


def test_rdb_reader_ignores_the_end_marker_that_redis_cli_leaves():
    assert parsed(file_of(b"") + b"0123456789abcdef0123456789abcdef01234567") == []


def test_rdb_reader_skips_a_key_that_exceeds_a_memory_bound(monkeypatch):
    monkeypatch.setattr(primitives, "STRING_BYTES_MAX", 99)
    long = encode_string("x" * 100)
    found = parsed(file_of(b"\0\x01a" + long + b"\x10\x01b" + long + b"\0\x01c\x01v"))
    assert found[:2] == [("a", "a string of 100 bytes"), ("b", "a string of 100 bytes")]
    assert found[2].name == "c"
    monkeypatch.setattr(streams, "PENDING_MAX", 2)
    assert ("stream", "more than 2 pending entries and consumers") in parsed(SAMPLES["redis-6.2"])


@settings(max_examples=sized(200), deadline=None)
@given(KEYS, st.sampled_from([FIELD_TTL_VERSION, VALKEY_VERSION]))
def test_written_rdb_file_is_read_back_unchanged(keys, version):
    contents = [Library("#!lua name=a\n"), *keys]
    assert parsed(b"".join(encode_file(contents, version))) == contents


@settings(max_examples=sized(500), deadline=None)
@given(st.sampled_from(list(SAMPLES)), st.integers(0, 2000), st.integers(1, 255))
def test_truncated_or_corrupted_rdb_file_is_rejected(server, offset, bits):
    data = SAMPLES[server]
    offset %= len(data)
    for damaged in (data[:offset], data[:offset] + bytes([data[offset] ^ bits]) + data[offset + 1 :]):
        with pytest.raises(RdbError, match=r"at offset \d+$"):
            parsed(damaged)


@settings(max_examples=sized(1000), deadline=None)
@given(st.sampled_from(list(SAMPLES)), st.lists(st.tuples(st.integers(9, 2000), st.binary(max_size=9)), max_size=3))
def test_corrupted_rdb_file_without_a_checksum_raises_only_format_errors(server, edits):
    data = bytearray(SAMPLES[server][:-8] + bytes(8))
    for offset, new in edits:
        at = offset % len(data)
        data[at : at + len(new)] = new
    check_any_input(bytes(data))


@pytest.mark.parametrize(("length", "added"), [(0, 3), (1, 1), (3, 3), (2**64 - 1, 3)])
def test_rdb_stream_with_a_wrong_recorded_length_is_read_from_its_entries(length, added):
    """Redis 7.0.0 wrote such streams, and every Redis loads them."""
    entries = [("1-1", "a", "b"), ("2-1", "a", "c")]
    parts = list(streams.encode_stream(entries, StreamState("2-1", "0-0", added), 2, pads=False))
    assert parts[2] == primitives.encode_length(len(entries))
    parts[2] = primitives.encode_length(length)
    value = keys_of(file_of(b"\x13\x01s" + b"".join(parts), b"REDIS0010"))["s"].value
    assert (value.items, value.stream.entries_added) == (entries, max(2, added))
