"""Keyspace events: what a command has done to a key, in the words of Redis, for whoever listens to that."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from kvstore.keyspace import records
from kvstore.keyspace.records import KEY, MESSAGE, SETTING
from kvstore.resp.text import ascii_lower
from messages.snapshot import Change

EVENTS: Final = f"{SETTING}notify-keyspace-events"
"""The record that says which events are told."""

_CLASSES: Final = "g$lshzxetd"
"""What is meant by `A`; `m`, for keys that are missed, and `n`, for new ones, are taken and tell nothing."""
_KNOWN: Final = frozenset(f"{_CLASSES}AKEmn")


class Changed(NamedTuple):
    """A key that a command has changed, and whether it is there since."""

    db: int
    key: str
    is_there: bool


_Told: TypeAlias = tuple[str, str, Changed]
"""The class of an event, its name, and the key."""
_Way: TypeAlias = Callable[[tuple[str, ...], Sequence[Changed]], Iterable[_Told]]


def flags_of(text: str) -> str | None:
    """A setting as Redis writes it; None when it has characters that mean nothing."""
    if not _KNOWN.issuperset(text):
        return None
    wanted = _CLASSES if "A" in text else "".join(each for each in _CLASSES if each in text)
    classes, others = ("A", "KEm") if wanted == _CLASSES else (wanted, "nKEm")
    return classes + "".join(each for each in others if each in text)


def messages(told: Iterable[_Told], flags: str) -> Iterator[tuple[str, str]]:
    """Channels, and what is said there, for a setting."""
    for kind, event, (db, key, _) in told:
        if kind in flags or "A" in flags:
            if "K" in flags:
                yield f"__keyspace@{db}__:{key}", event
            if "E" in flags:
                yield f"__keyevent@{db}__:{event}", key


def expired(names: Iterable[str], flags: str) -> Iterator[tuple[str, str]]:
    """The same for keys whose time is over, by the names of their records."""
    keys = (Changed(records.database_of(name), name.split("/", 2)[2], False) for name in names)
    return messages((("x", "expired", key) for key in keys), flags)


def expiry_notifications(changes: Sequence[Change], flags: str) -> tuple[Change, ...]:
    """What an entry is to say of keys that it removes because their time is over, beside all that a batch says."""
    said = expired((name for name, _ in changes), flags) if flags else ()
    return tuple((f"{MESSAGE}x{number}/{channel}", text) for number, (channel, text) in enumerate(said))


def events(arguments: tuple[str, ...], changes: Iterable[Change]) -> Iterable[_Told]:
    """What a command has done, by what it has changed."""
    changed = [
        Changed(records.database_of(name), name.split("/", 2)[2], content is not None)
        for name, content in changes
        if name.startswith(KEY)
    ]
    way = _WAYS.get(ascii_lower(arguments[0]))
    return () if way is None or not changed else way(arguments, changed)


def _each(kind: str, event: str) -> _Way:
    """The same event for each key; one that is gone with the last that it had is deleted then."""

    def told(_: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
        for each in changed:
            yield kind, event, each
            if not each.is_there:
                yield "g", "del", each

    return told


def _gone(_: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
    return (("g", "del", each) for each in changed)


def _stored(kind: str) -> _Way:
    """What is combined to nothing deletes what was there."""

    def told(arguments: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
        for each in changed:
            yield (kind, ascii_lower(arguments[0]), each) if each.is_there else ("g", "del", each)

    return told


def _set(arguments: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
    ends = ascii_lower(arguments[0]) in {"setex", "psetex"} or not {"ex", "px", "exat", "pxat"}.isdisjoint(
        map(ascii_lower, arguments[3:])
    )
    for each in changed:
        yield "$", "set", each
        if ends:
            yield "g", "expire", each


def _ended(arguments: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
    """EXPIRE and GETEX: a key whose time is over already is deleted."""
    event = "persist" if ascii_lower(arguments[-1]) == "persist" else "expire"
    return (("g", event if each.is_there else "del", each) for each in changed)


def _renamed(_: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
    return zip("gg", ("rename_from", "rename_to"), changed, strict=True)


def _zadded(arguments: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
    is_sum = ascii_lower(arguments[0]) == "zincrby" or "incr" in map(ascii_lower, arguments[2:-2])
    return (("z", "zincr" if is_sum else "zadd", each) for each in changed)


def _member_moved(_: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
    source, *destination = changed
    yield from _each("s", "srem")((), [source])
    yield from (("s", "sadd", each) for each in destination)


def _popped(arguments: tuple[str, ...], changed: Sequence[Changed]) -> Iterable[_Told]:
    """Commands that may wait, and such that name an end."""
    name = ascii_lower(arguments[0]).removeprefix("b")
    if name in {"lmpop", "zmpop"}:
        ends = {"left": "lpop", "right": "rpop", "min": "zpopmin", "max": "zpopmax"}
        name = next(ends[word] for word in map(ascii_lower, reversed(arguments)) if word in ends)
    return _each("z" if name.startswith("z") else "l", name)((), changed)


def _element_moved(arguments: tuple[str, ...], changed: Sequence[Changed]) -> Iterator[_Told]:
    sides = [ascii_lower(word) for word in arguments[3:5]] if "move" in ascii_lower(arguments[0]) else ["right", "left"]
    source, destination = changed[0], changed[-1]
    yield "l", f"{sides[1][0]}push", destination
    yield from _each("l", f"{sides[0][0]}pop")((), [source])


_WAYS: Final[Mapping[str, _Way]] = {
    **{name: _each("$", name) for name in ("append", "incrbyfloat", "setrange")},
    **dict.fromkeys(("incr", "incrby", "decr", "decrby"), _each("$", "incrby")),
    **dict.fromkeys(("getset", "mset", "msetnx", "setnx"), _each("$", "set")),
    **dict.fromkeys(("set", "setex", "psetex"), _set),
    **dict.fromkeys(("del", "unlink", "getdel"), _gone),
    **dict.fromkeys(("expire", "pexpire", "expireat", "pexpireat", "getex"), _ended),
    **dict.fromkeys(("rename", "renamenx"), _renamed),
    "persist": _each("g", "persist"),
    "copy": _each("g", "copy_to"),
    **dict.fromkeys(("hset", "hmset", "hsetnx"), _each("h", "hset")),
    **{name: _each("h", name) for name in ("hdel", "hincrby", "hincrbyfloat")},
    **{name: _each("s", name) for name in ("sadd", "srem", "spop")},
    "smove": _member_moved,
    **dict.fromkeys(("sinterstore", "sunionstore", "sdiffstore"), _stored("s")),
    **dict.fromkeys(("lpush", "lpushx"), _each("l", "lpush")),
    **dict.fromkeys(("rpush", "rpushx"), _each("l", "rpush")),
    **{name: _each("l", name) for name in ("linsert", "lset", "lrem", "ltrim")},
    **dict.fromkeys(("lmove", "rpoplpush", "blmove", "brpoplpush"), _element_moved),
    **dict.fromkeys(("lpop", "rpop", "blpop", "brpop", "lmpop", "blmpop"), _popped),
    **dict.fromkeys(("zpopmin", "zpopmax", "bzpopmin", "bzpopmax", "zmpop", "bzmpop"), _popped),
    **dict.fromkeys(("zadd", "zincrby"), _zadded),
    **{name: _each("z", name) for name in ("zrem", "zremrangebyrank", "zremrangebyscore", "zremrangebylex")},
    **dict.fromkeys(("zinterstore", "zunionstore", "zdiffstore", "zrangestore"), _stored("z")),
}
"""What each command is said to have done."""
