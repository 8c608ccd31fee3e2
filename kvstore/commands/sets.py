"""Set commands, including union, intersection and difference.

`SSCAN` is handled in `scan.py`, and `SPOP` and `SRANDMEMBER` in `random_members.py`.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Final, TypeAlias

from kvstore.commands import random_members, scan
from kvstore.execution import collections, errors
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import SET
from kvstore.resp import replies
from kvstore.resp.text import ascii_lower, integer

THERE = ""
"""The value stored for a set member: empty, because only its presence matters."""


def sadd(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SADD key member [member ...]: reply with the number of new members."""
    _, key, *members = arguments
    there = collections.look(state, key, SET)
    new = {member: THERE for member in members if there.members.get(member) is None}
    return replies.integer(len(new)), there.change(new) if new else UNCHANGED


def srem(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SREM key member [member ...]."""
    _, key, *members = arguments
    return collections.without(state, key, SET, members)


def sismember(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SISMEMBER key member."""
    _, key, member = arguments
    return replies.integer(int(collections.under(state, key, SET).get(member) is not None)), UNCHANGED


def smismember(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SMISMEMBER key member [member ...]."""
    _, key, *members = arguments
    there = collections.under(state, key, SET)
    return replies.array([replies.integer(int(there.get(member) is not None)) for member in members]), UNCHANGED


def smembers(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SMEMBERS key."""
    there = collections.under(state, arguments[1], SET)
    return replies.unordered(errors.bounded(map(replies.bulk, there)), state.protocol), UNCHANGED


def scard(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SCARD key."""
    return replies.integer(collections.under(state, arguments[1], SET).count), UNCHANGED


def smove(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SMOVE source destination member."""
    _, source, destination, member = arguments
    if not state.has(source):
        return ":0\r\n", UNCHANGED
    there, new = collections.look(state, source, SET), collections.look(state, destination, SET)
    if there.members.get(member) is None:
        return ":0\r\n", UNCHANGED
    if source == destination:
        return ":1\r\n", UNCHANGED
    added = new.change({member: THERE}) if new.members.get(member) is None else []
    return ":1\r\n", [*there.change({member: None}), *added]


_Combine: TypeAlias = Callable[[list[CollectionView]], Iterable[str]]


def _in_all(sets: list[CollectionView]) -> Iterator[str]:
    """Intersect sets, in time proportional to the size of the smallest."""
    first, *others = sorted(sets, key=lambda each: each.count)
    return (member for member in first if all(other.get(member) is not None for other in others))


def _in_any(sets: list[CollectionView]) -> Iterable[str]:
    return dict.fromkeys(member for each in sets for member in each)


def _in_first_alone(sets: list[CollectionView]) -> Iterator[str]:
    first, *others = sets
    return (member for member in first if all(other.get(member) is None for other in others))


def _sets(state: ExecutionContext, keys: Iterable[str]) -> list[CollectionView]:
    """Look up all keys before combining any, so that each key of a wrong type raises `WRONGTYPE`."""
    return [collections.under(state, key, SET) for key in keys]


def _answered(combine: _Combine) -> Callable[[ExecutionContext, tuple[str, ...]], Outcome]:
    def run(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
        members = combine(_sets(state, arguments[1:]))
        return replies.unordered(errors.bounded(map(replies.bulk, members)), state.protocol), UNCHANGED

    return run


def _stored(combine: _Combine) -> Callable[[ExecutionContext, tuple[str, ...]], Outcome]:
    def run(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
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


def sintercard(state: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SINTERCARD numkeys key [key ...] [LIMIT limit]; a limit of 0 means no limit."""
    count = integer(arguments[1]) or 0
    if not 0 < count < 2**31:
        raise CommandError("ERR numkeys should be greater than 0")
    if count > len(arguments) - 2:
        raise CommandError("ERR Number of keys can't be greater than number of args")
    limit = _limit(arguments[2 + count :])
    members = _in_all(_sets(state, arguments[2 : 2 + count]))
    return replies.integer(sum(1 for _ in islice(members, limit or None))), UNCHANGED


def _limit(options: tuple[str, ...]) -> int:
    limit = 0
    for name, value in zip(options[::2], (*options[1::2], None), strict=False):
        if ascii_lower(name) != "limit" or value is None:
            raise CommandError(SYNTAX)
        found = integer(value)
        if found is None or found < 0:
            raise CommandError("ERR LIMIT can't be negative")
        limit = found
    return limit


_READ: Final = (KeySpec("RO access"),)
_READ_ALL: Final = (KeySpec("RO access", last=-1),)
_READ_COUNTED: Final = (KeySpec("RO access", are_counted=True),)
_LOOK: Final = (KeySpec("RO"),)
_ADD: Final = (KeySpec("RW insert"),)
_DELETE: Final = (KeySpec("RW delete"),)
_TAKE: Final = (KeySpec("RW access delete"),)
_MOVE: Final = (*_TAKE, KeySpec("RW insert", first=2))
_SOURCES: Final = KeySpec("RO access", first=2, last=-1)
_STORE: Final = (KeySpec("OW update"), _SOURCES)
_UPDATE: Final = (KeySpec("RW update"), _SOURCES)

SETS: Final = (
    Command("sadd", -3, "write denyoom fast", "1.0.0", "Add members", sadd, _ADD),
    Command("scard", 2, "readonly fast", "1.0.0", "How many members there are", scard, _LOOK),
    Command("sdiff", -2, "readonly", "1.0.0", "What is in the first set alone", sdiff, _READ_ALL),
    Command("sdiffstore", -3, "write denyoom", "1.0.0", "Keep that under a key", sdiffstore, _STORE),
    Command("sinter", -2, "readonly", "1.0.0", "What is in all of these sets", sinter, _READ_ALL),
    Command(
        "sintercard",
        -3,
        "readonly movablekeys",
        "7.0.0",
        "How much that is",
        sintercard,
        _READ_COUNTED,
    ),
    Command("sinterstore", -3, "write denyoom", "1.0.0", "Keep that under a key", sinterstore, _UPDATE),
    Command("sismember", 3, "readonly fast", "1.0.0", "Whether there is such a member", sismember, _LOOK),
    Command("smembers", 2, "readonly", "1.0.0", "All members", smembers, _READ),
    Command("smismember", -3, "readonly fast", "6.2.0", "Which of these there are", smismember, _READ),
    Command("smove", 4, "write fast", "1.0.0", "Move a member to another set", smove, _MOVE),
    Command("spop", -2, "write fast", "1.0.0", "Some of the members, which are removed", random_members.spop, _TAKE),
    Command(
        "srandmember", -2, "readonly", "1.0.0", "Some of the members, by chance", random_members.srandmember, _READ
    ),
    Command("srem", -3, "write fast", "1.0.0", "Remove members", srem, _DELETE),
    Command("sscan", -3, "readonly", "2.8.0", "Go through the members, some at a time", scan.sscan, _READ),
    Command("sunion", -2, "readonly", "1.0.0", "What is in any of these sets", sunion, _READ_ALL),
    Command("sunionstore", -3, "write denyoom", "1.0.0", "Keep that under a key", sunionstore, _STORE),
)
