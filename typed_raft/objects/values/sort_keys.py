"""The keys of a SortedMap as Latin-1 text that sorts as the keys do in Python. Stored indexes depend on this format.

Equal keys, such as `1`, `1.0` and `Decimal("1.00")`, have the same sort key, and none is a prefix of another. The first
character names the keys that can be compared with each other.
"""

from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Final
from uuid import UUID

from protocol.objects import NAME_SEPARATOR

AFTER: Final = NAME_SEPARATOR + "\xff"
"""A suffix that moves a sort key behind its own member of an index. By itself, it follows all members."""

_INVERTED: Final = {code: 255 - code for code in range(256)}
_MICROSECOND: Final = timedelta(microseconds=1)


def sort_key(key: object) -> str:  # noqa: PLR0911  # one for each type
    """Encode a key or a bound. Raises TypeError if its type has no order, and ValueError for NaN."""
    match key:
        case str():
            return "s" + _terminated(str.encode(key, "utf-8", "surrogatepass"))
        case int() | float() | Decimal():
            return "n" + _number(key if isinstance(key, Decimal) else Decimal.from_float(key))
        case tuple():
            return "(" + "".join(map(sort_key, key)) + "\0"
        case bytes():
            return "b" + _terminated(key)
        case datetime() | time():
            days, tag = (key.toordinal(), "m") if isinstance(key, datetime) else (0, "t")
            local = timedelta(days, 3600 * key.hour + 60 * key.minute + key.second, key.microsecond)
            offset = key.utcoffset()
            return (tag if offset is None else tag.upper()) + _integer(
                (local - (offset or timedelta())) // _MICROSECOND
            )
        case date():
            return "d" + _integer(key.toordinal())
        case timedelta():
            return "p" + _integer(key // _MICROSECOND)
        case UUID():
            return "u" + key.hex
        case _:
            raise TypeError(f"The keys of a SortedMap cannot be compared with {key!r:.100}.")


def check_comparable(key: object, other: object) -> None:
    """Raise TypeError if two keys or their parts have no order, as a naive time and an aware one."""
    if isinstance(key, tuple) and isinstance(other, tuple):
        for part, other_part in zip(key, other, strict=False):
            check_comparable(part, other_part)
    elif sort_key(key)[0] != sort_key(other)[0]:
        raise TypeError(f"{key!r:.100} cannot be compared with {other!r:.100} in the keys of this SortedMap.")


def _terminated(data: bytes) -> str:
    return data.decode("latin-1").replace("\0", "\0\2") + "\0\1"


def _integer(number: int) -> str:
    """Encode an integer of less than 100 digits: its sign and length, and its digits."""
    digits = str(abs(number))
    text = chr(0x80 + len(digits)) + digits
    return text.translate(_INVERTED) if number < 0 else text


def _number(number: Decimal) -> str:
    """Encode a number exactly: its sign, the exponent of its first digit, and its significant digits."""
    if number.is_nan():
        raise ValueError("NaN has no order, so it cannot be a key or bound of a SortedMap.")
    if number.is_zero():
        return "0"
    digits = "".join(map(str, number.as_tuple().digits)).rstrip("0")
    size = "\xff" if number.is_infinite() else f"{_integer(number.adjusted())}{digits}\0"
    return "-" + size.translate(_INVERTED) if number.is_signed() else ">" + size
