"""Sorted set ranges by rank, by score, or by member name (lexicographic)."""

from collections.abc import Callable
from functools import partial
from typing import Final, TypeAlias

from kvstore.execution import scores
from kvstore.execution.errors import CommandError, parse_integer
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.sorted_index import MAX_SUFFIX, SCORE_LENGTH, SortedIndex, members_between

Range: TypeAlias = tuple[Callable[[int, int], list[str]], int, int]
"""A function that returns the members between two positions, and the positions of a range's start and end.

The end is exclusive; the range is empty unless the end is greater than the start.
"""
RangeSelector: TypeAlias = Callable[[CollectionView], Range]

INVALID_LEX_RANGE: Final = "ERR min or max not valid string range item"


def by_rank(start: str, end: str) -> RangeSelector:
    """Parse an inclusive range of ranks; negative ranks count from the end."""
    first, last = parse_integer(start), parse_integer(end)

    def selector(members: CollectionView) -> Range:
        return members.ranked, *index_range(first, last, members.count)

    return selector


def index_range(first: int, last: int, count: int) -> tuple[int, int]:
    """Convert inclusive, possibly negative indexes into a half-open range within `count` items."""
    return max(first + count if first < 0 else first, 0), min(last + count if last < 0 else last, count - 1) + 1


def by_score(least: str, greatest: str) -> RangeSelector:
    """Parse a range of scores; a bound such as `(1.5` is exclusive."""
    low, high = scores.parse_bound(least), scores.parse_bound(greatest)

    def selector(members: CollectionView) -> Range:
        return (
            members.ranked,
            members.count_before(low.score, MAX_SUFFIX if low.is_open else ""),
            members.count_before(high.score, "" if high.is_open else MAX_SUFFIX),
        )

    return selector


def by_lex(least: str, greatest: str) -> RangeSelector:
    """Parse a lexicographic range with bounds such as `[a`, `(b`, `-` and `+`.

    If all members have the same score, the range is found by bisection. Otherwise its members need not be adjacent, so
    every name is compared.
    """
    low, high = _lex_bound(least, is_high=False), _lex_bound(greatest, is_high=True)

    def selector(members: CollectionView) -> Range:
        if not members.count or (low, high) == ("", MAX_SUFFIX):
            return members.ranked, 0, members.count
        order = members.order
        score = order.between(0, 1)[0][:SCORE_LENGTH]
        if order.count_before(score + MAX_SUFFIX) == order.count:
            return partial(members_between, order), order.count_before(score + low), order.count_before(score + high)
        found = [rank for rank in order.between(0, order.count) if low <= rank[SCORE_LENGTH:] < high]
        return partial(members_between, SortedIndex.of(found)), 0, len(found)

    return selector


def _lex_bound(text: str, *, is_high: bool) -> str:
    """Convert an argument into a bound of the half-open range `low <= name < high`."""
    match text[:1], text[1:2]:
        case "-", "" | "\0":
            return ""
        case "+", "" | "\0":
            return MAX_SUFFIX
        case ("(" | "[") as kind, _:
            return text[1:] + ("\0" if (kind == "[") == is_high else "")
        case _:
            raise CommandError(INVALID_LEX_RANGE)
