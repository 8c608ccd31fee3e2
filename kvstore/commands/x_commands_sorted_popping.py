"""Commands that take the members with the least or greatest scores out of sorted sets."""

from collections.abc import Sequence
from typing import Final, TypeAlias

from kvstore.commands.x_commands_sorted_ranges import names, scored
from kvstore.execution import collections, scores
from kvstore.execution.collections import Holding
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal, positive
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.records import SORTED_SET
from kvstore.resp import replies
from kvstore.resp.replies import Protocol
from kvstore.resp.text import folded, integer
from messages.snapshot import Change

Pair: TypeAlias = tuple[str, str]
ENDS: Final = ("min", "max")


def taken(there: Holding, count: int, *, is_greatest: bool) -> tuple[list[Pair], Sequence[Change]]:
    """So many members with their scores, the outermost first, and what changes with them."""
    size = there.members.count
    found = names(there.members, size - min(count, size), size)[::-1] if is_greatest else names(there.members, 0, count)
    pairs = [(member, there.members.get(member) or "") for member in found]
    return pairs, tuple(there.less(found))


def zpop(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZPOPMIN key [count], and ZPOPMAX."""
    name, key, *options = arguments
    if len(options) > 1:
        raise Refusal(SYNTAX)
    count = positive(options[0]) if options else 1
    there = collections.look(state, key, SORTED_SET)
    pairs, changes = taken(there, count, is_greatest=folded(name) == "zpopmax")
    if options or not pairs:
        return scored(pairs, state.protocol), changes
    return replies.array(told(pairs[0], state.protocol)), changes


def told(pair: Pair, protocol: Protocol) -> list[str]:
    """A member and its score, as parts of an answer."""
    member, score = pair
    return [replies.bulk(member), scores.answer(score, protocol)]


def zmpop(state: State, arguments: tuple[str, ...]) -> Outcome:
    """ZMPOP numkeys key [key ...] MIN | MAX [COUNT count]: out of the first that is there."""
    keys, where, count = several(arguments[1:], ENDS)
    for key in keys:
        there = collections.look(state, key, SORTED_SET)
        if there.members.count:
            pairs, changes = taken(there, count, is_greatest=where == "max")
            inner = [replies.array(told(pair, state.protocol)) for pair in pairs]
            return replies.array([replies.bulk(key), replies.array(inner)]), changes
    return replies.null_array(state.protocol), UNCHANGED


def several(arguments: tuple[str, ...], ends: tuple[str, str]) -> tuple[tuple[str, ...], str, int]:
    """What ZMPOP and LMPOP are asked for: the keys, the end to take from, and how many."""
    number = integer(arguments[0])
    if number is None or number < 1:
        raise Refusal("ERR numkeys should be greater than 0")
    keys, rest = arguments[1 : number + 1], arguments[number + 1 :]
    if not rest or folded(rest[0]) not in ends:
        raise Refusal(SYNTAX)
    count: int | None = None
    for name, amount in zip(rest[1::2], (*rest[2::2], None), strict=False):
        if folded(name) != "count" or amount is None or count is not None:
            raise Refusal(SYNTAX)
        count = integer(amount)
        if count is None or count < 1:
            raise Refusal("ERR count should be greater than 0")
    return keys, folded(rest[0]), count or 1
