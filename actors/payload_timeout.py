"""Timeout extensions for sending or storing payloads that are larger than a datagram."""

from typing import Final

from messages.framing import UDP

DATAGRAM_CHARACTERS: Final = UDP.frame_bytes_max
CHARACTERS_PER_S_MIN: Final = 10_000_000
"""Lowest throughput assumed for a network or disk, in characters per second."""


def excess_characters(characters: int) -> int:
    """Return the part of a payload's size that exceeds one datagram. Over UDP it is 0, so timeouts stay as set."""
    return max(characters - DATAGRAM_CHARACTERS, 0)


def extra_timeout_s(beyond: int) -> float:
    """Return the extra time in seconds allowed for `beyond` characters in excess of one datagram."""
    return beyond / CHARACTERS_PER_S_MIN
