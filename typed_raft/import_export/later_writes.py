"""The writes in an archive's log after the state that is imported. All functions raise BackupError."""

from collections.abc import Iterable, Iterator
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.records import BULK_DELETION, GENERATION, KEY, LIBRARY, STRING
from kvstore.objects import object_of
from messages.snapshot import Change
from server.backup.export import Export
from server.backup.format import BackupError
from server.backup.sorted_records import SortedRecords

_CONTENT_MAX: Final = 200
"""Length to which the records of written keys are cut. It is enough to recognize those of a lock."""

_ONLY_DELETED: Final = f"{STRING}::"
"""The record of a key that the entries have deleted, and never set."""


class WrittenKeys:
    """The keys and libraries that some entries have written or deleted, given the changes of each."""

    def __init__(self, entries: Iterable[Iterable[Change]], after: int) -> None:
        """The first entry follows the index `after`."""
        self.libraries: Final[set[str]] = set()
        self._objects: Final[set[tuple[int, str]]] = set()
        stored = SortedRecords()
        for index, changes in enumerate(entries, after + 1):
            for name, content in changes:
                if name.startswith((GENERATION, BULK_DELETION + KEY)):
                    raise BackupError(f"Entry {index} deletes keys without naming them; use --until {after} instead.")
                if name.startswith(LIBRARY):
                    self.libraries.add(name.removeprefix(LIBRARY))
                elif name.startswith(KEY):
                    db, key = _key_of(name)
                    record = (records.prefix(db, 0) + key).encode("latin-1")
                    if content is not None or stored.get(record) is None:
                        stored.put([(record, (content or _ONLY_DELETED)[:_CONTENT_MAX].encode("latin-1"))])
                    if owner := object_of(key):
                        self._objects.add((db, owner))
        self.export: Final = Export(stored)
        """The keys, with the start of the last value that each has had."""

    def set_keys(self, db: int) -> Iterator[str]:
        """Yield the keys of a database that were set. Those that were only deleted may just have expired."""
        return (name for name in self.export.names(db) if self.export.record(db, name) != _ONLY_DELETED)

    def selects(self, db: int, name: str) -> bool:
        """Return True if this key was written, or another of its object."""
        return self.export.record(db, name) is not None or (db, object_of(name)) in self._objects


def ephemeral_keys(changes: Iterable[Change]) -> set[tuple[int, str]]:
    """Return the keys that these changes write, and that are ephemeral after them."""
    found: set[tuple[int, str]] = set()
    for name, content in changes:
        if name.startswith(GENERATION):
            found = {each for each in found if name != records.generation_name(each[0])}
        elif name.startswith(KEY) and content is not None and records.is_ephemeral(content):
            found.add(_key_of(name))
        elif name.startswith(KEY) and found:
            found.discard(_key_of(name))
    return found


def _key_of(record: str) -> tuple[int, str]:
    return records.database_of(record), record.split("/", 2)[2]
