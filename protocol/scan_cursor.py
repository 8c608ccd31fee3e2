"""The `SCAN` order: names are ordered by hash, so a cursor survives inserts and deletes, and works on every replica."""

from bisect import bisect_left
from collections.abc import Collection, Iterable
from functools import lru_cache
from operator import itemgetter
from typing import Final
from zlib import crc32

SCAN_POSITIONS: Final = 2**32
"""The number of scan positions; a name's position is its CRC-32."""

_NAME: Final = itemgetter(1)
_SAMPLE: Final = 8
_CACHED_SHARDS: Final = 64
_CACHED_NAMES_MIN: Final = 100
_CACHED_BYTES_MAX: Final = 64_000
"""The number of shards whose positions are kept for their next pages, and the bounds of such a shard's names."""


def scan_position(name: str) -> int:
    """Return a name's position in the scan order."""
    return crc32(name.encode("latin-1"))


def scan(shards: Iterable[Collection[str]], start: int, count: int) -> tuple[list[str], int]:
    """Return at least `count` names (or all that remain) from scan position `start` on, and the next position.

    Each shard holds the names of one range of positions, and the shards come in ascending order. Names with the same
    position are always returned together. `count` must be positive.
    """
    found: list[str] = []
    cached_min = max(_CACHED_NAMES_MIN, 2 * count)
    for shard in shards:
        if len(shard) >= cached_min and sum(map(len, shard)) <= _CACHED_BYTES_MAX:
            ahead = _first_names(tuple(shard), start, count)
        else:
            ahead = sorted([(at, name) for name in shard if (at := crc32(name.encode("latin-1"))) >= start])
        if len(found) + len(ahead) >= count:
            after = ahead[count - len(found) - 1][0] + 1
            end = bisect_left(ahead, (after,))
            return [*found, *map(_NAME, ahead[:end])], ahead[end][0] if end < len(ahead) else after
        found += map(_NAME, ahead)
    return found, SCAN_POSITIONS


def _first_names(names: tuple[str, ...], start: int, count: int) -> list[tuple[int, str]]:
    """Return the sorted positions and names from `start` on: all, or `count` and at least one at a later position."""
    positions = _positions(names)
    sample = positions[:_SAMPLE]  # positions are spread evenly, so this window nearly always has enough
    end = start + (max(sample) - min(sample)) * (2 * count + _SAMPLE) // len(names)
    near = sorted([(at, names[number]) for number, at in enumerate(positions) if start <= at < end])
    if len(near) > count and near[count - 1][0] < near[-1][0]:
        return near
    return sorted([pair for pair in zip(positions, names, strict=True) if pair[0] >= start])


@lru_cache(maxsize=_CACHED_SHARDS)
def _positions(names: tuple[str, ...]) -> list[int]:
    encoded = "\n".join(names).encode("latin-1").split(b"\n")  # faster than encoding each name
    return list(map(crc32, encoded) if len(encoded) == len(names) else map(scan_position, names))
