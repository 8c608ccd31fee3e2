"""The `SCAN` order: names are ordered by hash, so a cursor survives inserts and deletes, and works on every replica."""

from collections.abc import Iterable
from typing import Final
from zlib import crc32

SCAN_POSITIONS: Final = 2**32
"""The number of scan positions; a name's position is its CRC-32."""


def scan_position(name: str) -> int:
    """Return a name's position in the scan order."""
    return crc32(name.encode("latin-1"))


def scan(shards: Iterable[Iterable[str]], start: int, count: int) -> tuple[list[str], int]:
    """Return at least `count` names (or all that remain) from scan position `start` on, and the next position.

    Each shard holds the names of one range of positions, and the shards come in ascending order. Names with the same
    position are always returned together.
    """
    found: list[str] = []
    last = start - 1
    for shard in shards:
        for at, name in sorted([(crc32(name.encode("latin-1")), name) for name in shard]):
            if len(found) >= count and at != last:
                return found, at
            if at >= start:
                found.append(name)
                last = at
        if len(found) >= count:
            return found, last + 1
    return found, SCAN_POSITIONS
