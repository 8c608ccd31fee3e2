"""`INCRBYFLOAT` arithmetic as in Redis: 80-bit `long double` precision, printed with 17 decimal places."""

import re
from fractions import Fraction
from typing import Final

from kvstore.execution.errors import CommandError
from protocol.resp.text import ascii_lower

_NUMBER: Final = re.compile(r"[+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]{1,4})?")
_TEXT_MAX: Final = 4000
_SIGNIFICANT_BITS: Final = 64
_DECIMALS: Final = 17
_LEAST: Final = Fraction(1, 2**16446)
_GREATEST: Final = 2**16384
"""The range of magnitudes of an 80-bit float."""
_LIMIT: Final = 10**4000
"""Upper bound on the magnitude of a sum, because the reply spells out every digit."""

NOT_A_NUMBER: Final = "ERR value is not a valid float"
_NOT_FINITE: Final = "ERR increment would produce NaN or Infinity"


def add(text: str | None, increment: str, not_a_number: str) -> str:
    """Add `increment` to a stored number (None counts as 0). `not_a_number` is the error if `text` is no number."""
    old = Fraction(0) if text is None else _parse(text, not_a_number)
    total = _rounded(old + _parse(increment, NOT_A_NUMBER))
    if abs(total) >= _LIMIT:
        raise CommandError(_NOT_FINITE)
    return _format(total)


def check_increment(increment: str) -> None:
    """Raise `CommandError` unless the increment is a finite number."""
    if _is_infinite(increment):
        raise CommandError("ERR value is NaN or Infinity")
    _parse(increment, NOT_A_NUMBER)


def _is_infinite(text: str) -> bool:
    return ascii_lower(text).lstrip("+-") in {"inf", "infinity"}


def _parse(text: str, not_a_number: str) -> Fraction:
    """Parse a decimal number, rounded to the nearest 80-bit float."""
    if _is_infinite(text):
        raise CommandError(_NOT_FINITE)
    number = Fraction(text) if len(text) <= _TEXT_MAX and _NUMBER.fullmatch(text) else None
    if number is None or (number and not _LEAST <= abs(number) < _GREATEST):
        raise CommandError(not_a_number)
    return _rounded(number)


def _rounded(number: Fraction) -> Fraction:
    """Round to 64 significant bits, with ties to even."""
    if not number:
        return number
    exponent = number.numerator.bit_length() - number.denominator.bit_length() - _SIGNIFICANT_BITS
    if abs(number) >= Fraction(2) ** (exponent + _SIGNIFICANT_BITS):
        exponent += 1
    unit = Fraction(2) ** exponent
    return round(number / unit) * unit


def _format(number: Fraction) -> str:
    """Format a number with up to 17 decimal places and no trailing zeros."""
    digits = str(round(abs(number) * 10**_DECIMALS)).zfill(_DECIMALS + 1)
    text = f"{digits[:-_DECIMALS]}.{digits[-_DECIMALS:]}".rstrip("0").rstrip(".")
    return f"-{text}" if number < 0 and text != "0" else text
