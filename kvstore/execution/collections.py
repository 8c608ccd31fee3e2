"""What all have in common that are no strings: looking at what a key has, and saying what becomes of it."""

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
"""Of so many that go, it is asked whether fewer stay."""


class CollectionHandle(NamedTuple):
    """A key that is to be changed, and what it has now."""

    state: ExecutionContext
    key: str
    type: str
    value: Value | None
    members: CollectionView

    def change(self, changes: Mapping[str, str | None]) -> list[Change]:
        """Say that some of this is different from now on: the key is made for the first, and goes with the last."""
        state, key, _, value, members = self
        if members.count <= len(changes) and _are_all(members, changes):
            return [state.remove(key)]
        collection_id = state.new_collection_id(self.type) if value is None else value.data
        return [
            state.put(key, collection_id, expires_at_ms=value and value.expires_at_ms, type_=self.type),
            *(state.member(collection_id, name, content) for name, content in changes.items()),
        ]

    def less(self, gone: Collection_[str]) -> Collection_[Change]:
        """Say that these are there no more; where most of very many go, what stays is said instead."""
        if not gone:
            return UNCHANGED
        if len(gone) < _MANY or 2 * len(gone) < self.members.count:
            return self.change(dict.fromkeys(gone))
        without = frozenset(gone)
        kept = {name: content for name, content in self.members.items() if name not in without}
        return replace(self.state, self.key, self.type, kept, self.value and self.value.expires_at_ms)


def _are_all(members: CollectionView, changes: Mapping[str, str | None]) -> bool:
    """Whether these changes leave nothing."""
    return all(content is None for content in changes.values()) and all(name in changes for name in members)


def look(state: ExecutionContext, key: str, type_: str) -> CollectionHandle:
    """What is under a key, which must be of that type, and may be nothing."""
    value = state.value(key)
    if value is None:
        return CollectionHandle(state, key, type_, None, _NOTHING)
    if value.type != type_:
        raise CommandError(WRONG_TYPE)
    return CollectionHandle(state, key, type_, value, state.collection(value.data))


def under(state: ExecutionContext, key: str, type_: str) -> CollectionView:
    """The same for whoever changes nothing."""
    return look(state, key, type_).members


def replace(
    state: ExecutionContext, key: str, type_: str, contents: Mapping[str, str], expires_at_ms: int | None = None
) -> list[Change]:
    """Say that a key has this and nothing else, whatever it was before; with nothing, it is there no more."""
    if not contents:
        return [state.remove(key)] if state.has(key) else []
    collection_id = state.new_collection_id(type_)
    return [
        state.put(key, collection_id, expires_at_ms=expires_at_ms, type_=type_),
        *(state.member(collection_id, name, content) for name, content in contents.items()),
    ]


def without(state: ExecutionContext, key: str, type_: str, names: Iterable[str]) -> Outcome:
    """HDEL and SREM: remove these, and answer how many there were."""
    there = look(state, key, type_)
    gone = {name: None for name in names if there.members.get(name) is not None}
    return replies.integer(len(gone)), there.change(gone) if gone else UNCHANGED


def parse_mpop(arguments: tuple[str, ...], ends: tuple[str, str]) -> tuple[tuple[str, ...], str, int]:
    """What ZMPOP and LMPOP are asked for: the keys, the end to take from, and how many."""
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
