"""Answers as text, a character a byte: RESP2, and RESP3 where they differ.

What depends on the protocol takes it as its last argument; parts of an array, a map or a set are answers themselves.
"""

import math
from collections.abc import Collection
from typing import Final, Literal, TypeAlias

Protocol: TypeAlias = Literal[2, 3]
"""The version of RESP that a client has asked for."""

OK: Final = "+OK\r\n"
QUEUED: Final = "+QUEUED\r\n"
_LINE_ENDS: Final = str.maketrans("\r\n", "  ")


def simple(text: str) -> str:
    """Answer a word of the server's own."""
    return f"+{text}\r\n"


def error(text: str) -> str:
    """Refuse; the first word says what kind of error it is, and the text stays in one line."""
    return f"-{text.translate(_LINE_ENDS)}\r\n"


def integer(number: int) -> str:
    """Answer an integer of 64 bits."""
    return f":{number}\r\n"


def bulk(text: str) -> str:
    """Answer any bytes."""
    return f"${len(text)}\r\n{text}\r\n"


def null(protocol: Protocol) -> str:
    """Answer that there is no value."""
    return "$-1\r\n" if protocol == 2 else "_\r\n"


def null_array(protocol: Protocol) -> str:
    """Answer that there is no array."""
    return "*-1\r\n" if protocol == 2 else "_\r\n"


def bulk_or_null(text: str | None, protocol: Protocol) -> str:
    """Answer a value that may be missing."""
    return null(protocol) if text is None else bulk(text)


def array(items: Collection[str]) -> str:
    """Answer several, in order."""
    return f"*{len(items)}\r\n{''.join(items)}"


def unordered(items: Collection[str], protocol: Protocol) -> str:
    """Answer a set; in RESP2 an array."""
    return f"{'*' if protocol == 2 else '~'}{len(items)}\r\n{''.join(items)}"


def mapping(pairs: Collection[tuple[str, str]], protocol: Protocol) -> str:
    """Answer a map; in RESP2 an array of names and values in turns."""
    head = f"*{2 * len(pairs)}" if protocol == 2 else f"%{len(pairs)}"
    return f"{head}\r\n{''.join(name + value for name, value in pairs)}"


def boolean(value: bool, protocol: Protocol) -> str:
    """Answer yes or no; in RESP2 one or zero."""
    if protocol == 2:
        return integer(int(value))
    return "#t\r\n" if value else "#f\r\n"


def double(number: float, protocol: Protocol) -> str:
    """Answer a floating-point number; in RESP2 its text."""
    text = _double_text(number)
    return bulk(text) if protocol == 2 else f",{text}\r\n"


def _double_text(number: float) -> str:
    """Redis writes `inf`, `-inf` and `nan`, whole numbers without a point, and others so that they are read back."""
    if math.isfinite(number) and number == int(number) and abs(number) < 1e17:
        return str(int(number))
    return repr(number)


def big_number(number: int, protocol: Protocol) -> str:
    """Answer an integer of any size; in RESP2 its text."""
    return bulk(str(number)) if protocol == 2 else f"({number}\r\n"


def verbatim(text: str, protocol: Protocol) -> str:
    """Answer text that is to be shown as it is; in RESP2 like any other."""
    return bulk(text) if protocol == 2 else f"={len(text) + 4}\r\ntxt:{text}\r\n"


def push(items: Collection[str], protocol: Protocol) -> str:
    """Tell what was not asked for; in RESP2 an array."""
    return f"{'*' if protocol == 2 else '>'}{len(items)}\r\n{''.join(items)}"
