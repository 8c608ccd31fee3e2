"""Sorted set scores: 64-bit floats, parsed as by C's `strtod`, and formatted as in Redis 7.2."""

import math
import re
from typing import Final

from msgspec import Struct

from kvstore.execution.errors import CommandError
from protocol.resp import replies
from protocol.resp.replies import Protocol

_DECIMAL: Final = re.compile(r"[+-]?(?P<digits>[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]+)?")
_HEXADECIMAL: Final = re.compile(
    r"[+-]?0[xX](?P<digits>[0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)(?:[pP][+-]?[0-9]+)?"
)
_INFINITE: Final = re.compile(r"(?P<sign>[+-]?)(?:inf|infinity)", re.IGNORECASE | re.ASCII)
PLAIN_DIGITS_MAX: Final = 300
"""A number of digits that cannot overflow a float."""
SPACE: Final = " \t\n\v\f\r"

NOT_A_FLOAT: Final = "ERR value is not a valid float"
NOT_A_BOUND: Final = "ERR min or max is not a float"


class Bound(Struct, frozen=True):
    """One end of a score range; it is exclusive if `is_open`."""

    score: float
    is_open: bool


def _parse_float(text: str) -> tuple[float, bool] | None:
    """Parse a float, and report whether it overflowed or underflowed 64 bits. Return None if the text is no number."""
    if text.isdecimal() and len(text) <= PLAIN_DIGITS_MAX:  # the most common form; Latin-1 has no other digits
        return float(text), False
    if infinite := _INFINITE.fullmatch(text):
        return (-math.inf if infinite["sign"] == "-" else math.inf), False
    if found := _DECIMAL.fullmatch(text):
        number = float(text)
    elif found := _HEXADECIMAL.fullmatch(text):
        try:
            number = float.fromhex(text)
        except OverflowError:
            number = -math.inf if text[0] == "-" else math.inf
    else:
        return None
    is_lost = math.isinf(number) or (number == 0 and found["digits"].strip("0.") != "")
    return number + 0.0, is_lost  # normalizes -0.0 to 0.0


def parse_score(text: str, error: str = NOT_A_FLOAT) -> float:
    """Parse a score argument, or raise `CommandError` with the given text."""
    found = _parse_float(text)
    if found is None or found[1]:
        raise CommandError(error)
    return found[0]


def parse_bound(text: str) -> Bound:
    """Parse a bound of a score range, such as `1.5` or `(1.5`. An empty number counts as zero, as in C."""
    text = text.partition("\0")[0]
    number = text.removeprefix("(").lstrip(SPACE)
    found = _parse_float(number) if number else (0.0, False)
    if found is None:
        raise CommandError(NOT_A_BOUND)
    return Bound(found[0], text.startswith("("))


def format_score(number: float) -> str:
    """Format a score for records and replies; the text round-trips exactly."""
    return replies.double_text(number + 0.0)


def score_reply(text: str, protocol: Protocol) -> str:
    """Encode a formatted score as a reply: a bulk string in RESP2, a double in RESP3."""
    return replies.bulk(text) if protocol == 2 else f",{text}\r\n"
