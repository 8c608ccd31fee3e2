"""Whole RDB files: how to build one, its values as comparable lists, and the property that holds for any input."""

from kvstore.rdb.model import Key, Library, UnsupportedError, Value
from kvstore.rdb.primitives import RdbError, Source
from kvstore.rdb.reader import read_file
from kvstore.rdb.writer import FIELD_TTL_VERSION, encode_file


def parsed(data: bytes) -> list[Key | Library | tuple[str, str]]:
    """Return the contents of a file. An unsupported key appears as its name and the reason."""
    found = []
    for each in read_file(Source(data)):
        try:
            found.append(each._replace(value=listed(each.value)) if isinstance(each, Key) else each)
        except UnsupportedError as error:
            found.append((each.name, str(error)))
    return found


def listed(value: Value) -> Value:
    return value._replace(items=list(value.items))


def check_any_input(data: bytes) -> None:
    """Input is either rejected with an offset inside it, or its contents survive being written and read again."""
    offset, contents = 0, []
    try:
        contents = [each for each in parsed(data) if isinstance(each, Key | Library)]
    except RdbError as error:
        offset = error.offset
    assert 0 <= offset <= len(data)
    assert parsed(b"".join(encode_file(contents, FIELD_TTL_VERSION))) == contents


def comparable(value: Value) -> Value:
    items = [(float(item[0]), item[1]) if value.type == "zset" else item for item in value.items]
    return value._replace(items=items if value.type in {"list", "stream"} else sorted(items))


def file_of(body: bytes, header: bytes = b"REDIS0009") -> bytes:
    """Return a file whose checksum is turned off."""
    return header + body + b"\xff" + bytes(8)
