"""A local copy of the keys under a prefix, built from the items of `CHANGES` replies."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias, cast

KeyType: TypeAlias = Literal["string", "hash", "set", "zset", "list", "stream"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Change[AnyStr: (bytes, str)]:
    """The change of one key by the log entry at `index`."""

    index: int
    key: AnyStr
    type: KeyType | None
    """None if the key was deleted, flushed or has expired."""
    expires_at_ms: int | None = None
    """The expiry time in Unix milliseconds; None if the key has no TTL."""
    value: AnyStr | None = None
    """The new value of a string."""
    members: Mapping[AnyStr, AnyStr | list[AnyStr] | None] = field(default_factory=dict)
    """The changed members of a collection, as `CHANGES` reports them; None for a removed one."""


class Item[AnyStr: (bytes, str)]:
    """The current state of one key."""

    def __init__(self, key_type: KeyType) -> None:
        self.type: KeyType = key_type
        """The type of the key, as `TYPE` names it."""
        self.expires_at_ms: int | None = None
        """The expiry time in Unix milliseconds; None if the key has no TTL."""
        self._string: AnyStr | None = None
        self._members: dict[AnyStr, Any] = {}

    def __repr__(self) -> str:
        return f"<Item {self.type} {self.value!r}>"

    @property
    def value(self) -> AnyStr | list[AnyStr] | set[AnyStr] | dict[AnyStr, Any]:
        """A copy of the value. A sorted set maps members to scores, and a stream IDs to dicts, both in order."""
        members = self._members
        if self._string is not None:
            return self._string
        if self.type == "set":
            return set(members)
        if self.type == "list":
            return [members[position] for position in sorted(members)]
        if self.type == "zset":
            return {name: float(members[name]) for name in sorted(members, key=lambda m: (float(members[m]), _raw(m)))}
        if self.type == "stream":
            entry_ids = sorted(members, key=lambda entry_id: [*map(int, _raw(entry_id).split(b"-"))])
            return {entry_id: _pairs(members[entry_id]) for entry_id in entry_ids}
        return dict(members)

    def _apply(self, change: Change[AnyStr]) -> None:
        self.expires_at_ms, self._string = change.expires_at_ms, change.value
        for name, value in change.members.items():
            if value is None:
                self._members.pop(name, None)
            else:
                self._members[name] = value


@dataclass(frozen=True, slots=True, kw_only=True)
class Update[AnyStr: (bytes, str)]:
    """One step of `watch`."""

    state: Mapping[AnyStr, Item[AnyStr]]
    """All keys under the prefix at one point of the log. The next step modifies this mapping and its items."""
    changes: Sequence[Change[AnyStr]]
    """The changes since the previous update, in log order; empty after a reset."""
    is_reset: bool
    """True if the state was read afresh: at the start, and if no node had the changes any more."""


def _raw(word: str | bytes) -> bytes:
    return word.encode("utf-8", "surrogateescape") if isinstance(word, str) else word


def _pairs(flat: Sequence[Any]) -> dict[Any, Any]:
    return dict(zip(flat[::2], flat[1::2], strict=True))


class Mirror[AnyStr: (bytes, str)]:
    """The keys under `prefix`. Keys and values have the type of the prefix: bytes, or text decoded as UTF-8."""

    def __init__(self, prefix: AnyStr) -> None:
        self.prefix: bytes = _raw(prefix)
        self.state: dict[AnyStr, Item[AnyStr]] = {}
        self._is_text = isinstance(prefix, str)

    def apply(self, reported: Sequence[Any]) -> list[Change[AnyStr]]:
        """Apply one item of a reply, and return its changes. A flush becomes a deletion of each key."""
        index, key, raw_type, expires, what = reported
        changes: list[Change[AnyStr]]
        if key is None or raw_type == b"none":
            keys: list[Any] = [*self.state] if key is None else [self._decode(key)]
            changes = [Change(index=index, key=each, type=None) for each in keys if self.state.pop(each, None)]
            return changes
        key, what, key_type = self._decode(key), self._decode(what), cast("KeyType", raw_type.decode())
        change: Change[AnyStr] = Change(
            index=index,
            key=key,
            type=key_type,
            expires_at_ms=None if expires < 0 else expires,
            value=what if key_type == "string" else None,
            members={} if key_type == "string" else _pairs(what),
        )
        if key not in self.state or self.state[key].type != key_type:
            self.state[key] = Item(key_type)
        self.state[key]._apply(change)
        return [change]

    def _decode(self, reply: Any) -> Any:  # noqa: ANN401  # any reply
        if isinstance(reply, list):
            return [self._decode(each) for each in reply]
        return reply.decode("utf-8", "surrogateescape") if self._is_text and reply is not None else reply
