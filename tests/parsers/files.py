"""Fuzz targets for the input of `import` and `RESTORE`: RDB and JSON Lines."""

import io
from contextlib import suppress
from pathlib import Path

from kvstore.rdb.model import Consumer, Group, Key, Library, Pending, StreamState, UnsupportedError, Value
from kvstore.rdb.primitives import VALKEY_VERSION, VERSION_MAX, Source, seal_payload
from kvstore.rdb.reader import read_file
from kvstore.rdb.writer import FIELD_TTL_VERSION, encode_payload
from tests.kvstore.commands.batches import Store
from tests.kvstore.rdb.parsing import check_any_input, file_of, listed
from typed_raft.import_export.errors import InputError
from typed_raft.import_export.input_file import InputFile
from typed_raft.import_export.jsonl import encode_lines

_SAMPLES = sorted((Path(__file__).parents[1] / "kvstore/rdb/samples").glob("*.rdb"))
_GROUP = Group("g", "1-1", 1, [Consumer("c", 5, 6, [Pending("1-1", 7, 1)])])
_VALUES = [
    Value("string", [("\xff",)]),
    Value("list", [("a",), ("1",)]),
    Value("set", [("a",), ("\xc3\xa9",)]),
    Value("zset", [("1.5", "a"), ("inf", "\xff")]),
    Value("hash", [("a", "1"), ("b", "2", "2000000")]),
    Value("stream", [("1-1", "f", "v"), ("2-0", "g", "w")], StreamState("2-0", "0-0", 2, [_GROUP])),
]
_READS = {
    "+string": [("GET", "k")],
    "+list": [("LRANGE", "k", "0", "-1"), ("RPOP", "k")],
    "+set": [("SMEMBERS", "k"), ("SPOP", "k")],
    "+zset": [("ZRANGE", "k", "0", "-1", "WITHSCORES"), ("ZPOPMIN", "k")],
    "+hash": [("HGETALL", "k"), ("HPTTL", "k", "FIELDS", "1", "b")],
    "+stream": [
        ("XINFO", "STREAM", "k", "FULL"),
        ("XADD", "k", "*", "f", "v"),
        ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"),
        ("XAUTOCLAIM", "k", "g", "d", "0", "0"),
    ],
}


def check_rdb(data: bytes) -> None:
    """The first byte selects a file or a payload. What `RESTORE` accepts can be used, dumped and restored again."""
    kind, body = data[:1], data[1:]
    if kind not in {b"r", b"v"}:
        check_any_input(body)
        return
    store = Store()
    payload = seal_payload(body, VERSION_MAX if kind == b"r" else VALKEY_VERSION)
    if store.ask("RESTORE", "k", "0", payload) != "+OK\r\n":
        return
    for command in (("EXISTS", "k"), *_READS.get(store.ask("TYPE", "k").strip(), ())):
        store.ask(*command)
        if not (dumped := store.ask("DUMP", "k")).startswith(("$-1", "-")):
            assert store.ask("RESTORE", "copy", "0", dumped.partition("\r\n")[2][:-2], "REPLACE") == "+OK\r\n"


def rdb_seeds() -> list[bytes]:
    seeds = [b"r" + encode_payload(value, FIELD_TTL_VERSION)[:-10].encode("latin-1") for value in _VALUES]
    for path in _SAMPLES:
        data = path.read_bytes()
        seeds.append(b"f" + data[:-8] + bytes(8))
        source = Source(data)
        for key in read_file(source):
            if isinstance(key, Key):
                name = bytes([len(key.name)]) + key.name.encode("latin-1")
                start = data.rfind(name, 0, source.offset)
                with suppress(UnsupportedError):
                    listed(key.value)
                code, value = data[start - 1 : start], data[start + len(name) : source.offset]
                seeds.append((b"v" if data.startswith(b"VALKEY") else b"r") + code + value)
                seeds.append(b"f" + file_of(code + name + value, data[:9]))
    return seeds


def _imported(data: bytes) -> list[Key | Library]:
    found = InputFile(io.BytesIO(data), "file").contents()
    return [each._replace(value=listed(each.value)) if isinstance(each, Key) else each for each in found]


def check_jsonl(data: bytes) -> None:
    """A file is refused with `InputError`, or its contents survive an export and another import."""
    if data.startswith((b"REDIS", b"VALKEY")):
        return
    try:
        contents = _imported(data)
    except InputError:
        return
    if exported := b"".join(encode_lines(contents)):
        assert _imported(exported) == contents


def jsonl_seeds() -> list[bytes]:
    lines = list(encode_lines([Library("#!lua name=a"), *(Key(1, each.type, 5, each) for each in _VALUES)]))
    continued = b'{"key":"k","type":"list","value":[1],"more":true}\r\n{"key":"k","type":"list","value":[]}'
    return [*lines, continued, lines[1].decode().encode("utf-16"), lines[2].decode().encode("utf-32")]
