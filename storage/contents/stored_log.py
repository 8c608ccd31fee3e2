"""Read access to the stored log from another thread, for the archiver."""

import sqlite3
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Final

from actors.snapshots.records import TERM, term_record
from messages.ids import LogIndex, Term
from storage.database.connection import entry_rows
from storage.database.rows import EntryRow, NewEntryRow, State, entry_checksum
from storage.errors import StorageError, fault_of

ROWS_MAX: Final = 100
BYTES_MAX: Final = 500_000
"""Maximum rows and approximate maximum bytes of one read, during which the node cannot commit a transaction."""

_TERM_OF_ENTRY: Final = "SELECT term FROM entries WHERE log_index = ?"
_TERM_IN_SNAPSHOT: Final = "SELECT content FROM records WHERE name BETWEEN ? AND ? ORDER BY name DESC LIMIT 1"


class StoredLog:
    """Reads raw log rows between two transactions, on the node's own connection. Raises StorageError.

    A second connection would have to copy the whole database on some file systems (`storage.database.wal_index`).
    """

    def __init__(
        self,
        connection: sqlite3.Connection,
        lock: threading.Lock,
        durable: Callable[[], State],
        journaled: Sequence[NewEntryRow],
    ) -> None:
        self._journaled: Final = journaled
        self._connection = connection
        self._lock: Final = lock
        self._durable: Final = durable
        self.on_damage: Callable[[str], None] = lambda _: None
        """Receives the description of each fault that a read finds."""

    def reconnect(self, connection: sqlite3.Connection) -> None:
        """Continue with the database that has replaced a damaged one."""
        self._connection = connection

    @property
    def first_index(self) -> LogIndex:
        """The index of the first stored entry."""
        return self._durable().first_index

    def term_at(self, index: LogIndex) -> Term | None:
        """Return the term of a stored or compacted entry; None if the log ends before it."""
        with self._reading() as state:
            if index == state.snapshot_index:
                return state.snapshot_term
            if self._journaled and index >= self._journaled[0][0]:
                rows = [row[1:] for row in entry_rows(self._connection, index, index, self._journaled)]
            elif index >= state.first_index:
                rows = self._connection.execute(_TERM_OF_ENTRY, (index,)).fetchall()
            else:
                rows = self._connection.execute(_TERM_IN_SNAPSHOT, (TERM, term_record(index, Term(0))[0])).fetchall()
        return Term(int(rows[0][0])) if rows else None

    def has_committed(self, index: LogIndex, term: Term) -> bool:
        """Return True if the committed entry `index` of `term` is on disk, and so are all before it (Raft §5.3)."""
        return index <= self._durable().snapshot_index or self.term_at(index) == term

    def rows(self, first: LogIndex, last: LogIndex) -> list[EntryRow]:
        """Return the first few rows from `first` to `last`; none if `first` was compacted."""
        found: list[EntryRow] = []
        size = 0
        with self._reading() as state:
            if first < state.first_index:
                return found
            with closing(entry_rows(self._connection, first, min(last, first + ROWS_MAX - 1), self._journaled)) as rows:
                for row in rows:
                    index = first + len(found)
                    if entry_checksum(index, *row[1:3]) != row[3]:
                        self.on_damage(fault := f"the checksum of entry {index} does not match")
                        raise StorageError(f"the log cannot be read: {fault}")
                    found.append(row)
                    size += len(row[2] or b"")
                    if size >= BYTES_MAX:
                        break
        return found

    @contextmanager
    def _reading(self) -> Iterator[State]:
        try:
            with self._lock:
                yield self._durable()
        except sqlite3.Error as error:
            if (fault := fault_of(error)) is not None:
                self.on_damage(fault)
            raise StorageError(f"the log cannot be read: {error}") from error
