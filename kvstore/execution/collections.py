"""What all have in common that are no strings: looking at what a key has, and saying what becomes of it."""

from collections.abc import Collection as Collection_
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from kvstore.execution.context import State
from kvstore.execution.errors import SYNTAX, WRONG_TYPE, Refusal
from kvstore.execution.spec import UNCHANGED, Outcome
from kvstore.keyspace.collection_view import Collection
from kvstore.keyspace.records import Value
from kvstore.resp import replies
from kvstore.resp.text import folded, integer
from messages.snapshot import Change

_NOTHING: Final = Collection()
_MANY: Final = 1000
"""Of so many that go, it is asked whether fewer stay."""


class Holding(NamedTuple):
    """A key that is to be changed, and what it has now."""

    state: State
    key: str
    type: str
    value: Value | None
    members: Collection

    def change(self, changes: Mapping[str, str | None]) -> list[Change]:
        """Say that some of this is different from now on: the key is made for the first, and goes with the last."""
        state, key, _, value, members = self
        if members.count <= len(changes) and _are_all(members, changes):
            return [state.remove(key)]
        owner = state.new_owner(self.type) if value is None else value.data
        return [
            state.put(key, owner, deadline_ms=value and value.deadline_ms, type_=self.type),
            *(state.member(owner, name, content) for name, content in changes.items()),
        ]

    def less(self, gone: Collection_[str]) -> Collection_[Change]:
        """Say that these are there no more; where most of very many go, what stays is said instead."""
        if not gone:
            return UNCHANGED
        if len(gone) < _MANY or 2 * len(gone) < self.members.count:
            return self.change(dict.fromkeys(gone))
        without = frozenset(gone)
        kept = {name: content for name, content in self.members.items() if name not in without}
        return replace(self.state, self.key, self.type, kept, self.value and self.value.deadline_ms)


def _are_all(members: Collection, changes: Mapping[str, str | None]) -> bool:
    """Whether these changes leave nothing."""
    return all(content is None for content in changes.values()) and all(name in changes for name in members)


def look(state: State, key: str, type_: str) -> Holding:
    """What is under a key, which must be of that type, and may be nothing."""
    value = state.value(key)
    if value is None:
        return Holding(state, key, type_, None, _NOTHING)
    if value.type != type_:
        raise Refusal(WRONG_TYPE)
    return Holding(state, key, type_, value, state.collection(value.data))


def under(state: State, key: str, type_: str) -> Collection:
    """The same for whoever changes nothing."""
    return look(state, key, type_).members


def replace(
    state: State, key: str, type_: str, contents: Mapping[str, str], deadline_ms: int | None = None
) -> list[Change]:
    """Say that a key has this and nothing else, whatever it was before; with nothing, it is there no more."""
    if not contents:
        return [state.remove(key)] if state.has(key) else []
    owner = state.new_owner(type_)
    return [
        state.put(key, owner, deadline_ms=deadline_ms, type_=type_),
        *(state.member(owner, name, content) for name, content in contents.items()),
    ]


def without(state: State, key: str, type_: str, names: Iterable[str]) -> Outcome:
    """HDEL and SREM: remove these, and answer how many there were."""
    there = look(state, key, type_)
    gone = {name: None for name in names if there.members.get(name) is not None}
    return replies.integer(len(gone)), there.change(gone) if gone else UNCHANGED


def parse_mpop(arguments: tuple[str, ...], ends: tuple[str, str]) -> tuple[tuple[str, ...], str, int]:
    """What ZMPOP and LMPOP are asked for: the keys, the end to take from, and how many."""
    number = integer(arguments[0])
    if number is None or number < 1:
        raise Refusal("ERR numkeys should be greater than 0")
    keys, rest = arguments[1 : number + 1], arguments[number + 1 :]
    if not rest or folded(rest[0]) not in ends:
        raise Refusal(SYNTAX)
    count: int | None = None
    for name, amount in zip(rest[1::2], (*rest[2::2], None), strict=False):
        if folded(name) != "count" or amount is None or count is not None:
            raise Refusal(SYNTAX)
        count = integer(amount)
        if count is None or count < 1:
            raise Refusal("ERR count should be greater than 0")
    return keys, folded(rest[0]), count or 1
