"""Sorted set commands: scores, ranges, pops, and union, intersection and difference.

`ZSCAN` is handled in `scan.py`, `ZRANDMEMBER` in `random_members.py`, and the blocking pops in `blocking.py`.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from kvstore.commands import random_members, scan
from kvstore.execution import collections, errors, ranges, scores
from kvstore.execution.collections import CollectionHandle, parse_mpop
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, WRONG_TYPE, CommandError, parse_integer, positive, wrong_arity
from kvstore.execution.ranges import Span
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import SET, SORTED_SET
from kvstore.keyspace.sorted_index import SCORE_LENGTH, SortedIndex, encode_score
from kvstore.resp import replies
from kvstore.resp.replies import Protocol
from kvstore.resp.text import ascii_lower, integer
from messages.snapshot import Change

_OPTIONS: Final = frozenset({"nx", "xx", "gt", "lt", "ch", "incr"})


def zadd(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]; ZINCRBY key increment member."""
    name, key, *words = arguments
    options = {"incr"} if ascii_lower(name) == "zincrby" else set[str]()
    while words and ascii_lower(words[0]) in _OPTIONS:
        options.add(ascii_lower(words.pop(0)))
    _check(options, len(words))
    pairs = [(scores.score(words[at]), words[at + 1]) for at in range(0, len(words), 2)]
    there = collections.look(state, key, SORTED_SET)
    new: dict[str, str] = {}
    added = updated = 0
    score: float | None = None
    for given, member in pairs:
        text = new.get(member) or there.members.get(member)
        old = None if text is None else float(text)
        score = _score(old, given, options)
        if score is not None and score != old:
            new[member] = scores.format_score(score)
            added, updated = added + (old is None), updated + (old is not None)
    changes = there.change(new) if new else UNCHANGED
    if "incr" in options:
        told = (
            replies.null(state.protocol) if score is None else scores.answer(scores.format_score(score), state.protocol)
        )
        return told, changes
    return replies.integer(added + updated if "ch" in options else added), changes


def _check(options: set[str], count: int) -> None:
    if count % 2 or not count:
        raise CommandError(SYNTAX)
    if {"nx", "xx"} <= options:
        raise CommandError("ERR XX and NX options at the same time are not compatible")
    if len({"nx", "gt", "lt"} & options) > 1:
        raise CommandError("ERR GT, LT, and/or NX options at the same time are not compatible")
    if "incr" in options and count > 2:
        raise CommandError("ERR INCR option supports a single increment-element pair")


def _score(old: float | None, given: float, options: set[str]) -> float | None:
    """Return a member's score after ZADD, which may equal the old one; None if NX, XX, GT or LT rejects the update."""
    if old is None:
        return None if "xx" in options else given
    if "nx" in options:
        return None
    score = old + given if "incr" in options else given
    if math.isnan(score):
        raise CommandError("ERR resulting score is not a number (NaN)")
    is_refused = ("lt" in options and score >= old) or ("gt" in options and score <= old)
    return None if is_refused else score


def zrem(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZREM key member [member ...]."""
    _, key, *members = arguments
    return collections.without(state, key, SORTED_SET, members)


def zcard(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZCARD key."""
    return replies.integer(collections.under(state, arguments[1], SORTED_SET).count), UNCHANGED


def _told(state: ExecutionContext, score: str | None) -> str:
    return replies.null(state.protocol) if score is None else scores.answer(score, state.protocol)


def zscore(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZSCORE key member."""
    _, key, member = arguments
    return _told(state, collections.under(state, key, SORTED_SET).get(member)), UNCHANGED


def zmscore(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZMSCORE key member [member ...]."""
    _, key, *members = arguments
    there = collections.under(state, key, SORTED_SET)
    return replies.array([_told(state, there.get(member)) for member in members]), UNCHANGED


def zrank(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZRANK key member [WITHSCORE], and ZREVRANK, which counts from the highest score."""
    name, key, member, *options = arguments
    if len(options) > 1:
        raise wrong_arity(ascii_lower(name))
    if options and ascii_lower(options[0]) != "withscore":
        raise CommandError(SYNTAX)
    there = collections.under(state, key, SORTED_SET)
    score = there.get(member)
    if score is None:
        return (replies.null_array if options else replies.null)(state.protocol), UNCHANGED
    before = there.order.before(encode_score(float(score)) + member)
    rank = replies.integer(there.count - 1 - before if ascii_lower(name) == "zrevrank" else before)
    return replies.array([rank, scores.answer(score, state.protocol)]) if options else rank, UNCHANGED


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
"""The older range commands, each with the BYSCORE or BYLEX and REV options that it implies and does not accept."""


class _RangeOptions(NamedTuple):
    """The parsed options of ZRANGE and its variants, without the bounds of the range."""

    by: str
    is_backwards: bool
    offset: int
    limit: int
    """Maximum number of members to return; negative means no limit."""
    with_scores: bool


def names(there: CollectionView, start: int, end: int) -> list[str]:
    """Return the members with ranks from `start` (inclusive) to `end` (exclusive)."""
    return _names(there.order, start, end)


def _names(order: SortedIndex, start: int, end: int) -> list[str]:
    return [rank[SCORE_LENGTH:] for rank in order.between(start, end)]


def zrange(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES], and its older forms."""
    name, key, first, last, *options = arguments
    wish = _range_options(ascii_lower(name), options)
    span = _span(wish, first, last)
    there = collections.under(state, key, SORTED_SET)
    found = _found(there, span, wish)
    if wish.with_scores:
        return scored(((member, there.get(member) or "") for member in found), state.protocol), UNCHANGED
    return errors.array(map(replies.bulk, found)), UNCHANGED


def scored(pairs: Iterable[tuple[str, str]], protocol: Protocol) -> str:
    """Encode members with their scores: a flat array in RESP2, an array of pairs in RESP3."""
    parts = ((replies.bulk(member), scores.answer(score, protocol)) for member, score in pairs)
    if protocol == 2:
        return errors.array(word for part in parts for word in part)
    return errors.array(map(replies.array, parts))


def zrangestore(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZRANGESTORE destination source start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count]."""
    _, destination, key, first, last, *options = arguments
    wish = _range_options("zrangestore", options)
    span = _span(wish, first, last)
    there = collections.under(state, key, SORTED_SET)
    found = {member: there.get(member) or "" for member in _found(there, span, wish)}
    return replies.integer(len(found)), collections.replace(state, destination, SORTED_SET, found)


def _found(there: CollectionView, span: Span, wish: _RangeOptions) -> Iterator[str] | list[str]:
    order, start, end = span(there.order)
    size = max(end - start, 0)
    if wish.is_backwards and not wish.by:
        start, end = there.count - end, there.count - start
    skipped = size if wish.offset < 0 else min(wish.offset, size)
    taken = size - skipped if wish.limit < 0 else min(wish.limit, size - skipped)
    if wish.is_backwards:
        return reversed(_names(order, end - skipped - taken, end - skipped))
    return _names(order, start + skipped, start + skipped + taken)


def _span(wish: _RangeOptions, first: str, last: str) -> Span:
    """Parse the bounds of a range. With REV, score and lexicographic ranges give the upper bound first."""
    if wish.is_backwards and wish.by:
        first, last = last, first
    return _SPANS[wish.by](first, last)


def _range_options(name: str, options: list[str]) -> _RangeOptions:
    by, is_backwards = _FORMS.get(name, ("", False))
    takes_all = name not in _FORMS
    offset, limit, with_scores = 0, -1, False
    words = [ascii_lower(option) for option in options]
    at = 0
    while at < len(words):
        match words[at]:
            case "withscores" if name != "zrangestore":
                with_scores = True
            case "limit" if at + 2 < len(words):
                offset, limit = parse_integer(options[at + 1]), parse_integer(options[at + 2])
                at += 2
            case "rev" if takes_all and not is_backwards:
                is_backwards = True
            case ("bylex" | "byscore") as chosen if takes_all and not by:
                by = chosen
            case _:
                raise CommandError(SYNTAX)
        at += 1
    if limit != -1 and not by:
        raise CommandError(f"{SYNTAX}, LIMIT is only supported in combination with either BYSCORE or BYLEX")
    if with_scores and by == "bylex":
        raise CommandError(f"{SYNTAX}, WITHSCORES not supported in combination with BYLEX")
    return _RangeOptions(by, is_backwards, offset if by else 0, limit, with_scores)


def zcount(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZCOUNT key min max, and ZLEXCOUNT."""
    name, key, least, greatest = arguments
    span = (ranges.by_score if ascii_lower(name) == "zcount" else ranges.by_name)(least, greatest)
    _, start, end = span(collections.under(state, key, SORTED_SET).order)
    return replies.integer(max(end - start, 0)), UNCHANGED


_REMOVED: Final = {
    "zremrangebyrank": ranges.by_number,
    "zremrangebyscore": ranges.by_score,
    "zremrangebylex": ranges.by_name,
}


def zremrange(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZREMRANGEBYRANK key start stop, ZREMRANGEBYSCORE key min max, and ZREMRANGEBYLEX."""
    name, key, first, last = arguments
    span = _REMOVED[ascii_lower(name)](first, last)
    there = collections.look(state, key, SORTED_SET)
    gone = _names(*span(there.members.order))
    return replies.integer(len(gone)), there.less(gone)


Pair: TypeAlias = tuple[str, str]
ENDS: Final = ("min", "max")


def taken(there: CollectionHandle, count: int, *, is_greatest: bool) -> tuple[list[Pair], Sequence[Change]]:
    """Return up to `count` (member, score) pairs from one end, outermost first, and the changes that remove them."""
    size = there.members.count
    found = names(there.members, size - min(count, size), size)[::-1] if is_greatest else names(there.members, 0, count)
    pairs = [(member, there.members.get(member) or "") for member in found]
    return pairs, tuple(there.less(found))


def zpop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZPOPMIN key [count], and ZPOPMAX."""
    name, key, *options = arguments
    if len(options) > 1:
        raise CommandError(SYNTAX)
    count = positive(options[0]) if options else 1
    there = collections.look(state, key, SORTED_SET)
    pairs, changes = taken(there, count, is_greatest=ascii_lower(name) == "zpopmax")
    if options or not pairs:
        return scored(pairs, state.protocol), changes
    return replies.array(told(pairs[0], state.protocol)), changes


def told(pair: Pair, protocol: Protocol) -> list[str]:
    """Encode a member and its score as two reply items."""
    member, score = pair
    return [replies.bulk(member), scores.answer(score, protocol)]


def zmpop(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZMPOP numkeys key [key ...] MIN | MAX [COUNT count]: pop from the first non-empty sorted set."""
    keys, where, count = parse_mpop(arguments[1:], ENDS)
    for key in keys:
        there = collections.look(state, key, SORTED_SET)
        if there.members.count:
            pairs, changes = taken(there, count, is_greatest=where == "max")
            inner = [replies.array(told(pair, state.protocol)) for pair in pairs]
            return replies.array([replies.bulk(key), replies.array(inner)]), changes
    return replies.null_array(state.protocol), UNCHANGED


_Join: TypeAlias = Callable[[float, float], float]


def _sum(one: float, other: float) -> float:
    """Add two scores; as in Redis, the sum of opposite infinities is 0."""
    total = one + other
    return 0.0 if math.isnan(total) else total


def _least(one: float, other: float) -> float:
    return other if other < one else one


def _greatest(one: float, other: float) -> float:
    return other if other > one else one


_JOINS: Final[Mapping[str, _Join]] = {"sum": _sum, "min": _least, "max": _greatest}


class _Source(NamedTuple):
    """One input of a union, intersection or difference, with the weight that multiplies its scores."""

    members: CollectionView
    weight: float

    def score(self, member: str) -> float | None:
        """Return a member's weighted score, or None if it is absent. Members of a plain set have the score 1."""
        text = self.members.get(member)
        return None if text is None else float(text or "1") * self.weight


class _CombineOptions(NamedTuple):
    """The parsed inputs and options of ZUNION, ZINTER, ZDIFF and their variants."""

    sources: Sequence[_Source]
    join: _Join
    with_scores: bool
    limit: int


def _in_any(wish: _CombineOptions) -> dict[str, float]:
    found: dict[str, float] = {}
    for source in sorted(wish.sources, key=lambda each: each.members.count):
        for member in source.members:
            score = _number(source.score(member))
            found[member] = wish.join(found[member], score) if member in found else score
    return found


def _in_all(wish: _CombineOptions) -> dict[str, float]:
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


def _in_first_alone(wish: _CombineOptions) -> dict[str, float]:
    first, *others = wish.sources
    there = (member for member in first.members if all(other.members.get(member) is None for other in others))
    return {member: _number(first.score(member)) for member in there}


def _number(score: float | None) -> float:
    return 0.0 if score is None or math.isnan(score) else score


_WAYS: Final[Mapping[str, Callable[[_CombineOptions], dict[str, float]]]] = {
    "zunion": _in_any,
    "zinter": _in_all,
    "zdiff": _in_first_alone,
}


def combine(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZUNION numkeys key [key ...] [WEIGHTS weight [...]] [AGGREGATE SUM | MIN | MAX] [WITHSCORES]; ZINTER, ZDIFF."""
    name = ascii_lower(arguments[0])
    wish = _combine_options(state, name, arguments[1:])
    found = _WAYS[name](wish)
    ordered = sorted(found, key=lambda member: encode_score(found[member] + 0.0) + member)
    if wish.with_scores:
        return scored(((member, scores.format_score(found[member])) for member in ordered), state.protocol), UNCHANGED
    return replies.array([replies.bulk(member) for member in ordered]), UNCHANGED


def store(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight [...]] [AGGREGATE ...]; ZINTERSTORE, ZDIFFSTORE."""
    name, destination, *rest = arguments
    found = _WAYS[ascii_lower(name).removesuffix("store")](_combine_options(state, ascii_lower(name), tuple(rest)))
    members = {member: scores.format_score(score) for member, score in found.items()}
    return replies.integer(len(members)), collections.replace(state, destination, SORTED_SET, members)


def zintercard(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """ZINTERCARD numkeys key [key ...] [LIMIT limit]; a limit of 0 means no limit."""
    wish = _combine_options(state, "zintercard", arguments[1:])
    count = len(_in_all(wish))
    return replies.integer(min(count, wish.limit or count)), UNCHANGED


def _combine_options(state: ExecutionContext, name: str, arguments: tuple[str, ...]) -> _CombineOptions:
    count = parse_integer(arguments[0])
    if count < 1:
        raise CommandError(f"ERR at least 1 input key is needed for '{name}' command")
    if count > len(arguments) - 1:
        raise CommandError(SYNTAX)
    there = [_members(state, key) for key in arguments[1 : count + 1]]
    weights, join, with_scores, limit = [1.0] * count, _JOINS["sum"], False, 0
    words = list(arguments[count + 1 :])
    takes_numbers = name in {"zunion", "zinter", "zunionstore", "zinterstore"}
    while words:
        match ascii_lower(words[0]):
            case "weights" if takes_numbers and len(words) > count:
                weights = [scores.score(word, "ERR weight value is not a float") for word in words[1 : count + 1]]
                del words[: count + 1]
            case "aggregate" if takes_numbers and len(words) > 1 and ascii_lower(words[1]) in _JOINS:
                join = _JOINS[ascii_lower(words[1])]
                del words[:2]
            case "withscores" if name in _WAYS:
                with_scores = True
                del words[0]
            case "limit" if name == "zintercard" and len(words) > 1:
                limit = _limit(words[1])
                del words[:2]
            case _:
                raise CommandError(SYNTAX)
    return _CombineOptions(list(map(_Source, there, weights)), join, with_scores, limit)


def _members(state: ExecutionContext, key: str) -> CollectionView:
    value = state.value(key)
    if value is not None and value.type not in {SET, SORTED_SET}:
        raise CommandError(WRONG_TYPE)
    return collections.under(state, key, SORTED_SET if value is None else value.type)


def _limit(text: str) -> int:
    found = integer(text)
    if found is None or found < 0:
        raise CommandError("ERR LIMIT can't be negative")
    return found


_READ: Final = (KeySpec("RO access"),)
_READ_COUNTED: Final = (KeySpec("RO access", are_counted=True),)
_LOOK: Final = (KeySpec("RO"),)
_PUT: Final = (KeySpec("RW update"),)
_CHANGE: Final = (KeySpec("RW access update"),)
_DELETE: Final = (KeySpec("RW delete"),)
_TAKE: Final = (KeySpec("RW access delete"),)
_TAKE_COUNTED: Final = (KeySpec("RW access delete", are_counted=True),)
_STORE: Final = (KeySpec("OW update"), KeySpec("RO access", first=2))
_STORE_COUNTED: Final = (KeySpec("OW update"), KeySpec("RO access", first=2, are_counted=True))
_COUNTED: Final = "readonly movablekeys"
_STORING: Final = "write denyoom movablekeys"


SORTED_SETS: Final = (
    Command("zadd", -4, "write denyoom fast", "1.2.0", "Add members, or change their scores", zadd, _PUT),
    Command("zcard", 2, "readonly fast", "1.2.0", "How many members there are", zcard, _LOOK),
    Command(
        "zcount",
        4,
        "readonly fast",
        "2.0.0",
        "How many there are in a range of scores",
        zcount,
        _READ,
    ),
    Command(
        "zdiff",
        -3,
        _COUNTED,
        "6.2.0",
        "What is in the first set alone",
        combine,
        _READ_COUNTED,
    ),
    Command("zdiffstore", -4, _STORING, "6.2.0", "Keep that under a key", store, _STORE_COUNTED),
    Command("zincrby", 4, "write denyoom fast", "1.2.0", "Add to a score", zadd, _CHANGE),
    Command(
        "zinter",
        -3,
        _COUNTED,
        "6.2.0",
        "What is in all of these sets",
        combine,
        _READ_COUNTED,
    ),
    Command("zintercard", -3, _COUNTED, "7.0.0", "How much that is", zintercard, _READ_COUNTED),
    Command(
        "zinterstore",
        -4,
        _STORING,
        "2.0.0",
        "Keep what is in all of them",
        store,
        _STORE_COUNTED,
    ),
    Command(
        "zlexcount",
        4,
        "readonly fast",
        "2.8.9",
        "How many there are in a range of names",
        zcount,
        _READ,
    ),
    Command(
        "zmpop",
        -4,
        "write movablekeys",
        "7.0.0",
        "Take from the first set there is",
        zmpop,
        _TAKE_COUNTED,
    ),
    Command("zmscore", -3, "readonly fast", "6.2.0", "The scores of several members", zmscore, _READ),
    Command("zpopmax", -2, "write fast", "5.0.0", "Take the greatest scores", zpop, _TAKE),
    Command("zpopmin", -2, "write fast", "5.0.0", "Take the least scores", zpop, _TAKE),
    Command(
        "zrandmember", -2, "readonly", "6.2.0", "Some of the members, by chance", random_members.zrandmember, _READ
    ),
    Command("zrange", -4, "readonly", "1.2.0", "A range, by number, score or name", zrange, _READ),
    Command("zrangebylex", -4, "readonly", "2.8.9", "ZRANGE with BYLEX", zrange, _READ),
    Command("zrangebyscore", -4, "readonly", "1.0.5", "ZRANGE with BYSCORE", zrange, _READ),
    Command(
        "zrangestore",
        -5,
        "write denyoom",
        "6.2.0",
        "Keep a range under a key",
        zrangestore,
        _STORE,
    ),
    Command("zrank", -3, "readonly fast", "2.0.0", "How many have a lesser score", zrank, _READ),
    Command("zrem", -3, "write fast", "1.2.0", "Remove members", zrem, _DELETE),
    Command("zremrangebylex", 4, "write", "2.8.9", "Remove a range of names", zremrange, _DELETE),
    Command("zremrangebyrank", 4, "write", "2.0.0", "Remove a range of numbers", zremrange, _DELETE),
    Command("zremrangebyscore", 4, "write", "1.2.0", "Remove a range of scores", zremrange, _DELETE),
    Command("zrevrange", -4, "readonly", "1.2.0", "ZRANGE with REV", zrange, _READ),
    Command("zrevrangebylex", -4, "readonly", "2.8.9", "ZRANGE with BYLEX and REV", zrange, _READ),
    Command(
        "zrevrangebyscore",
        -4,
        "readonly",
        "2.2.0",
        "ZRANGE with BYSCORE and REV",
        zrange,
        _READ,
    ),
    Command("zrevrank", -3, "readonly fast", "2.0.0", "How many have a greater score", zrank, _READ),
    Command("zscan", -3, "readonly", "2.8.0", "Go through the members, some at a time", scan.zscan, _READ),
    Command("zscore", 3, "readonly fast", "1.2.0", "The score of a member", zscore, _READ),
    Command(
        "zunion",
        -3,
        _COUNTED,
        "6.2.0",
        "What is in any of these sets",
        combine,
        _READ_COUNTED,
    ),
    Command("zunionstore", -4, _STORING, "2.0.0", "Keep that under a key", store, _STORE_COUNTED),
)
