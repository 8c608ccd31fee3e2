"""One database: its keys' records, in an order that stands still while they change."""

from collections.abc import Iterator
from itertools import chain, islice
from typing import Final
from zlib import crc32

from kvstore.keyspace import records, scan_cursor
from kvstore.keyspace.collection_table import CollectionTable
from kvstore.keyspace.expiry_index import ExpiryIndex
from kvstore.keyspace.lazy_free import SortedDrain

_SHARD_BITS: Final = 12
_SHIFT: Final = 32 - _SHARD_BITS
_NO_SHARD: Final[dict[str, str]] = {}
"""What stands for each that has held nothing yet: to make thousands takes longer than most of what is done to a few
keys."""
_NO_SHARDS: Final = [_NO_SHARD] * 2**_SHARD_BITS
"""What databases have in common while they are empty."""
RECORD_BYTES: Final = 160
"""What a record needs in memory beside its text, about."""


class Database:
    """The committed records of one generation of a database, by name.

    They lie in 4096 dictionaries, by the upper bits of their places, so that clients can go through them in order: with
    a million keys, to sort one takes a tenth of a millisecond.
    """

    def __init__(self, db: int, generation: int = 0) -> None:
        self.db: Final = db
        self.generation: Final = generation
        self.prefix: Final = records.prefix(db, generation)
        self.expiry_index: Final = ExpiryIndex()
        self.collections: Final = CollectionTable(records.members_prefix(db, generation))
        self.count = 0
        self.bytes = 0
        self._shards = _NO_SHARDS
        self._taken_apart: SortedDrain | None = None
        """Its keys, when it is given up."""

    def get(self, name: str) -> str | None:
        """What the record says; None when there is none."""
        return self._shards[crc32(name.encode("latin-1")) >> _SHIFT].get(name)

    def put(self, name: str, content: str | None) -> None:
        """Change a record, or remove it."""
        place = crc32(name.encode("latin-1")) >> _SHIFT
        shard = self._shards[place]
        old = shard.pop(name, None) if content is None else shard.get(name)
        if old is not None:
            self.count -= 1
            self.bytes -= len(name) + len(old) + RECORD_BYTES
            if (deadline := records.expiry_of(old)) is not None:
                self.expiry_index.remove(name, deadline)
            if old[0] != records.STRING:
                self.collections.release(records.collection_id_of(old))
        if content is not None:
            if shard is _NO_SHARD:
                shard = self._new_shard(place)
            shard[name] = content
            self.count += 1
            self.bytes += len(name) + len(content) + RECORD_BYTES
            if (deadline := records.expiry_of(content)) is not None:
                self.expiry_index.add(name, deadline)
            if content[0] != records.STRING:
                self.collections.refer(records.collection_id_of(content))

    def _new_shard(self, place: int) -> dict[str, str]:
        if self._shards is _NO_SHARDS:
            self._shards = _NO_SHARDS.copy()
        shard = self._shards[place] = {}
        return shard

    def names(self) -> Iterator[str]:
        """All of them; nothing may change meanwhile."""
        return chain.from_iterable(self._shards)

    def scan(self, start: int, count: int) -> tuple[list[str], int]:
        """The names from the place `start` on, at least `count` if there are so many; and the place behind them.

        Names of the same place are not separated.
        """
        return scan_cursor.scan(filter(None, islice(self._shards, start >> _SHIFT, None)), start, count)

    def take(self, limit: int) -> list[str]:
        """Names that are removed with this, up to `limit`, or none while they are put in order; when it is given up."""
        if self._taken_apart is None:
            self._taken_apart = SortedDrain(self._shards)
        taken = [] if self._taken_apart.is_drained else self._taken_apart.take(limit)
        return taken + self.collections.take(limit - len(taken)) if self._taken_apart.is_drained else taken

    @property
    def is_drained(self) -> bool:
        """Whether all were taken."""
        return self._taken_apart is not None and self._taken_apart.is_drained and self.collections.is_drained
