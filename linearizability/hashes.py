"""The checker's model of Redis' hash commands. It shares no code with the store that it checks."""

from collections.abc import Callable, Sequence
from typing import Final, TypeAlias

from linearizability.matchers import AllOf, SomeOf

Fields: TypeAlias = dict[bytes, bytes]


def _hset(fields: Fields, arguments: Sequence[bytes]) -> object:
    new = dict(zip(arguments[::2], arguments[1::2], strict=True))
    added = len(new.keys() - fields.keys())
    fields.update(new)
    return added


def _hsetnx(fields: Fields, arguments: Sequence[bytes]) -> object:
    field, value = arguments
    if field in fields:
        return 0
    fields[field] = value
    return 1


def _hdel(fields: Fields, arguments: Sequence[bytes]) -> object:
    return sum(fields.pop(field, None) is not None for field in arguments)


def _hincrby(fields: Fields, arguments: Sequence[bytes]) -> object:
    field, by = arguments
    total = int(fields.get(field, b"0")) + int(by)
    fields[field] = b"%d" % total
    return total


def _hincrbyfloat(fields: Fields, arguments: Sequence[bytes]) -> object:
    """Model HINCRBYFLOAT; correct only for sums that a float represents exactly."""
    field, by = arguments
    fields[field] = f"{float(fields.get(field, b'0')) + float(by):.17g}".encode()
    return fields[field]


def _hrandfield(fields: Fields, arguments: Sequence[bytes]) -> object:
    count = int(arguments[0]) if arguments else None
    return SomeOf(parts=tuple(fields.items()) if len(arguments) > 1 else tuple(fields), count=count)


ON_HASHES: Final[dict[bytes, Callable[[Fields, Sequence[bytes]], object]]] = {
    b"HSET": _hset,
    b"HSETNX": _hsetnx,
    b"HGET": lambda fields, arguments: fields.get(arguments[0]),
    b"HMGET": lambda fields, arguments: tuple(map(fields.get, arguments)),
    b"HGETALL": lambda fields, _: AllOf(parts=tuple(fields.items())),
    b"HDEL": _hdel,
    b"HEXISTS": lambda fields, arguments: int(arguments[0] in fields),
    b"HKEYS": lambda fields, _: AllOf(parts=tuple(fields)),
    b"HVALS": lambda fields, _: AllOf(parts=tuple(fields.values())),
    b"HLEN": lambda fields, _: len(fields),
    b"HSTRLEN": lambda fields, arguments: len(fields.get(arguments[0], b"")),
    b"HINCRBY": _hincrby,
    b"HINCRBYFLOAT": _hincrbyfloat,
    b"HRANDFIELD": _hrandfield,
    b"HSCAN": lambda fields, _: AllOf(parts=tuple(fields.items())),
}
"""Hash command models by name. Each updates the fields in place, and returns the expected reply or a matcher."""

CHANGE_HASHES: Final = frozenset({b"HSET", b"HSETNX", b"HDEL", b"HINCRBY", b"HINCRBYFLOAT"})
TELL_PAIRS: Final = frozenset({b"HGETALL", b"HSCAN"})
"""The commands that always reply with field-value pairs. HRANDFIELD does so only with WITHVALUES."""
