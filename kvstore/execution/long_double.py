"""Sums as Redis has them, which counts in floating-point numbers of 80 bits and writes 17 digits."""

import re
from fractions import Fraction
from typing import Final

from kvstore.execution.errors import CommandError
from kvstore.resp.text import ascii_lower

_NUMBER: Final = re.compile(r"[+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:[eE][+-]?[0-9]{1,4})?")
_TEXT_MAX: Final = 4000
_SIGNIFICANT_BITS: Final = 64
_DECIMALS: Final = 17
_LEAST: Final = Fraction(1, 2**16446)
_GREATEST: Final = 2**16384
"""What 80 bits can hold."""
_LIMIT: Final = 10**4000
"""Sums go no further, for each digit is in the answer."""

NOT_A_NUMBER: Final = "ERR value is not a valid float"
_NO_SUM: Final = "ERR increment would produce NaN or Infinity"


def added(text: str | None, increment: str, not_a_number: str) -> str:
    """The sum of two numbers, the first of which is 0 where there is none; `not_a_number` is said when it is none."""
    old = Fraction(0) if text is None else _number(text, not_a_number)
    total = _rounded(old + _number(increment, NOT_A_NUMBER))
    if abs(total) >= _LIMIT:
        raise CommandError(_NO_SUM)
    return _text(total)


def check(increment: str) -> None:
    """Refuse what cannot be added to anything, whatever that is."""
    if _is_infinite(increment):
        raise CommandError("ERR value is NaN or Infinity")
    _number(increment, NOT_A_NUMBER)


def _is_infinite(text: str) -> bool:
    return ascii_lower(text).lstrip("+-") in {"inf", "infinity"}


def _number(text: str, not_a_number: str) -> Fraction:
    """What a text stands for, as near as 80 bits come to it."""
    if _is_infinite(text):
        raise CommandError(_NO_SUM)
    number = Fraction(text) if len(text) <= _TEXT_MAX and _NUMBER.fullmatch(text) else None
    if number is None or (number and not _LEAST <= abs(number) < _GREATEST):
        raise CommandError(not_a_number)
    return _rounded(number)


def _rounded(number: Fraction) -> Fraction:
    """The nearest number whose significant digits are 64 bits; of two, the even one."""
    if not number:
        return number
    exponent = number.numerator.bit_length() - number.denominator.bit_length() - _SIGNIFICANT_BITS
    if abs(number) >= Fraction(2) ** (exponent + _SIGNIFICANT_BITS):
        exponent += 1
    unit = Fraction(2) ** exponent
    return round(number / unit) * unit


def _text(number: Fraction) -> str:
    """Without zeros at the end."""
    digits = str(round(abs(number) * 10**_DECIMALS)).zfill(_DECIMALS + 1)
    text = f"{digits[:-_DECIMALS]}.{digits[-_DECIMALS:]}".rstrip("0").rstrip(".")
    return f"-{text}" if number < 0 and text != "0" else text
