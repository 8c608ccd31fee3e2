"""How much longer it may take to send, or to store, what is larger than any datagram."""

from typing import Final

from messages.framing import UDP

DATAGRAM_CHARACTERS: Final = UDP.frame_bytes_max
CHARACTERS_PER_S_MIN: Final = 10_000_000
"""A network, or a disk, may be so slow, in characters a second."""


def excess_characters(characters: int) -> int:
    """How many of them no datagram would take: so the contract's replica is as patient as its settings say."""
    return max(characters - DATAGRAM_CHARACTERS, 0)


def extra_timeout_s(beyond: int) -> float:
    """How much longer so many characters beyond a datagram's may take."""
    return beyond / CHARACTERS_PER_S_MIN
