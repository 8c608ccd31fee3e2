"""The limit on the memory use of the data, and the headroom above it that lets scripts finish their work."""

from typing import Final

HEADROOM_BYTES_MIN: Final = 16_000_000
"""Minimum headroom in bytes: the last batch below the limit may itself exceed it by a few large values."""


def hard_limit(limit: int) -> int:
    """Return the bytes beyond which no script may increase the memory use: a tenth more than `limit`."""
    return limit + max(limit // 10, HEADROOM_BYTES_MIN)
