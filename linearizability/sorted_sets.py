"""The checker's model of Redis' sorted set commands. It shares no code with the store that it checks."""

import math
from collections.abc import Callable, Sequence
from typing import Final, TypeAlias

from linearizability.matchers import AllOf, Score, Scored, SomeOf

Scores: TypeAlias = dict[bytes, float]

_OPTIONS: Final = frozenset({b"NX", b"XX", b"GT", b"LT", b"CH", b"INCR"})


def _ordered(scores: Scores) -> list[tuple[bytes, float]]:
    return sorted(scores.items(), key=lambda item: (item[1], item[0]))


def _zadd(scores: Scores, arguments: Sequence[bytes]) -> object:
    words = list(arguments)
    options = set[bytes]()
    while words[0].upper() in _OPTIONS:
        options.add(words.pop(0).upper())
    added = changed = 0
    found: float | None = None
    for given, member in zip(map(float, words[::2]), words[1::2], strict=True):
        old = scores.get(member)
        found = given + old if b"INCR" in options and old is not None else given
        may_be = (b"XX" not in options) if old is None else (b"NX" not in options)
        if old is not None and may_be:
            may_be = not (b"GT" in options and found <= old) and not (b"LT" in options and found >= old)
        if not may_be:
            found = None
        elif found != old:
            scores[member] = found
            added, changed = added + (old is None), changed + 1
    if b"INCR" in options:
        return None if found is None else Score(found)
    return changed if b"CH" in options else added


def _zincrby(scores: Scores, arguments: Sequence[bytes]) -> object:
    return _zadd(scores, (b"INCR", *arguments))


def _zrem(scores: Scores, arguments: Sequence[bytes]) -> object:
    return sum(scores.pop(member, None) is not None for member in arguments)


def _zscore(scores: Scores, arguments: Sequence[bytes]) -> object:
    found = scores.get(arguments[0])
    return None if found is None else Score(found)


def _bound(text: bytes) -> tuple[float, bool]:
    return float(text.removeprefix(b"(")), text.startswith(b"(")


def _within(scores: Scores, least: bytes, greatest: bytes) -> list[tuple[bytes, float]]:
    (low, above), (high, below) = _bound(least), _bound(greatest)
    return [
        (member, score)
        for member, score in _ordered(scores)
        if (score > low if above else score >= low) and (score < high if below else score <= high)
    ]


def _between(scores: Scores, first: bytes, last: bytes) -> list[tuple[bytes, float]]:
    """Return the members with ranks from `first` to `last` inclusive; negative ranks count from the end."""
    count = len(scores)
    start, end = (number + count if number < 0 else number for number in (int(first), int(last)))
    return _ordered(scores)[max(start, 0) : max(end + 1, 0)]


def _zrange(scores: Scores, arguments: Sequence[bytes]) -> object:
    first, last, *options = arguments
    found = _within(scores, first, last) if b"BYSCORE" in options else _between(scores, first, last)
    return Scored(tuple(found)) if b"WITHSCORES" in options else tuple(member for member, _ in found)


def _zrevrange(scores: Scores, arguments: Sequence[bytes]) -> object:
    first, last = int(arguments[0]), int(arguments[1])
    ordered = [member for member, _ in reversed(_ordered(scores))]
    return tuple(ordered[first : None if last == -1 else last + 1])


def _zrank(scores: Scores, arguments: Sequence[bytes]) -> object:
    names = [member for member, _ in _ordered(scores)]
    return names.index(arguments[0]) if arguments[0] in names else None


def _removed(found: Sequence[tuple[bytes, float]], scores: Scores) -> object:
    for member, _ in found:
        del scores[member]
    return len(found)


def _pop(scores: Scores, arguments: Sequence[bytes], *, is_greatest: bool) -> object:
    count = int(arguments[0]) if arguments else 1
    ordered = _ordered(scores)[::-1] if is_greatest else _ordered(scores)
    _removed(ordered[:count], scores)
    return Scored(tuple(ordered[:count]))


ON_SORTED_SETS: Final[dict[bytes, Callable[[Scores, Sequence[bytes]], object]]] = {
    b"ZADD": _zadd,
    b"ZINCRBY": _zincrby,
    b"ZREM": _zrem,
    b"ZSCORE": _zscore,
    b"ZCARD": lambda scores, _: len(scores),
    b"ZCOUNT": lambda scores, arguments: len(_within(scores, *arguments)),
    b"ZRANGE": _zrange,
    b"ZREVRANGE": _zrevrange,
    b"ZRANK": _zrank,
    b"ZREMRANGEBYSCORE": lambda scores, arguments: _removed(_within(scores, *arguments), scores),
    b"ZREMRANGEBYRANK": lambda scores, arguments: _removed(_between(scores, *arguments), scores),
    b"ZPOPMIN": lambda scores, arguments: _pop(scores, arguments, is_greatest=False),
    b"ZPOPMAX": lambda scores, arguments: _pop(scores, arguments, is_greatest=True),
    b"ZSCAN": lambda scores, _: AllOf(parts=tuple((member, b"%.17g" % score) for member, score in scores.items())),
    b"ZRANDMEMBER": lambda scores, arguments: SomeOf(
        parts=tuple(scores), count=int(arguments[0]) if arguments else None
    ),
}
"""Sorted set command models by name. Each updates the scores in place, and returns the expected reply or a matcher."""

CHANGE_SORTED_SETS: Final = frozenset(
    {b"ZADD", b"ZINCRBY", b"ZREM", b"ZREMRANGEBYSCORE", b"ZREMRANGEBYRANK", b"ZPOPMIN", b"ZPOPMAX"}
)


def united(sources: Sequence[Scores]) -> Scores:
    """Compute the result of ZUNIONSTORE: all members, each with the sum of its scores."""
    members = {member for source in sources for member in source}
    return {member: math.fsum(source.get(member, 0.0) for source in sources) for member in members}


def shared(sources: Sequence[Scores]) -> Scores:
    """Compute the result of ZINTERSTORE: the members common to all sources, each with the sum of its scores."""
    return {member: score for member, score in united(sources).items() if all(member in each for each in sources)}


STORE_SORTED: Final[dict[bytes, Callable[[Sequence[Scores]], Scores]]] = {
    b"ZUNIONSTORE": united,
    b"ZINTERSTORE": shared,
}
