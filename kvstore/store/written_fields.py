"""The keys and hash fields that a log entry writes, for the `READS` option of `CHANGES`.

A watched query passes what it has read to that option, and the change feed holds the request until an entry writes it.
"""

from collections.abc import Container, Sequence
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.inline_collections import written_members
from kvstore.keyspace.records import HASH, KEY
from messages.kvstore.store import Reads
from messages.snapshot import Change


class Written:
    """The writes of one entry to the database `db`. `changes` and `unlisted` are those of `change_buffer.expand`."""

    def __init__(self, changes: Sequence[Change], unlisted: Container[str], db: int) -> None:
        self._is_flush = False
        self._fields: Final[dict[str, set[str] | None]] = {}
        """By key, the written fields of its hash; None if the key was deleted or replaced, or has another type."""
        by_collection: dict[str, set[str]] = {}
        flush = records.generation_name(db)
        for name, content in changes:
            if name.startswith(KEY) and records.database_of(name) == db:
                key = name.split("/", 2)[2]
                if content and content[0] == HASH and name not in unlisted and key not in self._fields:
                    self._fields[key] = by_collection.setdefault(records.collection_id_of(content), set())
                else:
                    self._fields[key] = None
            elif name == flush:
                self._is_flush = True
        for collection_id, field, _ in written_members(changes):
            if collection_id in by_collection:
                by_collection[collection_id].add(field)

    def affects(self, reads: Reads) -> bool:
        """Return True if the entry may have changed one of these keys or fields."""
        for key, fields in reads:
            if key in self._fields:
                written = self._fields[key]
                if fields is None or written is None or not written.isdisjoint(fields):
                    return True
        return self._is_flush
