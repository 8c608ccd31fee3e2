"""What the committed entries of a store make of an empty one, worked out by the simulator itself (Raft §2)."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from messages.snapshot import Change

_KEY: Final = "k/"
_MEMBER: Final = "m/"
_GENERATION: Final = "g/"
_MESSAGE: Final = "p/"
_OWNING: Final = ("h", "u", "z", "l")
"""What begins the record of a hash or a set, which ends with its owner."""


class StoredValue(NamedTuple):
    """What is under a key: a text, or what a hash or a set has: fields with their texts, or members with nothing."""

    type: str
    """As records have it."""
    deadline: str
    """When it ends; nothing when it does not."""
    text: str
    members: dict[str, str]


class Records:
    """All records by name; those of a database that was emptied since say nothing any more.

    Nor do fields and members whose owner no key's record names.
    """

    def __init__(self) -> None:
        self._records: Final[dict[str, str]] = {}

    def apply(self, changes: Iterable[Change]) -> None:
        """Take in what an entry changes."""
        for name, content in changes:
            if name.startswith(_MESSAGE):
                continue
            if content is None:
                self._records.pop(name, None)
            else:
                self._records[name] = content
                if name.startswith(_GENERATION):
                    self._empty(name.removeprefix(_GENERATION), content)
        members = [name for name in self._records if name.startswith(_MEMBER)]
        if members:
            self._forget_unowned(members)

    def _forget_unowned(self, members: Iterable[str]) -> None:
        keys = (content for name, content in self._records.items() if name.startswith(_KEY))
        owners = {content.rpartition(":")[2] for content in keys if content.startswith(_OWNING)}
        for name in members:
            if name.split("/")[2] not in owners:
                del self._records[name]

    def _empty(self, db: str, generation: str) -> None:
        for name in [name for name in self._records if name.startswith((f"{_KEY}{db}.", f"{_MEMBER}{db}."))]:
            if not name.startswith((f"{_KEY}{db}.{generation}/", f"{_MEMBER}{db}.{generation}/")):
                del self._records[name]

    @property
    def all(self) -> Mapping[str, str]:
        """As they are now."""
        return self._records

    def under(self, key: str) -> StoredValue | None:
        """All that is to be said of a key in database 0; None when there is none."""
        generation = self._records.get(f"{_GENERATION}0", "0")
        content = self._records.get(f"{_KEY}0.{generation}/{key}")
        if content is None:
            return None
        number, deadline, text = content.split(":", 2)
        if not content.startswith(_OWNING):
            return StoredValue(number[0], deadline, text, {})
        prefix = f"{_MEMBER}0.{generation}/{text}/"
        members = {name.removeprefix(prefix): held for name, held in self._records.items() if name.startswith(prefix)}
        return StoredValue(number[0], deadline, "", members)
