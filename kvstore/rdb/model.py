"""Keys and values, independent of their encoding in an RDB file, in JSON or in the store's records."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final, NamedTuple, TypeAlias

TYPES: Final = ("string", "list", "set", "zset", "hash", "stream")

PENDING_MAX: Final = 100_000
"""Maximum number of groups, consumers and pending entries of a stream that is read; they are all held in memory."""

Item: TypeAlias = tuple[str, ...]
"""One part of a value, in the form that the command which adds it takes.

| Type | Item |
|---|---|
| string | the whole value, as the only item |
| list, set | element |
| zset | score, member |
| hash | field, value, and the expiry time in Unix milliseconds if the field has one |
| stream | ID, then fields and values alternately |
"""


class UnsupportedError(Exception):
    """A value is valid, but this store cannot hold it. The message is a phrase, such as `a value of 9 bytes`."""


class Pending(NamedTuple):
    """A stream entry that was delivered to a consumer and not acknowledged yet."""

    id: str
    delivered_at_ms: int
    deliveries: int


class Consumer(NamedTuple):
    """A consumer of a stream. `active_at_ms` is -1 if it has never received an entry."""

    name: str
    seen_at_ms: int
    active_at_ms: int
    pending: list[Pending]


class Group(NamedTuple):
    """A consumer group. `entries_read` is None if it is unknown."""

    name: str
    last_id: str
    entries_read: int | None
    consumers: list[Consumer]


@dataclass(slots=True)
class StreamState:
    """Everything about a stream except its entries."""

    last_id: str = "0-0"
    max_deleted_id: str = "0-0"
    entries_added: int = 0
    groups: list[Group] = field(default_factory=list)


class Value(NamedTuple):
    """A value of one of the `TYPES`.

    A reader parses `items` on demand, so they can be iterated only once, and only before the next key is read. The
    iteration may end with `UnsupportedError`. `stream` is complete once the iteration has ended.
    """

    type: str
    items: Iterable[Item]
    stream: StreamState | None = None


class Key(NamedTuple):
    """A key with its value."""

    db: int
    name: str
    expires_at_ms: int | None
    value: Value


class Library(NamedTuple):
    """A function library."""

    code: str


def split_id(text: str) -> tuple[int, int]:
    """Split a stream ID into its milliseconds and its sequence number."""
    ms, _, sequence = text.partition("-")
    return int(ms), int(sequence)
