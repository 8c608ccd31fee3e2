"""Helpers shared by the hash, set, sorted set and list commands: look up a key's collection and build its changes."""

from collections.abc import Collection as Collection_
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import SYNTAX, WRONG_TYPE, CommandError
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import CollectionView
from kvstore.keyspace.records import Value
from kvstore.resp import replies
from kvstore.resp.text import ascii_lower, integer
from messages.snapshot import Change

_NOTHING: Final = CollectionView()
_MANY: Final = 1000
"""Minimum number of removed members at which rewriting the remaining ones is considered instead."""


class CollectionHandle(NamedTuple):
    """A collection that a command is about to modify, with its key and current members. `value` is None for a
    new key.
    """

    state: ExecutionContext
    key: str
    type: str
    value: Value | None
    members: CollectionView

    def change(self, changes: Mapping[str, str | None]) -> list[Change]:
        """Return the changes that set or remove (None) these members.

        The key is created with its first member, and deleted with its last.
        """
        state, key, _, value, members = self
        if members.count <= len(changes) and _are_all(members, changes):
            return [state.remove(key)]
        collection_id = state.new_collection_id(self.type) if value is None else value.data
        return [
            state.put(key, collection_id, expires_at_ms=value and value.expires_at_ms, type_=self.type),
            *(state.member(collection_id, name, content) for name, content in changes.items()),
        ]

    def less(self, gone: Collection_[str]) -> Collection_[Change]:
        """Return the changes that remove these members. If most of a large collection goes, rewrite the rest
        instead.
        """
        if not gone:
            return UNCHANGED
        if len(gone) < _MANY or 2 * len(gone) < self.members.count:
            return self.change(dict.fromkeys(gone))
        without = frozenset(gone)
        kept = {name: content for name, content in self.members.items() if name not in without}
        return replace(self.state, self.key, self.type, kept, self.value and self.value.expires_at_ms)


def _are_all(members: CollectionView, changes: Mapping[str, str | None]) -> bool:
    """Return True if the changes leave the collection empty."""
    return all(content is None for content in changes.values()) and all(name in changes for name in members)


def look(state: ExecutionContext, key: str, type_: str) -> CollectionHandle:
    """Look up a collection in order to modify it. A missing key counts as empty; another type raises `WRONGTYPE`."""
    value = state.value(key)
    if value is None:
        return CollectionHandle(state, key, type_, None, _NOTHING)
    if value.type != type_:
        raise CommandError(WRONG_TYPE)
    return CollectionHandle(state, key, type_, value, state.collection(value.data))


def under(state: ExecutionContext, key: str, type_: str) -> CollectionView:
    """Look up a collection in order to read it. A missing key counts as empty; another type raises `WRONGTYPE`."""
    return look(state, key, type_).members


def replace(
    state: ExecutionContext, key: str, type_: str, contents: Mapping[str, str], expires_at_ms: int | None = None
) -> list[Change]:
    """Return the changes that overwrite a key of any type with a new collection, or delete it if `contents` is
    empty.
    """
    if not contents:
        return [state.remove(key)] if state.has(key) else []
    collection_id = state.new_collection_id(type_)
    return [
        state.put(key, collection_id, expires_at_ms=expires_at_ms, type_=type_),
        *(state.member(collection_id, name, content) for name, content in contents.items()),
    ]


def without(state: ExecutionContext, key: str, type_: str, names: Iterable[str]) -> Outcome:
    """Remove members for HDEL, SREM and ZREM, and reply with the number that existed."""
    there = look(state, key, type_)
    gone = {name: None for name in names if there.members.get(name) is not None}
    return replies.integer(len(gone)), there.change(gone) if gone else UNCHANGED


def parse_mpop(arguments: tuple[str, ...], ends: tuple[str, str]) -> tuple[tuple[str, ...], str, int]:
    """Parse the arguments of LMPOP or ZMPOP into the keys, the end to pop from, and the count."""
    number = integer(arguments[0])
    if number is None or number < 1:
        raise CommandError("ERR numkeys should be greater than 0")
    keys, rest = arguments[1 : number + 1], arguments[number + 1 :]
    if not rest or ascii_lower(rest[0]) not in ends:
        raise CommandError(SYNTAX)
    count: int | None = None
    for name, amount in zip(rest[1::2], (*rest[2::2], None), strict=False):
        if ascii_lower(name) != "count" or amount is None or count is not None:
            raise CommandError(SYNTAX)
        count = integer(amount)
        if count is None or count < 1:
            raise CommandError("ERR count should be greater than 0")
    return keys, ascii_lower(rest[0]), count or 1
