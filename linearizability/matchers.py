"""Matchers for replies with more than one correct form: unordered, random, or different in RESP2 and RESP3."""

from collections import Counter
from collections.abc import Callable, Collection, Hashable
from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class AllOf:
    """A matcher for an array reply with exactly these elements, in any order."""

    parts: Collection[Hashable]

    def matches(self, answered: object) -> bool:
        """Check whether the reply has exactly the expected elements, in any order."""
        return isinstance(answered, tuple) and Counter(answered) == Counter(self.parts)


@dataclass(frozen=True, slots=True, kw_only=True)
class SomeOf:
    """A matcher for a random sample of `count` elements of `parts`; a negative `count` allows repeats.

    If `count` is None, the reply is a single element, or None if `parts` is empty.
    """

    parts: Collection[Hashable]
    count: int | None

    def matches(self, answered: object) -> bool:
        """Check whether the reply is a valid sample of the elements."""
        if self.count is None:
            return answered in self.parts if self.parts else answered is None
        if not isinstance(answered, tuple) or not set(self.parts).issuperset(answered):
            return False
        if self.count < 0:
            return len(answered) == (-self.count if self.parts else 0)
        return len(answered) == len(set(answered)) == min(self.count, len(self.parts))


@dataclass(frozen=True, slots=True)
class Score:
    """A matcher for a sorted set score, which is a string in RESP2 and a double in RESP3."""

    number: float

    def matches(self, answered: object) -> bool:
        """Check whether the reply, a string or a float, equals the score."""
        return isinstance(answered, bytes | float) and float(answered) == self.number


@dataclass(frozen=True, slots=True)
class Scored:
    """A matcher for members with their scores, in this order, as nested pairs or as a flat array."""

    pairs: tuple[tuple[bytes, float], ...]

    def matches(self, answered: object) -> bool:
        """Check whether the reply has the expected members and scores, in order."""
        if not isinstance(answered, tuple):
            return False
        words = [word for part in answered for word in (part if isinstance(part, tuple) else (part,))]
        return words[::2] == [member for member, _ in self.pairs] and all(
            Score(score).matches(word) for (_, score), word in zip(self.pairs, words[1::2], strict=True)
        )


@dataclass(frozen=True, slots=True)
class InOrder:
    """A matcher for an array reply whose elements match these values or matchers, in order."""

    parts: tuple[object, ...]

    def matches(self, answered: object) -> bool:
        """Check whether each element of the reply matches the expected one at its position."""
        return (
            isinstance(answered, tuple)
            and len(answered) == len(self.parts)
            and all(matches_reply(part, word) for part, word in zip(self.parts, answered, strict=True))
        )


@dataclass(frozen=True, slots=True)
class Satisfies:
    """A matcher for any reply that meets a condition."""

    matches: Callable[[object], bool]


def matches_reply(due: object, answered: object) -> bool:
    """Check the received reply `answered` against `due`, which is the expected reply or a matcher."""
    if isinstance(due, AllOf | SomeOf | Score | Scored | InOrder | Satisfies):
        return due.matches(answered)
    return answered == due


def in_pairs(answered: object) -> object:
    """Group a flat RESP2 array of alternating names and values into pairs; return other replies unchanged."""
    if not isinstance(answered, tuple) or not answered or isinstance(answered[0], tuple):
        return answered
    return tuple(zip(answered[::2], answered[1::2], strict=False))


def scanned(answered: object) -> object:
    """Return the elements of a scan reply that completed in one call (cursor 0); return other replies unchanged."""
    match answered:
        case (b"0", found):
            return found
        case _:
            return answered
