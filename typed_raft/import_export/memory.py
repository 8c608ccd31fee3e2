"""The memory that an import needs at its peak. A node refuses writes while its data exceeds the limit."""

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kvstore.execution.conversion import TYPE_CODES, members_of
from kvstore.keyspace.collection import COLLECTION_BYTES, MEMBER_BYTES, SORT_KEY_BYTES
from kvstore.keyspace.database import RECORD_BYTES
from kvstore.keyspace.inline_collections import MEMBERS_MAX, TYPES, encode, updated_if_small
from kvstore.keyspace.sorted_index import sort_key_of
from kvstore.rdb.model import Item, Key, StreamState, Value
from protocol.objects import KEY_PREFIX
from typed_raft.import_export.parts import LargeKey
from typed_raft.import_export.target import Target
from typed_raft.import_export.writing import STAGING_SUFFIX

_FRAME_BYTES: Final = len("k/15.9999/s::")
_COLLECTION_ID_BYTES: Final = len("z.9999")


class MemoryPlan:
    """Follows the cluster's memory use through the writes of an import, which are noted in their order.

    Sizes are counted as a node does, and rounded up where they depend on a log index.
    """

    def __init__(self, target: Target) -> None:
        self._target: Final = target
        facts = target.leader_facts()
        self.is_known: Final = "maxmemory" in facts
        self._limit: Final = int(facts.get("maxmemory", 0))
        self._initial = self._used = int(facts.get("used_memory", 0))
        self._peak = 0
        self._first = self._used
        """The memory use after the deletions, with which an import begins."""
        self._index_bytes: Final = len(str(int(facts.get("applied_index", 0)) + 10**7))

    def current(self, db: int, names: Sequence[str]) -> list[int]:
        """Return the size of each key in the cluster; 0 if it is missing, or the user may not ask."""
        if not (self._limit and names):
            return [0] * len(names)
        replies = self._target.ask(db, [("MEMORY", "USAGE", name) for name in names])
        return [reply if isinstance(reply, int) else 0 for reply in replies]

    def size(self, key: Key) -> int:
        """Return the size of a small key."""
        items = list(key.value.items)
        if TYPE_CODES[key.value.type] in TYPES and (members := _inline_json(key, items)):
            return self._fixed_size(key) - COLLECTION_BYTES + len(members)
        return self._fixed_size(key) + _items_size(key.value.type, items)

    def measuring(self, large: LargeKey, sizes: list[int]) -> LargeKey:
        """Return the same key. Reading its chunks adds numbers to `sizes`, whose sum is its size."""

        def chunks() -> Iterator[list[Item]]:
            for chunk in large.chunks:
                sizes.append(_items_size(large.key.value.type, chunk))
                yield chunk
            sizes.append(self._fixed_size(large.key) + len(STAGING_SUFFIX))

        return LargeKey(large.key, chunks())

    def write(self, added: int, freed: int) -> None:
        """Note a write that needs `added` bytes before it frees any."""
        self._peak = max(self._peak, self._used + added)
        self._used += added - freed

    def write_before_all(self, added: int) -> None:
        """Note a write that precedes the other writes."""
        self._peak = max(self._peak, self._first) + added

    def reserve(self, added: int) -> None:
        """Note bytes that are in use during all writes noted so far. An import that only deletes needs no space."""
        if self._peak:
            self._peak += added

    def delete(self, freed: int) -> None:
        """Note a deletion, which works even above the limit."""
        self._first = self._used = self._used - freed

    def has_space_for(self, added: int) -> bool:
        """Return True if `added` further bytes fit throughout the import."""
        return not self._limit or max(self._peak, self._initial) + added <= self._limit

    def problems(self) -> Iterator[str]:
        """Yield a sentence if the import does not fit."""
        if self._limit and self._peak > self._limit:
            yield (
                f"The cluster would need {math.ceil(self._peak / 1e5) / 10:,.1f} MB of memory, but the node's --memory "
                f"is {self._limit / 1e6:,.1f} MB. Raise it with CONFIG SET maxmemory, delete keys, or select fewer "
                "with --match or --db."
            )

    def _fixed_size(self, key: Key) -> int:
        size = len(key.name) + len(str(key.expires_at_ms or "")) + _FRAME_BYTES + self._index_bytes + RECORD_BYTES
        if key.value.type != "string":
            size += COLLECTION_BYTES + _COLLECTION_ID_BYTES + self._index_bytes
        if key.value.stream is not None:
            size += _members_size(members_of(Value("stream", [], key.value.stream)), is_sorted=True)
        return size


def _inline_json(key: Key, items: list[Item]) -> str | None:
    """Return the JSON of a collection that a node would store inline."""
    if len(items) > MEMBERS_MAX or key.name.startswith(KEY_PREFIX) or any(len(item) == 3 for item in items):
        return None
    members = updated_if_small({}, dict(members_of(Value(key.value.type, items))))
    return None if members is None else encode(members)


def _items_size(type_: str, items: list[Item]) -> int:
    if type_ == "string":
        return len(items[0][0])
    members = list(members_of(Value(type_, items, StreamState() if type_ == "stream" else None)))
    del members[len(items) :]  # a stream's header
    size = _members_size(members, is_sorted=sort_key_of(TYPE_CODES[type_]) is not None)
    if type_ == "hash" and (expiries := [(item[0], item[2]) for item in items if len(item) == 3]):
        size += COLLECTION_BYTES + _members_size(expiries, is_sorted=True)
    return size


def _members_size(members: Iterable[tuple[str, str]], *, is_sorted: bool) -> int:
    if is_sorted:
        return sum(2 * len(name) + len(content) + MEMBER_BYTES + SORT_KEY_BYTES for name, content in members)
    return sum(len(name) + len(content) + MEMBER_BYTES for name, content in members)
