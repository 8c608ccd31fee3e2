"""What all keys of a database have that are no strings, by their owners: what a key's record names."""

from collections.abc import Iterator
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.collection import CollectionGarbage, CommittedCollection
from kvstore.keyspace.sorted_index import sort_key_of


class CollectionTable:
    """Knows which owners a key refers to; what no key refers to when an entry is applied is given up at once.

    An owner is a number for all that a key has, for as long as it is there. So whoever removes a key, or gives it
    another name, changes the key's record alone.
    """

    def __init__(self, prefix: str) -> None:
        self.prefix: Final = prefix
        """What the names of all their records begin with."""
        self.bytes = 0
        """What all of them need in memory, about."""
        self._members: Final[dict[str, CommittedCollection]] = {}
        self._doubtful: Final[dict[str, None]] = {}
        """Those to which no key may refer any more, or none yet."""
        self._taken_apart: CollectionGarbage | None = None
        """What one of them had, in a database that is given up."""

    def of(self, collection_id: str) -> CommittedCollection | None:
        """What it has; only until the next change."""
        return self._members.get(collection_id)

    def _begin(self, collection_id: str) -> CommittedCollection:
        """A key refers to it before it has anything, or it has something before a key refers to it."""
        members = self._members[collection_id] = CommittedCollection(sort_key_of(collection_id))
        self._doubtful[collection_id] = None
        self.bytes += members.bytes
        return members

    def get(self, name: str) -> str | None:
        """What a member's record says; None when there is none."""
        collection_id, member = records.member_of(name)
        members = self._members.get(collection_id)
        return None if members is None else members.get(member)

    def put(self, name: str, content: str | None) -> None:
        """Change a member's record, or remove it."""
        collection_id, member = records.member_of(name)
        members = self._members.get(collection_id) or self._begin(collection_id)
        self.bytes -= members.bytes
        members.put(member, content)
        self.bytes += members.bytes

    def refer(self, collection_id: str) -> None:
        """A key refers to it from now on."""
        members = self._members.get(collection_id) or self._begin(collection_id)
        members.keys += 1

    def release(self, collection_id: str) -> None:
        """A key that referred to it does so no more."""
        self._members[collection_id].keys -= 1
        self._doubtful[collection_id] = None

    def collect_garbage(self) -> list[CollectionGarbage]:
        """What no key refers to now; it is removed from here with this."""
        given_up = []
        for collection_id in self._doubtful:
            members = self._members[collection_id]
            if not members.keys:
                del self._members[collection_id]
                self.bytes -= members.bytes
                given_up.append(members.to_garbage(self._prefix_of(collection_id)))
        self._doubtful.clear()
        return given_up

    def _prefix_of(self, collection_id: str) -> str:
        return f"{self.prefix}{collection_id}/"

    def records(self) -> Iterator[tuple[str, str]]:
        """All records, in no order; nothing may change meanwhile."""
        for collection_id, members in self._members.items():
            prefix = self._prefix_of(collection_id)
            for member, content in members.items():
                yield prefix + member, content

    def take(self, limit: int) -> list[str]:
        """Names of records that are removed with this, up to `limit`; for a database that is given up."""
        taken: list[str] = []
        while self._members or self._taken_apart is not None:
            if self._taken_apart is None:
                collection_id, members = self._members.popitem()
                self._taken_apart = members.to_garbage(self._prefix_of(collection_id))
            taken += self._taken_apart.take(limit - len(taken))
            if not self._taken_apart.is_drained:
                break
            self._taken_apart = None
        return taken

    @property
    def is_drained(self) -> bool:
        """Whether all were taken."""
        return not self._members and self._taken_apart is None
