"""The members of a renamed collection, which the change feed reports although the log holds only the key."""

from collections.abc import Iterable
from functools import cached_property
from itertools import chain
from typing import Final

from kvstore.keyspace.collection import MEMBER_BYTES, CommittedCollection
from messages.snapshot import Change


class RenamedMembers:
    """A copy of the members before the entry, less those that it writes. They become records only for a reader."""

    def __init__(self, prefix: str, members: CommittedCollection, written: Iterable[str]) -> None:
        self._prefix: Final = prefix
        self._parts: Final = members.copied_parts()
        self._skipped: Final = {name: old for name in written if (old := members.get(name)) is not None}
        self.count: Final = members.count - len(self._skipped)
        texts = members.name_bytes + members.content_bytes - sum(map(len, chain(*self._skipped.items())))
        self.characters: Final = texts + self.count * (len(prefix) + MEMBER_BYTES)
        """The estimated memory use of the records."""

    @cached_property
    def records(self) -> list[Change]:
        """The member records, by name. They replace the copy, and all readers share them."""
        members = sorted(chain.from_iterable(part.items() for part in self._parts))
        self._parts.clear()
        return [(self._prefix + name, content) for name, content in members if name not in self._skipped]


def with_members(changes: tuple[Change, ...], renamed: tuple[RenamedMembers, ...]) -> tuple[Change, ...]:
    """Return an entry's changes, after the member records of the collections that it renames."""
    return (*chain.from_iterable(each.records for each in renamed), *changes) if renamed else changes
