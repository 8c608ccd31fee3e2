"""An order that stands still while names come and go: the same on every replica, whatever else is there."""

from collections.abc import Iterable
from typing import Final
from zlib import crc32

SCAN_POSITIONS: Final = 2**32
"""A name's place in the order is a hash of it."""


def scan_position(name: str) -> int:
    """Where a name stands in the order."""
    return crc32(name.encode("latin-1"))


def scan(shelves: Iterable[Iterable[str]], start: int, count: int) -> tuple[list[str], int]:
    """The names from the place `start` on, at least `count` if there are so many; and the place behind them.

    Each shelf has the names of a range of places, and the next one those behind it. Names of the same place are not
    separated.
    """
    found: list[str] = []
    last = start - 1
    for shelf in shelves:
        for at, name in sorted((scan_position(name), name) for name in shelf):
            if len(found) >= count and at != last:
                return found, at
            if at >= start:
                found.append(name)
                last = at
        if len(found) >= count:
            return found, last + 1
    return found, SCAN_POSITIONS
