"""The checker's model of Redis' streams and consumer groups. It shares no code with the store that it checks.

The model has no clock. `XADD *` may reply with any ID above the last one, idle times are ignored, and a claim must have
a minimum idle time of 0. A history must give each entry unique fields, by which `revealed_ids` finds the ID of an XADD
whose reply was lost. Commands may name only IDs that are revealed in this way.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple, TypeAlias

from linearizability.matchers import InOrder, Satisfies, matches_reply
from linearizability.observed_values import text
from linearizability.strings import ERROR, UNKNOWN

MARK: Final = "XMARK"
"""A pseudo-command, `("XMARK", key, name)`: a blocking XREAD resolves `$`, and keeps that position under a unique name.

Its reply is the first ID that the XREAD returned, which cannot exist yet, or None after a timeout.
"""
READ_MARKED: Final = "XREADMARKED"
"""A pseudo-command, `("XREADMARKED", key, name)`: that XREAD, without COUNT, replies with all later entries."""

Id: TypeAlias = tuple[int, int]
Fields: TypeAlias = tuple[bytes, ...]
Arguments: TypeAlias = Sequence[bytes]

_ID: Final = re.compile(rb"(\d+)-(\d+)")
_ZERO: Final = (0, 0)
_BOUNDS: Final = {b"0": _ZERO, b"-": _ZERO, b"+": (2**64, 0)}
_ANY_NUMBER: Final = Satisfies(lambda word: isinstance(word, int) and word >= 0)


class Delivery(NamedTuple):
    """The consumer of a pending entry, and the number of times that the entry was delivered."""

    consumer: bytes
    times: int


class Stream(NamedTuple):
    """An immutable stream value, with the attributes of `_Stream`."""

    last_id: Id = _ZERO
    entries: tuple[tuple[Id, Fields], ...] = ()
    groups: frozenset[tuple[bytes, Id, frozenset[tuple[Id, Delivery]]]] = frozenset()
    marks: frozenset[tuple[bytes, Id]] = frozenset()
    guessed: frozenset[Id] = frozenset()


@dataclass(slots=True)
class _Group:
    """A consumer group: its last delivered ID, and its pending entries."""

    last_id: Id
    pending: dict[Id, Delivery] = field(default_factory=dict)


class _RefusedError(Exception):
    """The command gets an error reply, because a consumer group is missing or exists already."""


class _Stream:
    """A mutable copy of a stream, for one command with the reply `answered`. A missing key is an empty stream."""

    def __init__(self, value: Stream | None, answered: object) -> None:
        self.exists = value is not None
        self.answered: Final = answered
        self.last_id, entries, groups, marks, guessed = value or Stream()
        self.entries: Final = dict(entries)
        self.groups: Final = {name: _Group(last_id, dict(pending)) for name, last_id, pending in groups}
        self.marks: Final = dict(marks)
        """The positions of the blocked reads with `$`."""
        self.guessed: Final = set(guessed)
        """The lowest possible IDs of the entries whose real ID no reply reveals."""

    def frozen(self) -> Stream | None:
        """Return the immutable value, or None if the key does not exist."""
        if not self.exists:
            return None
        groups = frozenset((name, each.last_id, frozenset(each.pending.items())) for name, each in self.groups.items())
        entries = tuple(self.entries.items())
        return Stream(self.last_id, entries, groups, frozenset(self.marks.items()), frozenset(self.guessed))

    def group(self, name: bytes) -> _Group:
        """Return a consumer group that must exist."""
        if name not in self.groups:
            raise _RefusedError
        return self.groups[name]

    def after(self, position: Id) -> list[Id]:
        """Return the IDs of the entries after a position."""
        return [each for each in self.entries if each > position]

    def id_reply(self, id_: Id) -> object:
        """Return the expected form of an ID in a reply, or a matcher if the ID is guessed."""
        return Satisfies(lambda word: (_id_in(word) or _ZERO) >= id_) if id_ in self.guessed else b"%d-%d" % id_

    def entries_reply(self, ids: Iterable[Id]) -> InOrder:
        """Return a matcher for these entries. A deleted entry has None for its fields."""
        return InOrder(tuple(InOrder((self.id_reply(each), self.entries.get(each))) for each in ids))

    def read_reply(self, key: bytes, ids: Iterable[Id]) -> Satisfies:
        """Return a matcher for the reply of XREAD or XREADGROUP: an array of one pair in RESP2, a map in RESP3."""
        pair = InOrder((key, self.entries_reply(ids)))
        return Satisfies(lambda reply: matches_reply(pair, reply) or matches_reply(InOrder((pair,)), reply))


def _id_in(word: object) -> Id | None:
    found = _ID.fullmatch(word) if isinstance(word, bytes) else None
    return None if found is None else (int(found[1]), int(found[2]))


def _id(word: bytes) -> Id:
    found = _BOUNDS.get(word) or _id_in(word)
    if found is None:
        raise ValueError(f"the checker has no model of the stream ID {word!r:.80}")
    return found


def _count(options: Arguments) -> int | None:
    return int(options[options.index(b"COUNT") + 1]) if b"COUNT" in options else None


# --- entries ---------------------------------------------------------------------------------------------------


def added_fields(command: Arguments) -> Fields:
    """Return the fields and values of an `XADD key [MAXLEN count] * field value ...`."""
    return tuple(command[command.index(b"*") + 1 :])


def _xadd(stream: _Stream, arguments: Arguments) -> object:
    lowest = stream.last_id[0], stream.last_id[1] + 1
    if stream.answered is UNKNOWN:
        stream.guessed.add(lowest)
    stream.exists, stream.last_id = True, max(lowest, _id_in(stream.answered) or _ZERO)
    stream.entries[stream.last_id] = added_fields(arguments)
    if arguments[1] != b"*":
        _xtrim(stream, arguments[:3])
    return stream.id_reply(stream.last_id)


def _xtrim(stream: _Stream, arguments: Arguments) -> object:
    _, strategy, threshold = arguments
    if strategy == b"MAXLEN":
        removed = list(stream.entries)[: max(len(stream.entries) - int(threshold), 0)]
    else:
        removed = [each for each in stream.entries if each < _id(threshold)]
    for each in removed:
        del stream.entries[each]
    return len(removed)


def _xdel(stream: _Stream, arguments: Arguments) -> object:
    return sum(stream.entries.pop(_id(word), None) is not None for word in arguments[1:])


def _xrange(stream: _Stream, arguments: Arguments) -> object:
    _, start, end, *options = arguments
    return stream.entries_reply([each for each in stream.entries if _id(start) <= each <= _id(end)][: _count(options)])


def _xread(stream: _Stream, arguments: Arguments) -> object:
    """Model XREAD of one stream. With BLOCK, it reads at the instant when it completes; None means a timeout."""
    *options, key, position = arguments
    ids = stream.after(_id(position))[: _count(options)]
    return stream.read_reply(key, ids) if ids else None


def _mark(stream: _Stream, arguments: Arguments) -> object:
    last_id = stream.marks[arguments[1]] = stream.last_id
    return Satisfies(lambda word: word is None or (_id_in(word) or _ZERO) > last_id)


def _read_marked(stream: _Stream, arguments: Arguments) -> object:
    key, name = arguments
    ids = stream.after(stream.marks.pop(name, _ZERO))  # a missing key keeps no mark
    return stream.read_reply(key, ids) if ids else None


# --- consumer groups -------------------------------------------------------------------------------------------


def _xgroup(stream: _Stream, arguments: Arguments) -> object:
    match arguments:
        case b"CREATE", _, name, position, *options:
            if name in stream.groups or not (stream.exists or b"MKSTREAM" in options):
                raise _RefusedError
            stream.exists, stream.groups[name] = True, _Group(stream.last_id if position == b"$" else _id(position))
            return b"OK"
        case b"SETID", _, name, position:
            stream.group(name).last_id = stream.last_id if position == b"$" else _id(position)
            return b"OK"
        case b"DESTROY", _, name:
            return int(stream.groups.pop(name, None) is not None) if stream.exists else ERROR
        case b"DELCONSUMER", _, name, consumer:
            group = stream.group(name)
            return len([group.pending.pop(each) for each in _owned(group, consumer)])
        case _:
            raise ValueError(f"the checker has no model of XGROUP {arguments[0]!r:.80}")


def _owned(group: _Group, consumer: bytes) -> list[Id]:
    return sorted(id_ for id_, delivery in group.pending.items() if delivery.consumer == consumer)


def _xreadgroup(stream: _Stream, arguments: Arguments) -> object:
    """Model XREADGROUP of one stream; BLOCK is treated as in XREAD."""
    _, name, consumer, *options, key, position = arguments
    group = stream.group(name)
    if position != b">":
        ids = [each for each in _owned(group, consumer) if each > _id(position)][: _count(options)]
        for each in ids:
            group.pending[each] = Delivery(consumer, group.pending[each].times + (each in stream.entries))
        return stream.read_reply(key, ids)
    ids = stream.after(group.last_id)[: _count(options)]
    if not ids:
        return None
    group.last_id = ids[-1]
    if b"NOACK" not in options:
        group.pending.update(dict.fromkeys(ids, Delivery(consumer, 1)))
    return stream.read_reply(key, ids)


def _xack(stream: _Stream, arguments: Arguments) -> object:
    _, name, *ids = arguments
    pending = stream.groups[name].pending if name in stream.groups else {}
    return sum(pending.pop(_id(word), None) is not None for word in ids)


def _xpending(stream: _Stream, arguments: Arguments) -> object:
    """Model `XPENDING key group start end count [consumer]`."""
    _, name, start, end, count, *consumer = arguments
    group = stream.group(name)
    ids = _owned(group, *consumer) if consumer else sorted(group.pending)
    found = [(each, group.pending[each]) for each in ids if _id(start) <= each <= _id(end)][: int(count)]
    return InOrder(tuple(InOrder((stream.id_reply(id_), owner, _ANY_NUMBER, times)) for id_, (owner, times) in found))


def _claim(stream: _Stream, arguments: Arguments, ids: Iterable[Id]) -> InOrder:
    """Give the pending entries among `ids` to the claiming consumer, and forget those that were deleted."""
    _, name, consumer, min_idle_ms, *_ = arguments
    if int(min_idle_ms):
        raise ValueError("the checker has no model of a claim with a minimum idle time")
    pending, claimed = stream.group(name).pending, []
    for each in ids:
        old = pending.pop(each, None)
        if old is not None and each in stream.entries:
            pending[each] = Delivery(consumer, old.times + 1)
            claimed.append(each)
    return stream.entries_reply(claimed)


def _xautoclaim(stream: _Stream, arguments: Arguments) -> object:
    _, name, _, _, start, *options = arguments
    count = _count(options) or 100
    ids = [each for each in sorted(stream.group(name).pending) if each >= _id(start)]
    cursor = stream.id_reply(ids[count]) if len(ids) > count else b"0-0"
    deleted = tuple(stream.id_reply(each) for each in ids[:count] if each not in stream.entries)
    return InOrder((cursor, _claim(stream, arguments, ids[:count]), InOrder(deleted)))


# --- the interface ---------------------------------------------------------------------------------------------

ON_STREAMS: Final[dict[bytes, Callable[[_Stream, Arguments], object]]] = {
    b"XADD": _xadd,
    b"XTRIM": _xtrim,
    b"XDEL": _xdel,
    b"XLEN": lambda stream, _: len(stream.entries),
    b"XRANGE": _xrange,
    b"XREAD": _xread,
    MARK.encode(): _mark,
    READ_MARKED.encode(): _read_marked,
    b"XGROUP": _xgroup,
    b"XREADGROUP": _xreadgroup,
    b"XACK": _xack,
    b"XPENDING": _xpending,
    b"XCLAIM": lambda stream, arguments: _claim(stream, arguments, map(_id, arguments[4:])),
    b"XAUTOCLAIM": _xautoclaim,
}
"""Stream command models by name. Each updates the stream in place, and returns the expected reply or a matcher."""

CHANGE_STREAMS: Final = frozenset(ON_STREAMS) - {b"XLEN", b"XRANGE", b"XREAD", b"XPENDING"}


def run_on_stream(value: Stream | None, command: Arguments, answered: object) -> tuple[object, Stream | None]:
    """Return the expected reply to a stream command, or a matcher, and the stream's new value."""
    stream = _Stream(value, answered)
    try:
        expected = ON_STREAMS[command[0]](stream, command[1:])
    except _RefusedError:
        return ERROR, value
    return expected, stream.frozen() if command[0] in CHANGE_STREAMS else value


def had_no_effect(command: Arguments, answered: object) -> bool:
    """Return True for a stream command whose reply shows that it changed nothing, such as a timeout."""
    return command[0] in ON_STREAMS and (answered is ERROR or (command[0] == b"XREADGROUP" and answered is None))


def stream_key(command: Arguments) -> bytes:
    """Return the key of a stream command; raises ValueError for a read of several streams."""
    if command[0] not in {b"XREAD", b"XREADGROUP"}:
        return command[2 if command[0] == b"XGROUP" else 1]
    if command[-3] != b"STREAMS":
        raise ValueError("the checker has no model of reading several streams at once")
    return command[-2]


def entries_in(reply: object) -> Iterator[tuple[bytes, Fields]]:
    """Yield the ID and the fields of each entry in a reply, at any depth."""
    match reply:
        case (bytes(id_), (bytes(), *_) as fields) if _id_in(id_):
            yield id_, tuple(map(text, fields))
        case tuple():
            for part in reply:
                yield from entries_in(part)
        case _:
            pass


def revealed_ids(replies: Iterable[tuple[Arguments, object]]) -> dict[Fields, object]:
    """Return the ID of each entry that one of these commands, each with its reply, has added or read, by its fields."""
    ids: dict[Fields, object] = {}
    for command, reply in replies:
        if command[0] == b"XADD" and _id_in(reply):
            ids[added_fields(command)] = reply
        elif command[0] in ON_STREAMS:
            ids.update((fields, id_) for id_, fields in entries_in(reply))
    return ids
