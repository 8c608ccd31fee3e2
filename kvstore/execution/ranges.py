"""Sorted set ranges by rank, by score, or by member name (lexicographic)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, TypeAlias

from kvstore.execution import scores
from kvstore.execution.errors import CommandError, parse_integer
from kvstore.keyspace.sorted_index import MAX_SUFFIX, SCORE_LENGTH, SortedIndex, encode_score

Span: TypeAlias = Callable[[SortedIndex], tuple[SortedIndex, int, int]]
"""A function that selects a range: it returns an index in which the range is contiguous, and its start and end.

The end is exclusive; the range is empty unless the end is greater than the start.
"""

NOT_A_NAME: Final = "ERR min or max not valid string range item"


def by_number(start: str, end: str) -> Span:
    """Parse an inclusive range of ranks; negative ranks count from the end."""
    first, last = parse_integer(start), parse_integer(end)

    def span(order: SortedIndex) -> tuple[SortedIndex, int, int]:
        return order, *numbers(first, last, order.count)

    return span


def numbers(first: int, last: int, count: int) -> tuple[int, int]:
    """Convert inclusive, possibly negative indexes into a half-open range within `count` items."""
    return max(first + count if first < 0 else first, 0), min(last + count if last < 0 else last, count - 1) + 1


def by_score(least: str, greatest: str) -> Span:
    """Parse a range of scores; a bound such as `(1.5` is exclusive."""
    low, high = scores.bound(least), scores.bound(greatest)

    def span(order: SortedIndex) -> tuple[SortedIndex, int, int]:
        return (
            order,
            order.before(encode_score(low.score) + (MAX_SUFFIX if low.is_open else "")),
            order.before(encode_score(high.score) + ("" if high.is_open else MAX_SUFFIX)),
        )

    return span


def by_name(least: str, greatest: str) -> Span:
    """Parse a lexicographic range with bounds such as `[a`, `(b`, `-` and `+`.

    If all members have the same score, the range is found by bisection. Otherwise its members need not be adjacent, so
    every name is compared.
    """
    low, high = _edge(least, is_high=False), _edge(greatest, is_high=True)

    def span(order: SortedIndex) -> tuple[SortedIndex, int, int]:
        if not order.count or (low, high) == ("", MAX_SUFFIX):
            return order, 0, order.count
        score = order.between(0, 1)[0][:SCORE_LENGTH]
        if order.before(score + MAX_SUFFIX) == order.count:
            return order, order.before(score + low), order.before(score + high)
        found = [rank for rank in order.between(0, order.count) if low <= rank[SCORE_LENGTH:] < high]
        return SortedIndex.of(found), 0, len(found)

    return span


def _edge(text: str, *, is_high: bool) -> str:
    """Convert an argument into a bound of the half-open range `low <= name < high`."""
    match text[:1], text[1:2]:
        case "-", "" | "\0":
            return ""
        case "+", "" | "\0":
            return MAX_SUFFIX
        case ("(" | "[") as kind, _:
            return text[1:] + ("\0" if (kind == "[") == is_high else "")
        case _:
            raise CommandError(NOT_A_NAME)
