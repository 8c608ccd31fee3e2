"""The Lua `bit` library: bitwise operations on signed 32-bit integers, for which Lua 5.1 has no operators."""

import struct
from collections.abc import Callable, Mapping
from functools import reduce
from operator import and_, or_, xor
from typing import Final

_ALL: Final = 0xFFFFFFFF
_BITS: Final = 32


_SHIFTED: Final = 2.0**52 + 2.0**51
"""Adding this constant to a double leaves its rounded integer value in the low bits of the mantissa."""


def _unsigned(number: float) -> int:
    """Return the low 32 bits of a number, rounded to the nearest integer with ties to even.

    From 2^51 on, other bits end up in that position; Redis uses them as they are, and so does this.
    """
    bits: int = struct.unpack("<Q", struct.pack("<d", number + _SHIFTED))[0]
    return bits & _ALL


def _signed(number: int) -> int:
    number &= _ALL
    return number - 2**_BITS if number >= 2 ** (_BITS - 1) else number


def _variadic(join: Callable[[int, int], int]) -> Callable[..., int]:
    return lambda *numbers: _signed(reduce(join, map(_unsigned, numbers)))


def _shift(move: Callable[[int, int], int]) -> Callable[..., int]:
    return lambda number, by, *_: _signed(move(_unsigned(number), _unsigned(by) % _BITS))


def _hexadecimal(number: float, digits: float = 8, *_: float) -> str:
    """Implement `bit.tohex`: the last `digits` hex digits, in upper case if `digits` is negative."""
    count = _signed(_unsigned(digits))
    text = f"{_unsigned(number):08x}"[8 - min(abs(count), 8) :]
    return text.upper() if count < 0 else text


FUNCTIONS: Final[Mapping[str, Callable[..., int | str]]] = {
    "tobit": lambda number, *_: _signed(_unsigned(number)),
    "bnot": lambda number, *_: _signed(~_unsigned(number)),
    "band": _variadic(and_),
    "bor": _variadic(or_),
    "bxor": _variadic(xor),
    "lshift": _shift(lambda number, by: number << by),
    "rshift": _shift(lambda number, by: number >> by),
    "arshift": _shift(lambda number, by: _signed(number) >> by),
    "rol": _shift(lambda number, by: number << by | number >> (_BITS - by)),
    "ror": _shift(lambda number, by: number >> by | number << (_BITS - by)),
    "bswap": lambda number, *_: _signed(int.from_bytes(_unsigned(number).to_bytes(4, "little"), "big")),
    "tohex": _hexadecimal,
}
"""The functions of the `bit` library, by name. `sandbox.lua` checks the number and types of their arguments."""
