"""Commands that make one set of several."""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Final, TypeAlias

from kvstore.commands.sets import THERE
from kvstore.execution import collections, x_commands_long_answers
from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, Refusal
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import Collection
from kvstore.keyspace.records import SET
from kvstore.resp import replies
from kvstore.resp.text import folded, integer

_Combine: TypeAlias = Callable[[list[Collection]], Iterable[str]]


def _in_all(sets: list[Collection]) -> Iterator[str]:
    """It takes as long as the smallest one is large."""
    first, *others = sorted(sets, key=lambda each: each.count)
    return (member for member in first if all(other.get(member) is not None for other in others))


def _in_any(sets: list[Collection]) -> Iterable[str]:
    return dict.fromkeys(member for each in sets for member in each)


def _in_first_alone(sets: list[Collection]) -> Iterator[str]:
    first, *others = sets
    return (member for member in first if all(other.get(member) is None for other in others))


def _sets(state: State, keys: Iterable[str]) -> list[Collection]:
    """All are looked at, for each may be of another type."""
    return [collections.under(state, key, SET) for key in keys]


def _answered(combine: _Combine) -> Callable[[State, tuple[str, ...]], Outcome]:
    def run(state: State, arguments: tuple[str, ...]) -> Outcome:
        members = combine(_sets(state, arguments[1:]))
        return replies.unordered(x_commands_long_answers.bounded(map(replies.bulk, members)), state.protocol), UNCHANGED

    return run


def _stored(combine: _Combine) -> Callable[[State, tuple[str, ...]], Outcome]:
    def run(state: State, arguments: tuple[str, ...]) -> Outcome:
        _, destination, *keys = arguments
        members = dict.fromkeys(combine(_sets(state, keys)), THERE)
        return replies.integer(len(members)), collections.replace(state, destination, SET, members)

    return run


sinter: Final = _answered(_in_all)
"""SINTER key [key ...]."""
sunion: Final = _answered(_in_any)
"""SUNION key [key ...]."""
sdiff: Final = _answered(_in_first_alone)
"""SDIFF key [key ...]."""
sinterstore: Final = _stored(_in_all)
"""SINTERSTORE destination key [key ...]."""
sunionstore: Final = _stored(_in_any)
"""SUNIONSTORE destination key [key ...]."""
sdiffstore: Final = _stored(_in_first_alone)
"""SDIFFSTORE destination key [key ...]."""


def sintercard(state: State, arguments: tuple[str, ...]) -> Outcome:
    """SINTERCARD numkeys key [key ...] [LIMIT limit]; a limit of 0 is none."""
    count = integer(arguments[1]) or 0
    if not 0 < count < 2**31:
        raise Refusal("ERR numkeys should be greater than 0")
    if count > len(arguments) - 2:
        raise Refusal("ERR Number of keys can't be greater than number of args")
    limit = _limit(arguments[2 + count :])
    members = _in_all(_sets(state, arguments[2 : 2 + count]))
    return replies.integer(sum(1 for _ in islice(members, limit or None))), UNCHANGED


def _limit(options: tuple[str, ...]) -> int:
    limit = 0
    for name, value in zip(options[::2], (*options[1::2], None), strict=False):
        if folded(name) != "limit" or value is None:
            raise Refusal(SYNTAX)
        found = integer(value)
        if found is None or found < 0:
            raise Refusal("ERR LIMIT can't be negative")
        limit = found
    return limit
