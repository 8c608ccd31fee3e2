"""The library `bit`: numbers of 32 bits with a sign, for which Lua 5.1 has no operators."""

import struct
from collections.abc import Callable, Mapping
from functools import reduce
from operator import and_, or_, xor
from typing import Final, TypeAlias

Numbers: TypeAlias = tuple[float, ...]

_ALL: Final = 0xFFFFFFFF
_BITS: Final = 32


_SHIFTED: Final = 2.0**52 + 2.0**51
"""The last bits of a double that is as large count ones."""


def _unsigned(number: float) -> int:
    """Its last 32 bits; what is between two whole numbers is the nearest, of two the even one.

    A number from 2^51 on has other bits at that place, and Redis takes what is there.
    """
    bits: int = struct.unpack("<Q", struct.pack("<d", number + _SHIFTED))[0]
    return bits & _ALL


def _signed(number: int) -> int:
    number &= _ALL
    return number - 2**_BITS if number >= 2 ** (_BITS - 1) else number


def _joined(join: Callable[[int, int], int]) -> Callable[..., int]:
    return lambda *numbers: _signed(reduce(join, map(_unsigned, numbers)))


def _moved(move: Callable[[int, int], int]) -> Callable[..., int]:
    return lambda number, by, *_: _signed(move(_unsigned(number), _unsigned(by) % _BITS))


def _hexadecimal(number: float, digits: float = 8, *_: float) -> str:
    """As many digits as asked for, from the last one on; in capitals when that is a negative number."""
    count = min(abs(_signed(_unsigned(digits))), 8)
    text = f"{_unsigned(number):08x}"[8 - count :]
    return text.upper() if digits < 0 else text


FUNCTIONS: Final[Mapping[str, Callable[..., int | str]]] = {
    "tobit": lambda number, *_: _signed(_unsigned(number)),
    "bnot": lambda number, *_: _signed(~_unsigned(number)),
    "band": _joined(and_),
    "bor": _joined(or_),
    "bxor": _joined(xor),
    "lshift": _moved(lambda number, by: number << by),
    "rshift": _moved(lambda number, by: number >> by),
    "arshift": _moved(lambda number, by: _signed(number) >> by),
    "rol": _moved(lambda number, by: number << by | number >> (_BITS - by)),
    "ror": _moved(lambda number, by: number >> by | number << (_BITS - by)),
    "bswap": lambda number, *_: _signed(int.from_bytes(_unsigned(number).to_bytes(4, "little"), "big")),
    "tohex": _hexadecimal,
}
"""By name; the numbers are as many as each takes."""
