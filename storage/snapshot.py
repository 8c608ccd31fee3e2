"""The snapshot: its records in the database, and what will be done to them with the next sync (Raft §7)."""

import sqlite3
from bisect import bisect_right
from collections.abc import Iterator
from copy import copy
from heapq import merge
from itertools import islice
from typing import Final

from messages.ids import LogIndex, Term
from messages.snapshot import Change, Record
from storage.checksum import RecordsChecksum
from storage.row_reader import PART_BYTES_MAX, RowReader
from storage.rows import RecordRow, State, record_row
from storage.schema import PAGE_BYTES, WRITE_RECORD
from storage.snapshot_staging import Staging

_AT_ONCE: Final = 100
"""So many records are looked up, or removed, together: that takes a third of the time."""

_PAGES_OF_ONE: Final = 2
"""That change with a record: that of its row, and that of its name in the tree of names."""

_PLACES: Final = ", ".join("?" * _AT_ONCE)
_OLD: Final = f"SELECT name, content, checksum FROM records WHERE name IN ({_PLACES})"  # noqa: S608  # question marks
_REMOVE: Final = f"DELETE FROM records WHERE name IN ({_PLACES})"  # noqa: S608  # likewise


class Snapshot:
    """Records by name; changes to those that are durable wait in memory, the later ones in the place of earlier ones.

    `index` and `term` are those of the last entry that is included, 0 when there is no snapshot.
    """

    def __init__(self, stored: RowReader, state: State, staging: Staging) -> None:
        """What is durable; `staging` takes the records of another one aside."""
        self._stored: Final = stored
        self.index = state.snapshot_index
        self.term = state.snapshot_term
        self._total = RecordsChecksum(state.records, state.records_checksum)
        """Of what is durable."""
        self._changes: dict[str, str | None] = {}
        self._names: list[str] = []
        """Of the changes, in order, once somebody has read them."""
        self.is_replaced = False
        """Whether no record that is in the database belongs to it."""
        self._staging: Final = staging

    @property
    def has_changed(self) -> bool:
        """Whether its records are other than those in the database."""
        return self.is_replaced or bool(self._changes)

    def save(self, last_included: LogIndex, term: Term, changes: tuple[Change, ...]) -> None:
        """It includes more, and some of its records have changed."""
        if not all(name for name, _ in changes):
            raise AssertionError("records have names")
        self.index, self.term = last_included, term
        self._changes.update(changes)
        self._names = []

    def install(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """It is another one."""
        if not all(name for name, _ in records):
            raise AssertionError("records have names")
        self.index, self.term = last_included, term
        self._changes = dict(records)
        self._names = []
        self.is_replaced = True

    def read(self, offset: int, after: str, count_max: int) -> tuple[Record, ...]:
        """At most `count_max` records behind `after`, which is the last of the first `offset` ones, by name.

        Behind about `PART_BYTES_MAX`, no more are read.
        """
        records: list[Record] = []
        size = 0
        with self._stored.all_records(after) as stored:
            for record in islice(self._merged(stored, after), count_max):
                records.append(record)
                size += len(record[1])
                if size >= PART_BYTES_MAX:
                    return tuple(records)
        found = offset + len(records)
        if not self.has_changed and len(records) < count_max and found != self._total.records:
            raise self._stored.records_are_missing(found, self._total.records)
        return tuple(records)

    def _merged(self, stored: Iterator[Record], after: str) -> Iterator[Record]:
        """By name: SQLite compares the bytes of UTF-8, whose order is that of the characters."""
        if self.is_replaced:
            stored = iter(())
        self._names = self._names or sorted(self._changes)
        names = islice(self._names, bisect_right(self._names, after), None)
        changed = ((name, content) for name in names if (content := self._changes[name]) is not None)
        return merge((record for record in stored if record[0] not in self._changes), changed)

    def write(self, connection: sqlite3.Connection) -> tuple[RecordsChecksum, int]:
        """Bring the database up to date; what is there then, and about how many bytes were written.

        Raises sqlite3.Error, or DamageError when what is to be replaced is not as it was written.
        """
        staging = self._staging
        if not self.has_changed:
            return self._total, 0
        if not self.is_replaced:
            total = copy(self._total)
            return total, self._change(connection, total, self._changes)
        staged = staging.write(connection)
        total = staging.replace_records(connection)
        return total, staged + self._change(connection, total, staging.missing_changes(self._changes))

    def _change(self, connection: sqlite3.Connection, total: RecordsChecksum, changes: dict[str, str | None]) -> int:
        """Change the records, and their total; about how many bytes were written."""
        names = sorted(changes)
        for some in _padded_batches(names):
            old: list[RecordRow] = connection.execute(_OLD, some).fetchall()
            self._stored.check(old)
            total.remove(*[checksum for _, _, checksum in old])
        for some in _padded_batches([name for name in names if changes[name] is None]):
            connection.execute(_REMOVE, some)
        rows = [
            record_row(name, content, of_cluster=self._staging.of_cluster)
            for name in names
            if (content := changes[name]) is not None
        ]
        connection.executemany(WRITE_RECORD, rows)
        total.add(*[checksum for _, _, checksum in rows])
        return _PAGES_OF_ONE * PAGE_BYTES * len(names) + sum(len(content) for _, content, _ in rows)

    def committed(self, total: RecordsChecksum) -> None:
        """All of it is durable."""
        self._total = total
        self._changes = {}
        self._names = []
        if self.is_replaced:
            self._staging.records_replaced()
        self.is_replaced = False


def _padded_batches(names: list[str]) -> Iterator[list[str | None]]:
    """Names for `_PLACES`, where None is the name of nothing."""
    for start in range(0, len(names), _AT_ONCE):
        some = names[start : start + _AT_ONCE]
        yield [*some, *[None] * (_AT_ONCE - len(some))]
