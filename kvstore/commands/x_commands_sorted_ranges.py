"""Commands on ranges of sorted sets: by number, by score, or by name."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from kvstore.execution import collections, ranges, scores, x_commands_long_answers
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal, whole
from kvstore.execution.ranges import Span
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import Collection
from kvstore.keyspace.records import SORTED_SET
from kvstore.keyspace.sorted_index import Order
from kvstore.keyspace.x_commands_ranks import SCORE_LENGTH
from kvstore.resp import replies
from kvstore.resp.replies import Protocol
from kvstore.resp.text import folded

_SPANS: Final[Mapping[str, Callable[[str, str], Span]]] = {
    "": ranges.by_number,
    "byscore": ranges.by_score,
    "bylex": ranges.by_name,
}
_FORMS: Final = {
    "zrevrange": ("", True),
    "zrangebyscore": ("byscore", False),
    "zrevrangebyscore": ("byscore", True),
    "zrangebylex": ("bylex", False),
    "zrevrangebylex": ("bylex", True),
}
"""Older names of what ZRANGE does with options; they take none of these."""


class _Wish(NamedTuple):
    """What is asked for, but for the range itself."""

    by: str
    is_backwards: bool
    offset: int
    limit: int
    """So many at most; any negative number: all."""
    with_scores: bool


def names(there: Collection, start: int, end: int) -> list[str]:
    """The members with these numbers."""
    return _names(there.order, start, end)


def _names(order: Order, start: int, end: int) -> list[str]:
    return [rank[SCORE_LENGTH:] for rank in order.between(start, end)]


def zrange(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES], and its older forms."""
    name, key, first, last, *options = arguments
    wish = _wish(folded(name), options)
    span = _span(wish, first, last)
    there = collections.under(state, key, SORTED_SET)
    found = _found(there, span, wish)
    if wish.with_scores:
        return scored(((member, there.get(member) or "") for member in found), state.protocol), UNCHANGED
    return x_commands_long_answers.array(map(replies.bulk, found)), UNCHANGED


def scored(pairs: Iterable[tuple[str, str]], protocol: Protocol) -> str:
    """Answer members with their scores, one behind the other, or, in RESP3, pair by pair."""
    parts = ((replies.bulk(member), scores.answer(score, protocol)) for member, score in pairs)
    if protocol == 2:
        return x_commands_long_answers.array(word for part in parts for word in part)
    return x_commands_long_answers.array(map(replies.array, parts))


def zrangestore(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZRANGESTORE destination source start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count]."""
    _, destination, key, first, last, *options = arguments
    wish = _wish("zrangestore", options)
    span = _span(wish, first, last)
    there = collections.under(state, key, SORTED_SET)
    found = {member: there.get(member) or "" for member in _found(there, span, wish)}
    return replies.integer(len(found)), collections.replace(state, destination, SORTED_SET, found)


def _found(there: Collection, span: Span, wish: _Wish) -> Iterator[str] | list[str]:
    order, start, end = span(there.order)
    size = max(end - start, 0)
    if wish.is_backwards and not wish.by:
        start, end = there.count - end, there.count - start
    skipped = size if wish.offset < 0 else min(wish.offset, size)
    taken = size - skipped if wish.limit < 0 else min(wish.limit, size - skipped)
    if wish.is_backwards:
        return reversed(_names(order, end - skipped - taken, end - skipped))
    return _names(order, start + skipped, start + skipped + taken)


def _span(wish: _Wish, first: str, last: str) -> Span:
    """Backwards, ranges of scores and names begin with the greatest."""
    if wish.is_backwards and wish.by:
        first, last = last, first
    return _SPANS[wish.by](first, last)


def _wish(name: str, options: list[str]) -> _Wish:
    by, is_backwards = _FORMS.get(name, ("", False))
    takes_all = name not in _FORMS
    offset, limit, with_scores = 0, -1, False
    words = [folded(option) for option in options]
    at = 0
    while at < len(words):
        match words[at]:
            case "withscores" if name != "zrangestore":
                with_scores = True
            case "limit" if at + 2 < len(words):
                offset, limit = whole(options[at + 1]), whole(options[at + 2])
                at += 2
            case "rev" if takes_all and not is_backwards:
                is_backwards = True
            case ("bylex" | "byscore") as chosen if takes_all and not by:
                by = chosen
            case _:
                raise Refusal(SYNTAX)
        at += 1
    if limit != -1 and not by:
        raise Refusal(f"{SYNTAX}, LIMIT is only supported in combination with either BYSCORE or BYLEX")
    if with_scores and by == "bylex":
        raise Refusal(f"{SYNTAX}, WITHSCORES not supported in combination with BYLEX")
    return _Wish(by, is_backwards, offset if by else 0, limit, with_scores)


def zcount(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZCOUNT key min max, and ZLEXCOUNT."""
    name, key, least, greatest = arguments
    span = (ranges.by_score if folded(name) == "zcount" else ranges.by_name)(least, greatest)
    _, start, end = span(collections.under(state, key, SORTED_SET).order)
    return replies.integer(max(end - start, 0)), UNCHANGED


_REMOVED: Final = {
    "zremrangebyrank": ranges.by_number,
    "zremrangebyscore": ranges.by_score,
    "zremrangebylex": ranges.by_name,
}


def zremrange(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZREMRANGEBYRANK key start stop, ZREMRANGEBYSCORE key min max, and ZREMRANGEBYLEX."""
    name, key, first, last = arguments
    span = _REMOVED[folded(name)](first, last)
    there = collections.look(state, key, SORTED_SET)
    gone = _names(*span(there.members.order))
    return replies.integer(len(gone)), there.less(gone)
