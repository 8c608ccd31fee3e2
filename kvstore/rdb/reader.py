"""The parser of RDB files and `DUMP` payloads, as Redis 5 to 8 and Valkey write them.

The input is untrusted: any defect raises `RdbError`, and no length in it determines how much memory is allocated.
"""

import math
import re
import struct
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Final, TypeAlias

from kvstore.rdb.model import Item, Key, Library, UnsupportedError, Value
from kvstore.rdb.packed import read_intset, read_listpack, read_ziplist
from kvstore.rdb.primitives import FUNCTION, VALKEY_VERSION, RdbError, Source, is_known_version
from kvstore.rdb.streams import REVISIONS, StreamReader

HEADER: Final = re.compile(rb"REDIS(\d{4})|VALKEY(\d{3})")
HEADER_BYTES: Final = 9
_KEY_METADATA, _SLOT_INFO, _MODULE_DATA, _IDLE, _FREQUENCY, _AUXILIARY, _SIZES = 243, 244, 247, 248, 249, 250, 251
EXPIRY_MS, _EXPIRY_S, SELECT, END = 252, 253, 254, 255
_FIRST_OPCODE: Final = 240
_AUXILIARY_FIELDS_MAX: Final = 16
_SHARED_TYPE_MAX: Final = 21
"""The last type code that means the same in Redis and in Valkey."""
_MODULE, _ZIPMAP, _ARRAY = 7, 9, 28
_TRANSFER_MARK: Final = re.compile(rb"[0-9a-f]{40}")
"""The end of a diskless transfer, which `redis-cli --rdb -` leaves in its output."""
_MODULE_LETTERS: Final = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

_Parser: TypeAlias = Callable[[Source], Iterable[Item]]


def read_file(source: Source) -> Iterator[Key | Library]:
    """Yield the keys and libraries of an RDB file. It is known to be intact only when the iteration ends."""
    version = _read_header(source)
    db, expires_at_ms = 0, None
    while (code := source.byte()) != END:
        source.skipped_bytes = 0
        if code < _FIRST_OPCODE:
            name, value = source.string(), read_value(source, code, version)
            yield Key(db, name, expires_at_ms, value)
            expires_at_ms = None
            if value.type != "string" or source.skipped_bytes:
                with suppress(UnsupportedError):
                    deque(value.items, maxlen=0)  # the items that the caller has not read
        elif code == EXPIRY_MS:
            expires_at_ms = source.signed(8)
        elif code == _EXPIRY_S:
            expires_at_ms = source.signed(4) * 1000
        elif code == SELECT:
            db = source.length()
        elif code == FUNCTION:
            yield Library(source.string())
        else:
            _skip_section(source, code, version)
    _read_footer(source, version)


def read_auxiliary_fields(source: Source) -> dict[str, str]:
    """Return the fields at the start of an RDB file that describe it, such as `redis-ver` and `aof-base`."""
    _read_header(source)
    fields = {}
    for _ in range(_AUXILIARY_FIELDS_MAX):
        if source.byte() != _AUXILIARY:
            break
        name = source.string()
        fields[name] = source.string()
    return fields


def read_payload(source: Source, version: int) -> Value:
    """Read the value in the body of a `DUMP` payload."""
    while (code := source.byte()) == _KEY_METADATA:
        _skip_section(source, code, version)
    return read_value(source, code, version)


def read_value(source: Source, code: int, version: int) -> Value:
    """Start reading a value of the RDB type `code`; its items are parsed as they are iterated."""
    if code == 0:
        items = [(source.string(),)]
        return Value("string", _checked(source, items) if source.skipped_bytes else items)
    if version == VALKEY_VERSION and code > _SHARED_TYPE_MAX:
        if code == _SHARED_TYPE_MAX + 1:
            return Value("hash", _checked(source, _valkey_hash(source)))
    elif code in _PARSERS:
        type_, parse = _PARSERS[code]
        return Value(type_, _checked(source, parse(source)))
    elif code in REVISIONS:
        reader = StreamReader(source, REVISIONS[code])
        return Value("stream", _checked(source, reader.entries()), reader.state)
    elif code in (_MODULE, _ZIPMAP, _ARRAY):
        return Value("other", _unsupported(source, code))
    raise source.error(f"unknown value type {code}")


def _read_header(source: Source) -> int:
    found = HEADER.fullmatch(source.take(HEADER_BYTES))
    if found is None:
        raise RdbError("no RDB header", 0)
    version = int(found[1] or found[2])
    if not is_known_version(version):
        raise RdbError(f"unknown RDB version {version}", 5)
    return version


def _read_footer(source: Source, version: int) -> None:
    """Verify the checksum, which is zero if the server had `rdbchecksum no`, and that nothing follows it."""
    offset, checksum = source.offset, source.checksum()
    if version >= 5 and int.from_bytes(source.take(8), "little") not in (0, checksum):
        raise RdbError("checksum mismatch", offset)
    offset, rest = source.offset, b""
    while len(rest) <= 40 and not source.is_at_end():
        rest += source.take(1)
    if rest and not _TRANSFER_MARK.fullmatch(rest):
        raise RdbError("more data after the end, as in an append-only file,", offset)


def _skip_section(source: Source, code: int, version: int) -> None:
    """Skip a section that holds no keys: hints for Redis' allocator and eviction, or private data of modules."""
    if code in (_IDLE, _SIZES, _SLOT_INFO):
        for _ in range({_IDLE: 1, _SIZES: 2, _SLOT_INFO: 3}[code]):
            source.length()
    elif code == _FREQUENCY:
        source.byte()
    elif code == _AUXILIARY:
        source.blob(), source.blob()
    elif code == _MODULE_DATA:
        source.length()
        _skip_module_data(source)
        source.left_out.add("data that a module keeps outside keys, such as a search index")
    elif code == _KEY_METADATA and version != VALKEY_VERSION:
        for _ in range(source.count()):
            source.take(4)
            _skip_module_data(source)
            source.left_out.add("data that a module has attached to a key")
    else:
        raise source.error(f"unknown opcode {code}")


def _skip_module_data(source: Source) -> None:
    while kind := source.length():
        if kind in (1, 2):
            source.length()
        elif kind in (3, 4):
            source.take(4 if kind == 3 else 8)
        elif kind == 5:
            source.blob()
        else:
            raise source.error(f"unknown opcode {kind} in a module's data")


def _skip_array(source: Source) -> None:
    count = source.count()
    if source.length():
        source.length()  # the position for ARINSERT
    for _ in range(count):
        _, kind = source.length(), source.length()
        if kind > 3:
            raise source.error(f"unknown element type {kind} in an array")
        source.take(8) if kind in (1, 2) else source.blob()


def _unsupported(source: Source, code: int) -> Iterator[Item]:
    """Skip a value of a type that this store lacks, then raise `UnsupportedError`."""
    yield from ()
    if code == _MODULE:
        module = source.length()
        _skip_module_data(source)
        name = "".join(_MODULE_LETTERS[module >> shift & 63] for shift in range(58, 9, -6))
        raise UnsupportedError(f"the module type {name}")
    if code == _ARRAY:
        _skip_array(source)
        raise UnsupportedError("the type array")
    source.blob()
    raise UnsupportedError("a hash in the encoding of Redis 2.4")


def _checked(source: Source, items: Iterable[Item]) -> Iterator[Item]:
    """Yield `items`, then raise `UnsupportedError` if one of them was too long to read."""
    yield from items
    if source.skipped_bytes:
        raise UnsupportedError(f"a string of {source.skipped_bytes:,} bytes")


def _strings(source: Source) -> Iterator[str]:
    for _ in range(source.count()):
        yield source.string()


def _quicklist(source: Source) -> Iterator[str]:
    for _ in range(source.count()):
        yield from read_ziplist(source)


def _quicklist_2(source: Source) -> Iterator[str]:
    """Yield the elements of a list whose nodes are listpacks, or single large elements."""
    for _ in range(source.count()):
        container = source.length()
        if container not in (1, 2):
            raise source.error(f"unknown list node type {container}")
        yield from read_listpack(source) if container == 2 else (source.string(),)


def _grouped(source: Source, elements: Iterator[str], size: int) -> Iterator[Item]:
    try:
        yield from zip(*[elements] * size, strict=True)
    except ValueError:
        raise source.error("incomplete last item of a collection") from None


def _score(source: Source, score: str | float) -> str:
    with suppress(ValueError):
        if not math.isnan(number := float(score)):
            return repr(number)
    raise source.error("invalid score")


def _packed_zset(source: Source, elements: Iterator[str]) -> Iterator[Item]:
    return ((_score(source, score), member) for member, score in _grouped(source, elements, 2))


def _text_zset(source: Source) -> Iterator[Item]:
    for member in _strings(source):
        length = source.byte()
        text = {253: "nan", 254: "inf", 255: "-inf"}.get(length) or source.take(length).decode("latin-1")
        yield _score(source, text), member


def _zset(source: Source) -> Iterator[Item]:
    return ((_score(source, struct.unpack("<d", source.take(8))[0]), member) for member in _strings(source))


def _field(source: Source, name: str, value: str, expires_at_ms: int | None) -> Item:
    if expires_at_ms is None:
        return name, value
    if not 0 <= expires_at_ms < 2**63:
        raise source.error("invalid expiry time of a field")
    return name, value, str(expires_at_ms)


def _expiring_hash(source: Source) -> Iterator[Item]:
    """Yield the fields of a hash whose expiry times count from the earliest one, plus 1; 0 stands for none."""
    earliest = source.signed(8)
    for _ in range(source.count()):
        later = source.length()
        yield _field(source, source.string(), source.string(), earliest + later - 1 if later else None)


def _expiring_packed_hash(source: Source) -> Iterator[Item]:
    source.take(8)  # the earliest expiry time
    for name, value, expiry in _grouped(source, read_listpack(source), 3):
        yield _field(source, name, value, (int(expiry) or None) if re.fullmatch("[0-9]{1,19}", expiry) else -1)


def _valkey_hash(source: Source) -> Iterator[Item]:
    for name in _strings(source):
        value, expiry = source.string(), source.signed(8)
        yield _field(source, name, value, None if expiry == -1 else expiry)


_PARSERS: Final[Mapping[int, tuple[str, _Parser]]] = {
    1: ("list", lambda source: zip(_strings(source))),
    2: ("set", lambda source: zip(_strings(source))),
    3: ("zset", _text_zset),
    4: ("hash", lambda source: ((name, source.string()) for name in _strings(source))),
    5: ("zset", _zset),
    10: ("list", lambda source: zip(read_ziplist(source))),
    11: ("set", lambda source: zip(read_intset(source))),
    12: ("zset", lambda source: _packed_zset(source, read_ziplist(source))),
    13: ("hash", lambda source: _grouped(source, read_ziplist(source), 2)),
    14: ("list", lambda source: zip(_quicklist(source))),
    16: ("hash", lambda source: _grouped(source, read_listpack(source), 2)),
    17: ("zset", lambda source: _packed_zset(source, read_listpack(source))),
    18: ("list", lambda source: zip(_quicklist_2(source))),
    20: ("set", lambda source: zip(read_listpack(source))),
    24: ("hash", _expiring_hash),
    25: ("hash", _expiring_packed_hash),
}
"""The type and the parser of each encoding of a collection, by RDB type code."""
