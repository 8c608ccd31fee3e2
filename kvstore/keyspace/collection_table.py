"""All collections of one database, indexed by the collection ID that a key's record holds."""

from collections.abc import Iterator
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.collection import CollectionGarbage, CommittedCollection
from kvstore.keyspace.sorted_index import sort_key_of


class CollectionTable:
    """Reference-counted collections. One that no key refers to after an entry is applied becomes garbage at once.

    A collection keeps its ID for its whole life, so deleting or renaming a key changes only the key's record.
    """

    def __init__(self, prefix: str) -> None:
        self.prefix: Final = prefix
        """The prefix of the names of all member records in this table."""
        self.bytes = 0
        """Estimated memory use of all collections, in bytes."""
        self.count = 0
        """Number of members of all collections."""
        self._members: Final[dict[str, CommittedCollection]] = {}
        self._maybe_unreferenced: Final[dict[str, None]] = {}
        """IDs of the collections whose reference count may be zero; `collect_garbage` checks them."""
        self._freeing: CollectionGarbage | None = None
        """The collection that is being freed, after the database was flushed."""

    def of(self, collection_id: str) -> CommittedCollection | None:
        """Return the collection with this ID, if any. The result is valid only until the next change."""
        return self._members.get(collection_id)

    def _begin(self, collection_id: str) -> CommittedCollection:
        """Create an empty collection. Either its key's record or its first member's record may be applied first."""
        members = self._members[collection_id] = CommittedCollection(sort_key_of(collection_id))
        self._maybe_unreferenced[collection_id] = None
        self.bytes += members.bytes
        return members

    def get(self, name: str) -> str | None:
        """Return the content of a member record, or None if there is no such record."""
        collection_id, member = records.member_of(name)
        members = self._members.get(collection_id)
        return None if members is None else members.get(member)

    def put(self, name: str, content: str | None) -> None:
        """Set a member record, or remove it if `content` is None."""
        collection_id, member = records.member_of(name)
        members = self._members.get(collection_id) or self._begin(collection_id)
        self.bytes -= members.bytes
        self.count += members.put(member, content)
        self.bytes += members.bytes

    def refer(self, collection_id: str) -> None:
        """Increment a collection's reference count: a key now refers to it."""
        members = self._members.get(collection_id) or self._begin(collection_id)
        members.keys += 1

    def release(self, collection_id: str) -> None:
        """Decrement a collection's reference count: a key no longer refers to it."""
        self._members[collection_id].keys -= 1
        self._maybe_unreferenced[collection_id] = None

    def collect_garbage(self) -> list[CollectionGarbage]:
        """Remove the collections that no key refers to, and return them for lazy freeing."""
        garbage = []
        for collection_id in self._maybe_unreferenced:
            members = self._members[collection_id]
            if not members.keys:
                del self._members[collection_id]
                self.bytes -= members.bytes
                self.count -= members.count
                garbage.append(members.to_garbage(self._prefix_of(collection_id)))
        self._maybe_unreferenced.clear()
        return garbage

    def _prefix_of(self, collection_id: str) -> str:
        return f"{self.prefix}{collection_id}/"

    def records(self) -> Iterator[tuple[str, str]]:
        """Iterate over all member records, unordered. The table must not change during the iteration."""
        for collection_id, members in self._members.items():
            prefix = self._prefix_of(collection_id)
            for member, content in members.items():
                yield prefix + member, content

    def take(self, limit: int) -> list[str]:
        """Free up to `limit` members of a flushed database, and return their record names."""
        taken: list[str] = []
        while self._members or self._freeing is not None:
            if self._freeing is None:
                collection_id, members = self._members.popitem()
                self._freeing = members.to_garbage(self._prefix_of(collection_id))
            taken += self._freeing.take(limit - len(taken))
            if not self._freeing.is_drained:
                break
            self._freeing = None
        return taken

    @property
    def is_drained(self) -> bool:
        """True once `take` has returned all record names."""
        return not self._members and self._freeing is None
