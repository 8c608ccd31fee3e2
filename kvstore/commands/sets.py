"""Set commands, including union, intersection and difference.

`SSCAN` is handled in `scan.py`, and `SPOP` and `SRANDMEMBER` in `random_members.py`.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, TypeAlias

from kvstore.commands import random_members, scan
from kvstore.execution import collections
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, CommandError
from kvstore.execution.key_specs import DELETE, INSERT, INSPECT, MOVE, POP, READ, READ_ALL, READ_COUNTED
from kvstore.execution.notifications import ChangedKey, Event, emits, stores
from kvstore.execution.spec import UNCHANGED, Command, KeySpec, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import SET
from protocol.resp import replies
from protocol.resp.text import ascii_lower, integer

_PRESENT = ""
"""The value stored for a set member: empty, because only its presence matters."""
_Combine: TypeAlias = Callable[[list[CollectionView]], Iterable[str]]


def sadd(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SADD key member [member ...]: reply with the number of new members."""
    _, key, *members = arguments
    collection = collections.for_update(context, key, SET)
    found = collection.members.get_all(members)
    new = {member: _PRESENT for member, old in zip(members, found, strict=True) if old is None}
    return replies.integer(len(new)), collection.change(new) if new else UNCHANGED


def srem(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SREM key member [member ...]."""
    _, key, *members = arguments
    return collections.remove_members(context, key, SET, members)


def sismember(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SISMEMBER key member."""
    _, key, member = arguments
    return replies.integer(int(collections.for_read(context, key, SET).get(member) is not None)), UNCHANGED


def smismember(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SMISMEMBER key member [member ...]."""
    _, key, *members = arguments
    collection = collections.for_read(context, key, SET)
    return replies.array([replies.integer(int(collection.get(member) is not None)) for member in members]), UNCHANGED


def smembers(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SMEMBERS key."""
    collection = collections.for_read(context, arguments[1], SET)
    return replies.unordered(replies.bounded(map(replies.bulk, collection)), context.protocol), UNCHANGED


def scard(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SCARD key."""
    return replies.integer(collections.for_read(context, arguments[1], SET).count), UNCHANGED


def smove(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SMOVE source destination member."""
    _, source, destination, member = arguments
    if not context.has(source):
        return ":0\r\n", UNCHANGED
    collection, new = collections.for_update(context, source, SET), collections.for_update(context, destination, SET)
    if collection.members.get(member) is None:
        return ":0\r\n", UNCHANGED
    if source == destination:
        return ":1\r\n", UNCHANGED
    added = new.change({member: _PRESENT}) if new.members.get(member) is None else []
    return ":1\r\n", [*collection.change({member: None}), *added]


def sintercard(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """SINTERCARD numkeys key [key ...] [LIMIT limit]; a limit of 0 means no limit."""
    count = integer(arguments[1]) or 0
    if not 0 < count < 2**31:
        raise CommandError("ERR numkeys should be greater than 0")
    if count > len(arguments) - 2:
        raise CommandError("ERR Number of keys can't be greater than number of args")
    limit = _parse_limit(arguments[2 + count :])
    members = _intersection(_read_sets(context, arguments[2 : 2 + count]))
    return replies.integer(sum(1 for _ in islice(members, limit or None))), UNCHANGED


def _intersection(sets: list[CollectionView]) -> Iterator[str]:
    """Intersect sets, in time proportional to the size of the smallest."""
    first, *others = sorted(sets, key=lambda each: each.count)
    return (member for member in first if all(other.get(member) is not None for other in others))


def _union(sets: list[CollectionView]) -> Iterable[str]:
    return dict.fromkeys(member for each in sets for member in each)


def _difference(sets: list[CollectionView]) -> Iterator[str]:
    first, *others = sets
    return collections.difference(first, others)


def _read_sets(context: ExecutionContext, keys: Iterable[str]) -> list[CollectionView]:
    """Look up all keys before combining any, so that each key of a wrong type raises `WRONGTYPE`."""
    return [collections.for_read(context, key, SET) for key in keys]


def _replying_handler(combine: _Combine) -> Callable[[ExecutionContext, tuple[str, ...]], Outcome]:
    def run(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
        members = combine(_read_sets(context, arguments[1:]))
        return replies.unordered(replies.bounded(map(replies.bulk, members)), context.protocol), UNCHANGED

    return run


def _storing_handler(combine: _Combine) -> Callable[[ExecutionContext, tuple[str, ...]], Outcome]:
    def run(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
        _, destination, *keys = arguments
        members = dict.fromkeys(combine(_read_sets(context, keys)), _PRESENT)
        return replies.integer(len(members)), collections.replace(context, destination, SET, members)

    return run


def _parse_limit(options: tuple[str, ...]) -> int:
    limit = 0
    for name, value in zip(options[::2], (*options[1::2], None), strict=False):
        if ascii_lower(name) != "limit" or value is None:
            raise CommandError(SYNTAX)
        found = integer(value)
        if found is None or found < 0:
            raise CommandError("ERR LIMIT can't be negative")
        limit = found
    return limit


def _smove_events(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[Event]:
    source, *destination = changed
    yield from emits("s", "srem")(arguments, [source])
    yield from (("s", "sadd", each) for each in destination)


sinter: Final = _replying_handler(_intersection)
"""SINTER key [key ...]."""
sunion: Final = _replying_handler(_union)
"""SUNION key [key ...]."""
sdiff: Final = _replying_handler(_difference)
"""SDIFF key [key ...]."""
sinterstore: Final = _storing_handler(_intersection)
"""SINTERSTORE destination key [key ...]."""
sunionstore: Final = _storing_handler(_union)
"""SUNIONSTORE destination key [key ...]."""
sdiffstore: Final = _storing_handler(_difference)
"""SDIFFSTORE destination key [key ...]."""

_SOURCES: Final = KeySpec("RO access", first=2, last=-1)
_STORE: Final = (KeySpec("OW update"), _SOURCES)
_STORE_INTERSECTION: Final = (KeySpec("RW update"), _SOURCES)
SETS: Final = (
    Command("sadd", -3, "write denyoom fast", "1.0.0", "Add members to a set", sadd, INSERT, events=emits("s", "sadd")),
    Command("scard", 2, "readonly fast", "1.0.0", "Count the members of a set", scard, INSPECT),
    Command("sdiff", -2, "readonly", "1.0.0", "Get the difference of sets", sdiff, READ_ALL),
    Command("sdiffstore", -3, "write denyoom", "1.0.0", "Store the difference of sets", sdiffstore, _STORE,
            events=stores("s", "sdiffstore")),
    Command("sinter", -2, "readonly", "1.0.0", "Get the intersection of sets", sinter, READ_ALL),
    Command("sintercard", -3, "readonly movablekeys", "7.0.0", "Count an intersection of sets", sintercard,
            READ_COUNTED),
    Command("sinterstore", -3, "write denyoom", "1.0.0", "Store the intersection of sets", sinterstore,
            _STORE_INTERSECTION, events=stores("s", "sinterstore")),
    Command("sismember", 3, "readonly fast", "1.0.0", "Check if a set contains a member", sismember, INSPECT),
    Command("smembers", 2, "readonly", "1.0.0", "Get all members of a set", smembers, READ),
    Command("smismember", -3, "readonly fast", "6.2.0", "Check if a set contains each member", smismember, READ),
    Command("smove", 4, "write fast", "1.0.0", "Move a member to another set", smove, MOVE, events=_smove_events),
    Command("spop", -2, "write fast", "1.0.0", "Pop random members of a set", random_members.spop, POP,
            events=emits("s", "spop")),
    Command("srandmember", -2, "readonly", "1.0.0", "Get random members of a set", random_members.srandmember, READ),
    Command("srem", -3, "write fast", "1.0.0", "Remove members from a set", srem, DELETE, events=emits("s", "srem")),
    Command("sscan", -3, "readonly", "2.8.0", "Iterate over the members of a set", scan.sscan, READ),
    Command("sunion", -2, "readonly", "1.0.0", "Get the union of sets", sunion, READ_ALL),
    Command("sunionstore", -3, "write denyoom", "1.0.0", "Store the union of sets", sunionstore, _STORE,
            events=stores("s", "sunionstore")),
)  # fmt: skip
