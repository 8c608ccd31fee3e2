"""What an archive's log says about the time after the state that is imported. All functions raise BackupError."""

from collections.abc import Iterator
from typing import Final

from kvstore.keyspace import records
from kvstore.keyspace.records import BULK_DELETION, GENERATION, KEY, LIBRARY, STRING
from kvstore.objects import object_of
from server.backup.export import Export
from server.backup.format import BackupError
from server.backup.sorted_records import SortedRecords
from typed_raft.archive.files import Segment
from typed_raft.archive.timeline import entries_between

RECENT_MS: Final = 3_600_000
"""The end of the log in which the renewals of ephemeral keys are looked for."""

_CONTENT_MAX: Final = 200
"""Length to which the records of written keys are cut. It is enough to recognize those of a lock."""


class WrittenKeys:
    """The keys and libraries that the entries after `after` up to `last` have written or deleted."""

    def __init__(self, segments: list[Segment], after: int, last: int) -> None:
        if not segments or segments[-1].head.end.index < last:
            raise BackupError(f"The archive lacks entry {last}. Check that its archiver runs, and try again.")
        self.libraries: Final[set[str]] = set()
        self._objects: Final[set[tuple[int, str]]] = set()
        stored = SortedRecords()
        for index, (entry, _) in enumerate(entries_between(segments, after, last), after + 1):
            for name, content in entry.changes:
                if name.startswith((GENERATION, BULK_DELETION + KEY)):
                    raise BackupError(f"Entry {index} deletes keys without naming them; use --until {after} instead.")
                if name.startswith(LIBRARY):
                    self.libraries.add(name.removeprefix(LIBRARY))
                elif name.startswith(KEY):
                    db, key = _key_of(name)
                    record = (records.prefix(db, 0) + key).encode("latin-1")
                    if content is not None or stored.get(record) is None:
                        stored.put([(record, (content or f"{STRING}::")[:_CONTENT_MAX].encode("latin-1"))])
                    if owner := object_of(key):
                        self._objects.add((db, owner))
        self.export: Final = Export(stored)
        """The keys, with the start of the last value that each has had."""

    def selects(self, db: int, name: str) -> bool:
        """Return True if this key was written, or another of its object."""
        return self.export.record(db, name) is not None or (db, object_of(name)) in self._objects


def ephemeral_keys(segments: list[Segment], after: int) -> set[tuple[int, str]]:
    """Return the keys that were written after this entry, and are ephemeral at the end of the log."""
    found: set[tuple[int, str]] = set()
    for name, content in _recent_changes(segments, after):
        if name.startswith(GENERATION):
            found = {each for each in found if name != records.generation_name(each[0])}
        elif name.startswith(KEY) and content is not None and records.is_ephemeral(content):
            found.add(_key_of(name))
        elif name.startswith(KEY) and found:
            found.discard(_key_of(name))
    return found


def _recent_changes(segments: list[Segment], after: int) -> Iterator[tuple[str, str | None]]:
    if segments:
        end = segments[-1].head
        first = next(each.head for each in segments if each.head.until_ms >= end.until_ms - RECENT_MS)
        for entry, _ in entries_between(segments, max(after, first.after.index), end.end.index):
            yield from entry.changes


def _key_of(record: str) -> tuple[int, str]:
    return records.database_of(record), record.split("/", 2)[2]
