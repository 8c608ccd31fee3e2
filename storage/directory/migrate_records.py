"""Migration of the `records` table from the WITHOUT ROWID layout of earlier releases, when a directory is opened."""

import shutil
import sqlite3
from contextlib import closing
from dataclasses import replace
from itertools import takewhile
from typing import Final

from actors.ports import DiskFullError
from storage.database.connection import record_rows
from storage.database.row_writer import write_rows
from storage.database.rows import RecordRow, State, text_of
from storage.directory.opening import OpenDirectory
from storage.directory.transactions import CHECKPOINT_BYTES, Transactions
from storage.files.disk_space import RESERVE_BYTES
from storage.schema import DATABASE, STAGED

_FORMER: Final = "SELECT 1 FROM sqlite_master WHERE name = 'records' AND sql LIKE '%WITHOUT ROWID%'"


def migrate_records_table(place: OpenDirectory, transactions: Transactions) -> None:
    """Rebuild the `records` table with a separate name index if it has the old layout. Raises StorageError.

    The scrub needs row IDs, and in the old layout a lookup by name reads all long values on its path. The copy is built
    in steps in the table `staged`, which the next start drops after a crash. It takes some seconds per gigabyte.
    Without space for a copy, the migration waits for the next start.
    """
    if place.connection.execute(_FORMER).fetchone() is None or not _has_space_for_copy(place):
        return
    copying = _TableCopy(place.connection, transactions)
    try:
        transactions.commit(copying.begin)
        while not copying.is_complete:
            transactions.commit(copying.copy_batch)
        transactions.commit(copying.end)
    except DiskFullError:
        return


def _has_space_for_copy(place: OpenDirectory) -> bool:
    size = (place.directory / DATABASE).stat().st_size
    return shutil.disk_usage(place.directory).free >= size + RESERVE_BYTES


class _TableCopy:
    """Copies `records` to `staged` and swaps the tables. Each method is the body of one transaction."""

    def __init__(self, connection: sqlite3.Connection, transactions: Transactions) -> None:
        self._connection: Final = connection
        self._transactions: Final = transactions
        self._after: str | None = None
        self.is_complete = False

    def begin(self) -> tuple[State, int]:
        """Create an empty `staged` table, dropping one that an interrupted migration left."""
        self._connection.execute("DROP TABLE IF EXISTS staged")
        self._connection.execute(STAGED)
        return self._state, 0

    def copy_batch(self) -> tuple[State, int]:
        """Copy the next records in name order, up to about `CHECKPOINT_BYTES`."""
        written = 0

        def is_wanted(row: RecordRow) -> bool:
            nonlocal written
            is_room_left = written < CHECKPOINT_BYTES
            written += len(row[1])
            return is_room_left

        with closing(record_rows(self._connection, self._after)) as rows:
            some = list(takewhile(is_wanted, rows))
        write_rows(self._connection, "staged", [(text_of(name), content, checksum) for name, content, checksum in some])
        self.is_complete = not some
        self._after = text_of(some[-1][0]) if some else self._after
        return self._state, written

    def end(self) -> tuple[State, int]:
        """Replace `records` with the finished copy."""
        self._connection.execute("DROP TABLE records")
        self._connection.execute("ALTER TABLE staged RENAME TO records")
        return self._state, 0

    @property
    def _state(self) -> State:
        durable = self._transactions.durable
        return replace(durable, transactions=durable.transactions + 1)
