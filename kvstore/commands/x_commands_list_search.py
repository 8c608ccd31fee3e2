"""LPOS, which has options of its own."""

from itertools import islice
from typing import Final

from kvstore.commands.lists import found
from kvstore.execution import collections
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal, whole
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import LIST
from kvstore.resp import replies
from kvstore.resp.text import INTEGER_MAX, folded, integer

_ZERO: Final = (
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
    "or use negative to start from the end of the list"
)


def lpos(state: State, arguments: tuple[str, ...]) -> Outcome:
    """LPOS key element [RANK rank] [COUNT matches] [MAXLEN length]: where it is; a count of 0 is all, a length, too."""
    _, key, word, *options = arguments
    rank, count, looks = 1, -1, 0
    for name, value in zip(options[::2], (*options[1::2], None), strict=False):
        match folded(name):
            case "rank" if value is not None:
                rank = _rank(value)
            case "count" if value is not None:
                count = _positive(value, "COUNT")
            case "maxlen" if value is not None:
                looks = _positive(value, "MAXLEN")
            case _:
                raise Refusal(SYNTAX)
    there = collections.under(state, key, LIST)
    matches = (at for at, _ in found(there, word, is_backwards=rank < 0, looks=looks or there.count))
    some = islice(matches, abs(rank) - 1, None)
    if count < 0:
        at = next(some, None)
        return (replies.null(state.protocol) if at is None else replies.integer(at)), UNCHANGED
    return replies.array([replies.integer(at) for at in islice(some, count or None)]), UNCHANGED


def _rank(text: str) -> int:
    rank = whole(text)
    if rank < -INTEGER_MAX:
        return -1  # C has no positive number for it, and takes the first match
    if not rank:
        raise Refusal(_ZERO)
    return rank


def _positive(text: str, name: str) -> int:
    number = integer(text)
    if number is None or number < 0:
        raise Refusal(f"ERR {name} can't be negative")
    return number
