"""Keyspace notifications: derives Redis' event names from a command and its changes, as pub/sub messages."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias

from kvstore.keyspace import records
from kvstore.keyspace.records import KEY, MESSAGE, SETTING
from kvstore.resp.text import ascii_lower
from messages.snapshot import Change

EVENTS: Final = f"{SETTING}notify-keyspace-events"
"""The name of the record that holds the `notify-keyspace-events` flags."""

_CLASSES: Final = "g$lshzxetd"
"""The event classes that the flag `A` stands for. `m` (key miss) and `n` (new key) are accepted but never sent."""
_KNOWN: Final = frozenset(f"{_CLASSES}AKEmn")


class ChangedKey(NamedTuple):
    """A key that a command has changed; `exists` is False if the command deleted it."""

    db: int
    key: str
    exists: bool


_Event: TypeAlias = tuple[str, str, ChangedKey]
"""A keyspace event: its class flag, its name, and the key."""
_Rule: TypeAlias = Callable[[tuple[str, ...], Sequence[ChangedKey]], Iterable[_Event]]


def normalize_flags(text: str) -> str | None:
    """Return `notify-keyspace-events` flags in Redis' canonical form, or None if a flag is unknown."""
    if not _KNOWN.issuperset(text):
        return None
    wanted = _CLASSES if "A" in text else "".join(each for each in _CLASSES if each in text)
    classes, others = ("A", "KEm") if wanted == _CLASSES else (wanted, "nKEm")
    return classes + "".join(each for each in others if each in text)


def messages(found: Iterable[_Event], flags: str) -> Iterator[tuple[str, str]]:
    """Yield the (channel, message) pairs to publish for the events that `flags` enable."""
    for kind, event, (db, key, _) in found:
        if kind in flags or "A" in flags:
            if "K" in flags:
                yield f"__keyspace@{db}__:{key}", event
            if "E" in flags:
                yield f"__keyevent@{db}__:{event}", key


def expired(names: Iterable[str], flags: str) -> Iterator[tuple[str, str]]:
    """Yield the (channel, message) pairs of the `expired` events for these key record names."""
    keys = (ChangedKey(records.database_of(name), name.split("/", 2)[2], False) for name in names)
    return messages((("x", "expired", key) for key in keys), flags)


def expiry_notifications(changes: Sequence[Change], flags: str) -> tuple[Change, ...]:
    """Return the `expired` notifications, as changes for a log entry, for the keys that active expiry deletes.

    Their record names get an `x`, so that they differ from those of the messages that commands add to the same entry.
    """
    published = expired((name for name, _ in changes if name.startswith(KEY)), flags) if flags else ()
    return tuple((f"{MESSAGE}x{number}/{channel}", text) for number, (channel, text) in enumerate(published))


def events(arguments: tuple[str, ...], changes: Iterable[Change]) -> Iterable[_Event]:
    """Derive a command's keyspace events from its arguments and the changes that it made."""
    changed = [
        ChangedKey(records.database_of(name), name.split("/", 2)[2], content is not None)
        for name, content in changes
        if name.startswith(KEY)
    ]
    rule = _RULES.get(ascii_lower(arguments[0]))
    return () if rule is None or not changed else rule(arguments, changed)


def _each(kind: str, event: str) -> _Rule:
    """Make a rule that emits one event per changed key, followed by `del` if the key lost its last member."""

    def emit(_: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
        for each in changed:
            yield kind, event, each
            if not each.exists:
                yield "g", "del", each

    return emit


def _deleted(_: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    return (("g", "del", each) for each in changed)


def _stored(kind: str, event: str = "") -> _Rule:
    """Make the rule for a command that stores a result: `event` or else its name, or `del` if the result is empty."""

    def emit(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
        for each in changed:
            yield (kind, event or ascii_lower(arguments[0]), each) if each.exists else ("g", "del", each)

    return emit


def _set(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    ends = ascii_lower(arguments[0]) in {"setex", "psetex"} or not {"ex", "px", "exat", "pxat"}.isdisjoint(
        map(ascii_lower, arguments[3:])
    )
    for each in changed:
        yield "$", "set", each
        if ends:
            yield "g", "expire", each


def _ttl_changed(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    """Emit the event of EXPIRE or GETEX: `expire`, `persist`, or `del` if the expiry time has already passed."""
    event = "persist" if ascii_lower(arguments[-1]) == "persist" else "expire"
    return (("g", event if each.exists else "del", each) for each in changed)


def _renamed(_: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    return zip("gg", ("rename_from", "rename_to"), changed, strict=True)


def _moved(_: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    return zip("gg", ("move_from", "move_to"), changed, strict=True)


def _zadded(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    is_sum = ascii_lower(arguments[0]) == "zincrby" or "incr" in map(ascii_lower, arguments[2:-2])
    return (("z", "zincr" if is_sum else "zadd", each) for each in changed)


def _member_moved(_: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    source, *destination = changed
    yield from _each("s", "srem")((), [source])
    yield from (("s", "sadd", each) for each in destination)


def _popped(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterable[_Event]:
    """Emit the events of a pop command; blocking and multi-key forms report the plain pop, such as `lpop`."""
    name = ascii_lower(arguments[0]).removeprefix("b")
    if name in {"lmpop", "zmpop"}:
        ends = {"left": "lpop", "right": "rpop", "min": "zpopmin", "max": "zpopmax"}
        name = next(ends[word] for word in map(ascii_lower, reversed(arguments)) if word in ends)
    return _each("z" if name.startswith("z") else "l", name)((), changed)


def _element_moved(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[_Event]:
    sides = [ascii_lower(word) for word in arguments[3:5]] if "move" in ascii_lower(arguments[0]) else ["right", "left"]
    source, destination = changed[0], changed[-1]
    yield "l", f"{sides[1][0]}push", destination
    yield from _each("l", f"{sides[0][0]}pop")((), [source])


_RULES: Final[Mapping[str, _Rule]] = {
    **{name: _each("$", name) for name in ("append", "incrbyfloat", "setrange")},
    **dict.fromkeys(("incr", "incrby", "decr", "decrby"), _each("$", "incrby")),
    **dict.fromkeys(("getset", "mset", "msetnx", "setnx"), _each("$", "set")),
    **dict.fromkeys(("set", "setex", "psetex"), _set),
    **dict.fromkeys(("del", "unlink", "getdel"), _deleted),
    **dict.fromkeys(("expire", "pexpire", "expireat", "pexpireat", "getex"), _ttl_changed),
    **dict.fromkeys(("rename", "renamenx"), _renamed),
    "persist": _each("g", "persist"),
    "copy": _each("g", "copy_to"),
    "move": _moved,
    **dict.fromkeys(("restore", "restore-asking"), _stored("g", "restore")),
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
    **dict.fromkeys(("setbit", "bitfield"), _each("$", "setbit")),
    "bitop": _stored("$", "set"),
    **dict.fromkeys(("pfadd", "pfmerge"), _each("$", "pfadd")),
    "geoadd": _each("z", "zadd"),
    "geosearchstore": _stored("z"),
    **dict.fromkeys(("georadius", "georadiusbymember"), _stored("z", "georadiusstore")),
    "sort": _stored("l", "sortstore"),
}
"""The rule that derives the events of each write command, by command name."""
