"""Keyspace notifications: the rules that derive events from a command's changes, and the events' pub/sub messages."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, Literal, NamedTuple, TypeAlias

from kvstore.keyspace import records
from kvstore.keyspace.records import KEY, MESSAGE, SETTING
from messages.snapshot import Change
from protocol.resp.text import ascii_lower

EVENTS: Final = f"{SETTING}notify-keyspace-events"
"""The name of the record that holds the `notify-keyspace-events` flags."""

_CLASSES: Final = "g$lshzxetd"
"""The event classes that the flag `A` stands for. There are no events for `m` (key miss) and `n` (new key)."""
_KNOWN: Final = frozenset(f"{_CLASSES}AKE")


class ChangedKey(NamedTuple):
    """A key that a command has changed; `exists` is False if the command deleted it."""

    db: int
    key: str
    exists: bool


EventClass: TypeAlias = Literal["g", "$", "l", "s", "h", "z", "t"]
"""The flag that enables a command's event: generic, string, list, set, hash, sorted set or stream."""
Event: TypeAlias = tuple[str, str, ChangedKey]
"""A keyspace event: its class flag, its name, and the key."""
EventRule: TypeAlias = Callable[[tuple[str, ...], Sequence[ChangedKey]], Iterable[Event]]
"""A function from a command's arguments and the keys that it changed, at least one, to its events."""


def normalize_flags(text: str) -> str | None:
    """Return `notify-keyspace-events` flags in Redis' canonical form, or None if a flag is unknown."""
    if not _KNOWN.issuperset(text):
        return None
    wanted = _CLASSES if "A" in text else "".join(each for each in _CLASSES if each in text)
    return ("A" if wanted == _CLASSES else wanted) + "".join(each for each in "KE" if each in text)


def messages(found: Iterable[Event], flags: str) -> Iterator[tuple[str, str]]:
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


def events(rule: EventRule, arguments: tuple[str, ...], changes: Iterable[Change]) -> Iterable[Event]:
    """Derive a command's keyspace events from its arguments and the changes that it made."""
    changed = [
        ChangedKey(records.database_of(name), name.split("/", 2)[2], content is not None)
        for name, content in changes
        if name.startswith(KEY)
    ]
    return rule(arguments, changed) if changed else ()


# --- rules for `Command.events` ------------------------------------------------------------------------------------

BY_HANDLER: Final[EventRule] = lambda _arguments, _changed: ()  # noqa: E731 # a constant in the command table
"""The rule of a command whose handler sends its events itself, with `context.notify` or `Stream.notify`."""

NO_EVENTS: Final = BY_HANDLER
"""The rule of a write command that sends no events."""


def emits(kind: EventClass, event: str) -> EventRule:
    """Make the usual rule: `event` for each changed key, followed by `del` if the key lost its last member."""

    def rule(_: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[Event]:
        for each in changed:
            yield kind, event, each
            if not each.exists:
                yield "g", "del", each

    return rule


def stores(kind: EventClass, event: str) -> EventRule:
    """Make the rule of a command that stores a result: `event`, or only `del` if the result is empty."""
    return lambda _, changed: ((kind, event, each) if each.exists else ("g", "del", each) for each in changed)


def transfers(event: str) -> EventRule:
    """Make the rule of RENAME or MOVE: `EVENT_from` for the source, and `EVENT_to` for the destination."""
    return lambda _, changed: zip("gg", (f"{event}_from", f"{event}_to"), changed, strict=True)


def deleted(_: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[Event]:
    """Yield `del` for each changed key."""
    return (("g", "del", each) for each in changed)


def ttl_changed(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterator[Event]:
    """Yield the event of EXPIRE or GETEX: `expire`, `persist`, or `del` if the expiry time has already passed."""
    event = "persist" if ascii_lower(arguments[-1]) == "persist" else "expire"
    return (("g", event if each.exists else "del", each) for each in changed)


_POPS: Final = {
    "left": emits("l", "lpop"),
    "right": emits("l", "rpop"),
    "min": emits("z", "zpopmin"),
    "max": emits("z", "zpopmax"),
}


def popped(arguments: tuple[str, ...], changed: Sequence[ChangedKey]) -> Iterable[Event]:
    """Yield the events of LMPOP, ZMPOP and their blocking forms, which are those of the plain pop, such as `lpop`."""
    rule = next(_POPS[word] for word in map(ascii_lower, reversed(arguments)) if word in _POPS)
    return rule(arguments, changed)
