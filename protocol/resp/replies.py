"""Reply encoders for RESP2 and RESP3. Replies are Latin-1 strings, with one character per byte.

An encoder that depends on the protocol version takes it as its last argument. The items of an array, map or set must
already be encoded.
"""

import math
from collections.abc import Callable, Collection, Iterable, Mapping
from decimal import Decimal
from typing import Final, Literal, TypeAlias

from messages.kvstore.sizes import PART_BYTES_MAX
from util.work import BYTES_PER_UNIT, WORK

Protocol: TypeAlias = Literal[2, 3]
"""The RESP version that a client has negotiated."""

OK: Final = "+OK\r\n"
QUEUED: Final = "+QUEUED\r\n"
REPLY_TOO_LARGE: Final = f"ERR reply is too large (maximum {PART_BYTES_MAX} bytes); nothing was changed"
_FEW: Final = 1000
_BULK_FRAME_BYTES: Final = len("$48000000\r\n\r\n")
_LINE_ENDS: Final = str.maketrans("\r\n", "  ")


class TooLargeError(Exception):
    """The changes or the reply of a request exceed the size of a message between nodes; the whole request fails."""


class ReplyTooLargeError(TooLargeError):
    """The reply of a request is too large."""

    def __init__(self) -> None:
        super().__init__(REPLY_TOO_LARGE)


def simple(text: str) -> str:
    """Encode a simple string, such as a status; it must not contain line breaks."""
    return f"+{text}\r\n"


def error(text: str) -> str:
    """Encode an error. The first word is the error code; line breaks are replaced by spaces."""
    return f"-{text.translate(_LINE_ENDS)}\r\n"


def integer(number: int) -> str:
    """Encode a signed 64-bit integer."""
    return f":{number}\r\n"


def bulk(text: str) -> str:
    """Encode a binary-safe bulk string."""
    return f"${len(text)}\r\n{text}\r\n"


def null(protocol: Protocol) -> str:
    """Encode a missing value: the null bulk string in RESP2, null in RESP3."""
    return "$-1\r\n" if protocol == 2 else "_\r\n"


def null_array(protocol: Protocol) -> str:
    """Encode a missing array: the null array in RESP2, null in RESP3."""
    return "*-1\r\n" if protocol == 2 else "_\r\n"


def bulk_or_null(text: str | None, protocol: Protocol) -> str:
    """Encode a bulk string, or null if `text` is None."""
    return null(protocol) if text is None else bulk(text)


def array(items: Collection[str]) -> str:
    """Encode an array of already encoded items."""
    return f"*{len(items)}\r\n{''.join(items)}"


def bounded(parts: Iterable[str], error: Callable[[], TooLargeError] = ReplyTooLargeError) -> list[str]:
    """Collect the parts of a reply, raising `TooLargeError` as soon as they exceed the maximum reply size."""
    made: list[str] = []
    size = 0
    for part in parts:
        size += len(part)
        if size > PART_BYTES_MAX:
            WORK.units += size // BYTES_PER_UNIT
            raise error()
        made.append(part)
    WORK.units += len(made)
    return made


def bounded_array(parts: Iterable[str]) -> str:
    """Encode an array reply, raising `TooLargeError` if it exceeds the maximum reply size."""
    return array(bounded(parts))


def bounded_bulks(texts: Collection[str]) -> list[str]:
    """Encode bulk strings as `bounded` would collect them, but faster if they are few and far below the maximum."""
    if len(texts) > _FEW or sum(map(len, texts)) + _FEW * _BULK_FRAME_BYTES > PART_BYTES_MAX:
        return bounded(map(bulk, texts))
    WORK.units += len(texts)
    return [f"${len(text)}\r\n{text}\r\n" for text in texts]


def unordered(items: Collection[str], protocol: Protocol) -> str:
    """Encode a set; in RESP2, an array."""
    return f"{'*' if protocol == 2 else '~'}{len(items)}\r\n{''.join(items)}"


def mapping(pairs: Collection[tuple[str, str]], protocol: Protocol) -> str:
    """Encode a map; in RESP2, a flat array of alternating names and values."""
    head = f"*{2 * len(pairs)}" if protocol == 2 else f"%{len(pairs)}"
    return f"{head}\r\n{''.join(name + value for name, value in pairs)}"


def bounded_mapping(pairs: Iterable[tuple[str, str]], protocol: Protocol) -> str:
    """Encode a map of plain strings, raising `TooLargeError` if it exceeds the maximum reply size."""
    parts = bounded(f"${len(name)}\r\n{name}\r\n${len(value)}\r\n{value}\r\n" for name, value in pairs)
    head = f"*{2 * len(parts)}" if protocol == 2 else f"%{len(parts)}"
    return f"{head}\r\n{''.join(parts)}"


def named(fields: Mapping[str, str], protocol: Protocol) -> str:
    """Encode a map from plain names to values that are already encoded."""
    return mapping([(bulk(name), value) for name, value in fields.items()], protocol)


def double(number: float, protocol: Protocol) -> str:
    """Encode a double; in RESP2, a bulk string."""
    text = double_text(number)
    return bulk(text) if protocol == 2 else f",{text}\r\n"


def double_text(number: float) -> str:
    """Format a double as Redis 7.2 does: with the fewest digits that round-trip, and with an exponent if a plain
    number would be long.
    """
    if number % 1 == 0 and abs(number) <= 2**62:
        return str(int(number))
    if not math.isfinite(number):
        return repr(number)
    mantissa, _, power = repr(number).partition("e")
    decimals = len(mantissa.partition(".")[2]) - int(power or 0)
    if not power and (decimals < 7 or 1e-3 <= abs(number) < 1e4):
        return mantissa
    return format(Decimal(repr(number)), "f" if -8 < decimals < 7 else "e")


def verbatim(text: str, protocol: Protocol) -> str:
    """Encode a verbatim string, which clients display unescaped; in RESP2, a bulk string."""
    return bulk(text) if protocol == 2 else f"={len(text) + 4}\r\ntxt:{text}\r\n"


def push(items: Collection[str], protocol: Protocol) -> str:
    """Encode an out-of-band push, such as a pub/sub message; in RESP2, an array."""
    return f"{'*' if protocol == 2 else '>'}{len(items)}\r\n{''.join(items)}"
