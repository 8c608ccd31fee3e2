"""The names of a list's elements, which are in its order: there is always room before, behind and between them.

A name is a number of 16 hexadecimal digits; one that had to fit between two neighbours has four digits more, or eight,
and so on. Such a part never ends with zeros, so that something fits before it, too.
"""

from typing import Final

_HEAD: Final = 16
_PART: Final = 4
FIRST: Final = f"{1 << 63:016x}"
"""That of an element which is alone; half of all numbers lie on each side."""


def step(name: str, by: int) -> str:
    """A name so many numbers further on, whatever lies between."""
    return f"{int(name[:_HEAD], 16) + by:016x}"


def between(low: str, high: str, *, leaves_room_above: bool) -> str:
    """A name between two neighbours, close to one of them: others may follow between it and the other one."""
    return _above(low, high) if leaves_room_above else _below(low, high)


def _above(low: str, high: str) -> str:
    """The first place behind `low`."""
    if len(low) == _HEAD:
        after = step(low, 1)
    else:
        after = low if low.endswith("ffff") else f"{low[:-_PART]}{int(low[-_PART:], 16) + 1:04x}"
    if low < after < high:
        return after
    while low + "0001" >= high:
        low += "0000"
    return low + "0001"


def _below(low: str, high: str) -> str:
    """The last place before `high`."""
    before = step(high, -1) if len(high) == _HEAD else f"{high[:-_PART]}{int(high[-_PART:], 16) - 1:04x}"
    if low < before and (len(high) == _HEAD or not before.endswith("0000")):
        return before
    before += "ffff"
    while before <= low:
        before += "ffff"
    return before
