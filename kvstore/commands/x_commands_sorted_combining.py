"""Commands that make one sorted set of several, or of sets, whose members have the score 1."""

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from kvstore.commands.x_commands_sorted_ranges import scored
from kvstore.execution import collections, scores
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, WRONG_TYPE, Refusal, whole
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import Collection
from kvstore.keyspace.records import SET, SORTED_SET
from kvstore.keyspace.x_commands_ranks import score_rank
from kvstore.resp import replies
from kvstore.resp.text import folded, integer

_Join: TypeAlias = Callable[[float, float], float]


def _sum(one: float, other: float) -> float:
    """Infinity less infinity is nothing, by convention."""
    total = one + other
    return 0.0 if math.isnan(total) else total


def _least(one: float, other: float) -> float:
    return other if other < one else one


def _greatest(one: float, other: float) -> float:
    return other if other > one else one


_JOINS: Final[Mapping[str, _Join]] = {"sum": _sum, "min": _least, "max": _greatest}


class _Source(NamedTuple):
    """One of the sets, and by what its scores are multiplied."""

    members: Collection
    weight: float

    def score(self, member: str) -> float | None:
        """The weighted score of a member; that of a set holds nothing."""
        text = self.members.get(member)
        return None if text is None else float(text or "1") * self.weight


class _Wish(NamedTuple):
    """What is asked for."""

    sources: Sequence[_Source]
    join: _Join
    with_scores: bool
    limit: int


def _in_any(wish: _Wish) -> dict[str, float]:
    found: dict[str, float] = {}
    for source in sorted(wish.sources, key=lambda each: each.members.count):
        for member in source.members:
            score = _number(source.score(member))
            found[member] = wish.join(found[member], score) if member in found else score
    return found


def _in_all(wish: _Wish) -> dict[str, float]:
    first, *others = sorted(wish.sources, key=lambda each: each.members.count)
    found: dict[str, float] = {}
    for member in first.members:
        total = _number(first.score(member))
        for other in others:
            score = other.score(member)
            if score is None:
                break
            total = wish.join(total, score)
        else:
            found[member] = total
    return found


def _in_first_alone(wish: _Wish) -> dict[str, float]:
    first, *others = wish.sources
    there = (member for member in first.members if all(other.members.get(member) is None for other in others))
    return {member: _number(first.score(member)) for member in there}


def _number(score: float | None) -> float:
    return 0.0 if score is None or math.isnan(score) else score


_WAYS: Final[Mapping[str, Callable[[_Wish], dict[str, float]]]] = {
    "zunion": _in_any,
    "zinter": _in_all,
    "zdiff": _in_first_alone,
}


def combine(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZUNION numkeys key [key ...] [WEIGHTS weight [...]] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]; ZINTER, ZDIFF."""
    name = folded(arguments[0])
    wish = _wish(state, name, arguments[1:])
    found = _WAYS[name](wish)
    ordered = sorted(found, key=lambda member: score_rank(found[member] + 0.0) + member)
    if wish.with_scores:
        return scored(((member, scores.written(found[member])) for member in ordered), state.protocol), UNCHANGED
    return replies.array([replies.bulk(member) for member in ordered]), UNCHANGED


def store(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight [...]] [AGGREGATE ...]; ZINTERSTORE, ZDIFFSTORE."""
    name, destination, *rest = arguments
    found = _WAYS[folded(name).removesuffix("store")](_wish(state, folded(name), tuple(rest)))
    members = {member: scores.written(score) for member, score in found.items()}
    return replies.integer(len(members)), collections.replace(state, destination, SORTED_SET, members)


def zintercard(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZINTERCARD numkeys key [key ...] [LIMIT limit]; a limit of 0 is none."""
    wish = _wish(state, "zintercard", arguments[1:])
    count = len(_in_all(wish))
    return replies.integer(min(count, wish.limit or count)), UNCHANGED


def _wish(state: State, name: str, arguments: tuple[str, ...]) -> _Wish:
    count = whole(arguments[0])
    if count < 1:
        raise Refusal(f"ERR at least 1 input key is needed for '{name}' command")
    if count > len(arguments) - 1:
        raise Refusal(SYNTAX)
    there = [_members(state, key) for key in arguments[1 : count + 1]]
    weights, join, with_scores, limit = [1.0] * count, _JOINS["sum"], False, 0
    words = list(arguments[count + 1 :])
    takes_numbers = name in {"zunion", "zinter", "zunionstore", "zinterstore"}
    while words:
        match folded(words[0]):
            case "weights" if takes_numbers and len(words) > count:
                weights = [scores.score(word, "ERR weight value is not a float") for word in words[1 : count + 1]]
                del words[: count + 1]
            case "aggregate" if takes_numbers and len(words) > 1 and folded(words[1]) in _JOINS:
                join = _JOINS[folded(words[1])]
                del words[:2]
            case "withscores" if name in _WAYS:
                with_scores = True
                del words[0]
            case "limit" if name == "zintercard" and len(words) > 1:
                limit = _limit(words[1])
                del words[:2]
            case _:
                raise Refusal(SYNTAX)
    return _Wish(list(map(_Source, there, weights)), join, with_scores, limit)


def _members(state: State, key: str) -> Collection:
    value = state.value(key)
    if value is not None and value.type not in {SET, SORTED_SET}:
        raise Refusal(WRONG_TYPE)
    return collections.under(state, key, SORTED_SET if value is None else value.type)


def _limit(text: str) -> int:
    found = integer(text)
    if found is None or found < 0:
        raise Refusal("ERR LIMIT can't be negative")
    return found
