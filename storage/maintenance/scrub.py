"""The verification of a database that is in use, in steps between which the node commits transactions.

It first empties the journal, and writes the write-ahead log and `ACKNOWLEDGED` anew. At the end, SQLite checks the
file's structure in one read transaction, during which the write-ahead log grows. So that step pauses only while the log
is below 8 MB.
"""

import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import Final, TypeAlias

from actors.ports import DiskFullError
from storage.database.checksum import RecordsChecksum
from storage.database.connection import connect_with, identity_of, state_of, version_of
from storage.database.rows import State
from storage.database.wal import bytes_in, fault_in
from storage.directory.opening import OpenDirectory
from storage.directory.transactions import CHECKPOINT_BYTES, Transactions
from storage.errors import DamageError
from storage.maintenance.row_scan import Reading, RowScan
from storage.schema import APPLICATION_ID, DATABASE, WAL

Pause: TypeAlias = Callable[[float, float], None]
"""A function that sleeps after a step, given the step's duration and a background scrub's pause, in seconds."""

_ROWS_PERCENT: Final = 90
"""The share of the progress that the rows make up. SQLite reports none while it checks the structure."""

_STEP_INSTRUCTIONS: Final = 100_000
_STEP_S: Final = 0.005
_PAUSE_S: Final = 0.03
"""SQLite's check of the structure pauses for this long after each step, which takes about `_STEP_S`."""

_TOTALS: Final = """
    SELECT count(*), sum(high * high), sum(high * low), sum(low * low) FROM (
        SELECT checksum >> 16 AS high, checksum & 65535 AS low FROM records
    )
"""
"""The query for the `RecordsChecksum`. It splits each CRC, because the squares would overflow."""


class Scrub:
    """One pass over a database: first the checksum of each row, then the file's structure and the totals."""

    def __init__(self, place: OpenDirectory, transactions: Transactions, lock: threading.Lock, pause: Pause) -> None:
        """`lock` keeps the node's other threads from using the connection."""
        self._directory: Final = place.directory
        self._connection: Final = place.connection
        self._transactions: Final = transactions
        self._lock: Final = lock
        self._sleep: Final = pause

    def steps(self, evict_cached_pages: Callable[[], None], *, avoids_syncs: bool = False) -> Iterator[int]:
        """Yield a percentage after each step. Raises DamageError at the first fault, or sqlite3.Error or OSError.

        With `avoids_syncs`, the write-ahead log is verified, and written anew only if it is damaged.
        """
        restarts_wal = not avoids_syncs or fault_in(self._directory / WAL) is not None
        with self._lock:
            self._transactions.check()
            if restarts_wal:
                self._restart_wal()
            self._connection.execute("PRAGMA shrink_memory")
            (locking,) = self._connection.execute("PRAGMA locking_mode").fetchone()
        evict_cached_pages()
        if locking == b"exclusive":  # no second connection can read (`storage.database.wal_index`)
            yield from self._check_rows(self._locked)
            return
        with closing(connect_with(self._directory / DATABASE, "mode=rw")) as connection:
            connection.execute("PRAGMA query_only = ON")  # in mode `ro`, SQLite skips parts of the schema
            yield from self._check_rows(partial(_transaction, connection))
            connection.set_progress_handler(self._pause, _STEP_INSTRUCTIONS)
            self._check_structure(connection)

    def _check_rows(self, reading: Reading) -> Iterator[int]:
        scan, state = RowScan(reading), self._transactions.stored
        total = max(1, state.records + state.last_index + 1 - state.first_index)
        for fault in scan.steps():
            if fault:
                raise self._damage(fault)
            yield _ROWS_PERCENT * min(scan.rows, total) // total

    @contextmanager
    def _locked(self) -> Iterator[sqlite3.Connection]:
        with self._lock:
            yield self._connection

    def _pause(self) -> None:
        """Slow down the read transaction, unless it holds back a checkpoint: a large one would delay the writes."""
        with suppress(OSError):
            if bytes_in(self._directory / WAL) < 2 * CHECKPOINT_BYTES:
                self._sleep(_STEP_S, _PAUSE_S)

    def _restart_wal(self) -> None:
        """Move all pages into the database file, and write the write-ahead log and the watermark anew."""
        transactions = self._transactions
        transactions.checkpoint()
        with suppress(DiskFullError):
            transactions.commit_journal()

    def _check_structure(self, connection: sqlite3.Connection) -> None:
        """Check what no row's checksum covers. SQLite does this without the GIL, and without blocking any write."""
        with self._lock:
            connection.execute("BEGIN")
            state = self._transactions.stored
            if state_of(connection) != state or identity_of(connection) is None:
                raise self._damage("the state row or the identity row is not as it was written")
            (application,) = connection.execute("PRAGMA application_id").fetchone()
            if (application, version_of(connection)) != (APPLICATION_ID, self._transactions.version):
                raise self._damage(f"the header of {DATABASE} is not as it was written")
        (verdict,) = connection.execute("PRAGMA integrity_check(1)").fetchone()
        if verdict != b"ok":
            raise self._damage(f"{DATABASE} is malformed ({' '.join(verdict.decode(errors='replace').split())})")
        self._check_totals(connection, state)

    def _check_totals(self, connection: sqlite3.Connection, state: State) -> None:
        (entries,) = connection.execute("SELECT count(*) FROM entries WHERE log_index >= ?", (state.first_index,))
        if entries[0] != state.last_index + 1 - state.first_index:
            raise self._damage(f"the log from {state.first_index} to {state.last_index} has {entries[0]} entries")
        count, high, middle, low = (each or 0 for each in connection.execute(_TOTALS).fetchone())
        found = RecordsChecksum.of_squares(count, (high << 32) + (middle << 17) + low)
        if found != RecordsChecksum(state.records, state.records_checksum):
            raise self._damage("a record of the snapshot is missing, outdated or foreign")

    def _damage(self, fault: str) -> DamageError:
        return DamageError.of(self._directory, fault)


@contextmanager
def _transaction(connection: sqlite3.Connection) -> Iterator[sqlite3.Connection]:
    connection.execute("BEGIN")
    try:
        yield connection
    finally:
        connection.rollback()
