"""Commands on sorted sets: members under a key, each with a score."""

import math
from typing import Final

from kvstore.execution import collections, scores
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal, wrong_number
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import SORTED_SET
from kvstore.keyspace.x_commands_ranks import score_rank
from kvstore.resp import replies
from kvstore.resp.text import folded

_OPTIONS: Final = frozenset({"nx", "xx", "gt", "lt", "ch", "incr"})


def zadd(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]; ZINCRBY key increment member."""
    name, key, *words = arguments
    options = {"incr"} if folded(name) == "zincrby" else set[str]()
    while words and folded(words[0]) in _OPTIONS:
        options.add(folded(words.pop(0)))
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
            new[member] = scores.written(score)
            added, updated = added + (old is None), updated + (old is not None)
    changes = there.change(new) if new else UNCHANGED
    if "incr" in options:
        told = replies.null(state.protocol) if score is None else scores.answer(scores.written(score), state.protocol)
        return told, changes
    return replies.integer(added + updated if "ch" in options else added), changes


def _check(options: set[str], count: int) -> None:
    if count % 2 or not count:
        raise Refusal(SYNTAX)
    if {"nx", "xx"} <= options:
        raise Refusal("ERR XX and NX options at the same time are not compatible")
    if len({"nx", "gt", "lt"} & options) > 1:
        raise Refusal("ERR GT, LT, and/or NX options at the same time are not compatible")
    if "incr" in options and count > 2:
        raise Refusal("ERR INCR option supports a single increment-element pair")


def _score(old: float | None, given: float, options: set[str]) -> float | None:
    """What a member has then, be it the same; None when the options leave it as it is."""
    if old is None:
        return None if "xx" in options else given
    if "nx" in options:
        return None
    score = old + given if "incr" in options else given
    if math.isnan(score):
        raise Refusal("ERR resulting score is not a number (NaN)")
    is_refused = ("lt" in options and score >= old) or ("gt" in options and score <= old)
    return None if is_refused else score


def zrem(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZREM key member [member ...]."""
    _, key, *members = arguments
    return collections.without(state, key, SORTED_SET, members)


def zcard(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZCARD key."""
    return replies.integer(collections.under(state, arguments[1], SORTED_SET).count), UNCHANGED


def _told(state: State, score: str | None) -> str:
    return replies.null(state.protocol) if score is None else scores.answer(score, state.protocol)


def zscore(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZSCORE key member."""
    _, key, member = arguments
    return _told(state, collections.under(state, key, SORTED_SET).get(member)), UNCHANGED


def zmscore(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZMSCORE key member [member ...]."""
    _, key, *members = arguments
    there = collections.under(state, key, SORTED_SET)
    return replies.array([_told(state, there.get(member)) for member in members]), UNCHANGED


def zrank(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZRANK key member [WITHSCORE], and ZREVRANK, which counts from the greatest score."""
    name, key, member, *options = arguments
    if len(options) > 1:
        raise wrong_number(folded(name))
    if options and folded(options[0]) != "withscore":
        raise Refusal(SYNTAX)
    there = collections.under(state, key, SORTED_SET)
    score = there.get(member)
    if score is None:
        return (replies.null_array if options else replies.null)(state.protocol), UNCHANGED
    before = there.order.before(score_rank(float(score)) + member)
    rank = replies.integer(there.count - 1 - before if folded(name) == "zrevrank" else before)
    return replies.array([rank, scores.answer(score, state.protocol)]) if options else rank, UNCHANGED
