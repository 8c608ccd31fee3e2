"""What has an order of its own: the members of sorted sets, by their scores, and the elements of lists."""

from collections.abc import Callable
from struct import Struct
from typing import Final, TypeAlias

from kvstore.keyspace.records import LIST, SORTED_SET

Rank: TypeAlias = Callable[[str, str], str]
"""From a member's name and what it holds to a text, which comes before those of all members behind it."""

SCORE_LENGTH: Final = 8
"""So many characters stand before the name in the rank of a member with a score."""
BEHIND: Final = "\uffff"
"""What begins with a text and ends with this comes behind all else that begins so."""

_NUMBER: Final = Struct(">d")
_BITS: Final = Struct(">Q")
_SIGN: Final = 1 << 63
_ALL: Final = (1 << 64) - 1


def score_rank(score: float) -> str:
    """What the ranks of all members with a score begin with: its bits, so that a greater score is a greater text."""
    bits: int = _BITS.unpack(_NUMBER.pack(score))[0]
    return _BITS.pack(bits ^ (_ALL if bits & _SIGN else _SIGN)).decode("latin-1")


def _by_score(name: str, content: str) -> str:
    return score_rank(float(content)) + name


def _by_name(name: str, content: str) -> str:  # noqa: ARG001 - as all ranks
    return name


_RANKS: Final[dict[str, Rank]] = {SORTED_SET: _by_score, LIST: _by_name}


def rank_of(owner: str) -> Rank | None:
    """How what belongs to an owner is put in order; None where it is in none."""
    return _RANKS.get(owner[:1])
