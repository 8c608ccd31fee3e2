"""Reading log entries and snapshot records from the database, with checksum verification on every read."""

import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from itertools import islice
from pathlib import Path
from typing import Final

from messages.entry import Entry
from messages.ids import LogIndex
from messages.snapshot import Record
from storage.database.connection import entry_rows, record_rows
from storage.database.rows import (
    EntryRow,
    NewEntryRow,
    RecordRow,
    entry_from,
    first_damaged,
    quoted_name,
    record_from,
    stored_name,
)
from storage.errors import DamageError, StorageError
from storage.schema import DATABASE

PART_BYTES_MAX: Final = 1_000_000
"""Approximate maximum bytes per read. The record or entry that reaches this size is the last one returned."""

_UNBOUNDED: Final = 2**63 - 1


def take_records(records: Iterator[Record], count_max: int, bytes_max: int) -> tuple[Record, ...]:
    """Take up to `count_max` of `records`, until they have `bytes_max` bytes or more."""
    found: list[Record] = []
    size = 0
    for record in islice(records, count_max):
        found.append(record)
        size += len(record[0]) + len(record[1])
        if size >= bytes_max:
            break
    return tuple(found)


class RowReader:
    """Reads and verifies log entries and snapshot records.

    Raises DamageError for a corrupt row, and StorageError if the database cannot be read.
    """

    def __init__(self, connection: sqlite3.Connection, directory: Path, journaled: Sequence[NewEntryRow] = ()) -> None:
        """`journaled` is the journal's own list of entries, which changes."""
        self._journaled: Final = journaled
        self._connection: Final = connection
        self._directory: Final = directory

    def entries(self, first: LogIndex, last: LogIndex, bytes_max: int = _UNBOUNDED) -> tuple[Entry, ...]:
        """Return the entries from `first` to `last`, limited to about `bytes_max` bytes, but at least one."""
        found: list[Entry] = []
        size = 0
        with self._reading(), closing(entry_rows(self._connection, first, last, self._journaled)) as rows:
            for row in rows:
                if row[0] != first + len(found):  # a damaged key in the tree can lead to an earlier row too
                    break
                found.append(self._entry(row))
                size += len(row[2] or b"")
                if size >= bytes_max:
                    return tuple(found)
        if first + len(found) <= last:
            raise self._damage(f"entry {first + len(found)} cannot be read: it is missing")
        return tuple(found)

    def records(self, after: str, count_max: int, bytes_max: int) -> tuple[Record, ...]:
        """Return up to `count_max` records after the name `after`, of about `bytes_max` bytes, but at least one."""
        with self.all_records(after) as records:
            return take_records(records, count_max, bytes_max)

    @contextmanager
    def all_records(self, after: str) -> Iterator[Iterator[Record]]:
        """Provide a lazy iterator over the snapshot records after the name `after`, sorted by `stored_name`."""
        with self._reading(), closing(record_rows(self._connection, stored_name(after))) as rows:
            yield map(self.record, rows)

    def record(self, row: RecordRow) -> Record:
        """Decode a snapshot row. Raises DamageError if it is corrupt."""
        record = record_from(row)
        if record is None:
            raise self._damaged_record(row)
        return record

    def check(self, rows: Iterable[RecordRow]) -> None:
        """Verify the checksums of snapshot rows without decoding them. Raises DamageError."""
        if (damaged := first_damaged(rows)) is not None:
            raise self._damaged_record(damaged)

    def _damaged_record(self, row: RecordRow) -> DamageError:
        return self._damage(f"record {quoted_name(row[0])} of the snapshot cannot be read: its checksum does not match")

    def records_are_missing(self, found: int, expected: int) -> DamageError:
        """Build the error for a snapshot that has `found` records instead of `expected`."""
        return self._damage(f"the snapshot cannot be read: it has {found} records, and had {expected}")

    def _entry(self, row: EntryRow) -> Entry:
        entry = entry_from(row)
        if entry is None:
            raise self._damage(f"entry {row[0]} cannot be read: its checksum does not match")
        return entry

    @contextmanager
    def _reading(self) -> Iterator[None]:
        try:
            yield
        except sqlite3.Error as error:
            raise StorageError(f"{self._directory / DATABASE} cannot be read: {error}.") from error

    def _damage(self, fault: str) -> DamageError:
        return DamageError.of(self._directory, fault)
