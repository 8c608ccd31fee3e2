"""Durable writes, as SQLite transactions or journal records, and the handling of a full or failing disk."""

import shutil
import sqlite3
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from typing import Final, NoReturn, TypeAlias

from msgspec.structs import replace

from actors.ports import DiskFullError
from messages.versions import JOURNALS
from storage.database.connection import version_of
from storage.database.live_copy import postpones_checkpoint
from storage.database.row_writer import write_entries
from storage.database.rows import NewEntryRow, State
from storage.database.vacuum import excess_pages, free_pages, pages_of, shrink_file
from storage.database.wal import bytes_in
from storage.directory.opening import OpenDirectory, checkpoint
from storage.errors import DamageError, StorageError
from storage.files.disk_space import NO_SPACE, usable_reserved_bytes
from storage.schema import DATABASE, JOURNAL, PAGE_BYTES, VERSION_OF_CLUSTERS, VERSIONS_OF_CLUSTERS, WAL

CHECKPOINT_BYTES: Final = 4_000_000
"""Approximate size in bytes of the write-ahead log at which it is checkpointed and restarted."""

_COMMIT_BYTES: Final = 3 * PAGE_BYTES
"""Fixed bytes that a transaction adds to the write-ahead log besides its entries, since whole pages are written."""

_SPARE_BYTES: Final = 500_000
"""Bytes that an optional write leaves in the write-ahead log."""

_START_RESERVE_BYTES: Final = 6_000_000
"""Free bytes that a start's snapshot update leaves to the clients' writes if the database grows.

That is less than `RESERVE_BYTES`: a leader keeps its log until 16 MB are free, and only the update gives that back.
"""

UPDATE_STATE: Final = (
    "UPDATE state SET term = ?, voted_for = ?, first_index = ?, last_index = ?, snapshot_index = ?, "
    "snapshot_term = ?, records = ?, records_checksum = ?, transactions = ?, disks = ?, checksum = ?"
)

Write: TypeAlias = Callable[[], tuple[State, int]]
"""The body of a transaction. It returns the new `state` row and an upper estimate of the bytes written."""


class NoSpareSpaceError(DiskFullError):
    """An optional write might fit, but could leave no space for a vote or an entry."""


class Transactions:
    """Commits transactions one at a time. After any failure other than a full disk, it refuses all further ones.

    `stored` is the state row after the last commit. `commits` counts this process's transactions and journal records.
    """

    def __init__(self, place: OpenDirectory) -> None:
        self._place: Final = place
        self._connection: Final = place.connection
        self._journal: Final = place.journal
        self.stored: State = place.state
        self.durable: State = replace(place.state, last_index=place.state.last_index + len(place.journal.rows))
        """The state row with the last index of the journal."""
        self.commits = 0
        self.checkpointing: Callable[[], AbstractContextManager[None]] = nullcontext
        """Returns the context in which each checkpoint runs."""
        self.on_commit: Callable[[State], None] = lambda _: None
        self._failure: StorageError | None = None
        self.version = version_of(place.connection)
        self.needed_version = max(self.version, VERSION_OF_CLUSTERS if self.version in VERSIONS_OF_CLUSTERS else 0)
        """The schema version that the next commit stores, so that programs unable to read its data refuse the file."""
        self._bytes_since_checkpoint = 0 if place.is_checkpointed else CHECKPOINT_BYTES

    def check(self) -> None:
        """Raise StorageError if an earlier transaction failed permanently."""
        if self._failure is not None:
            raise StorageError(str(self._failure)) from self._failure

    def need(self, version: int) -> None:
        """Raise the schema version to at least `version` with the next commit."""
        self.needed_version = max(self.needed_version, version)

    def append(self, rows: list[NewEntryRow]) -> bool:
        """Make entries durable in the journal. Return False if they need a transaction. Raises StorageError."""
        if self.version < max(self.needed_version, JOURNALS):
            return False
        try:
            if not self._journal.add(rows):
                return False
        except OSError as error:
            self._fail_unless_full(error)
            return False
        self.durable = replace(self.durable, last_index=self.durable.last_index + len(rows))
        self._place.watermark.write(self.durable.transactions, len(self._journal.rows))
        self.commits += 1
        return True

    def prepare_version(self) -> int:
        """Return the version for the next commit, and create its journal. Raises DiskFullError or StorageError."""
        version = self.needed_version  # read once, because another thread may raise it during the commit
        try:
            if version >= JOURNALS:
                self._journal.create()
        except OSError as error:
            self._fail_unless_full(error)
            raise self._full(JOURNAL, error) from error
        return version

    def commit_journal(self) -> None:
        """Commit a transaction that has only the journal's entries. Raises as `commit`."""
        self.commit(lambda: (replace(self.durable, transactions=self.durable.transactions + 1), 0), removes=False)

    def commit(self, write: Write, *, shrinks: bool = False, removes: bool = True) -> None:
        """Insert the journal's entries and run `write` in a transaction, and commit it durably.

        With `shrinks`, some free pages are also returned to the file system. Pass `removes=False` if `write` deletes
        nothing, which skips counting freed pages.

        Raises DiskFullError if the disk is full; nothing changed then. Any other failure raises StorageError and is
        permanent, because after a failed fsync it is unknown what is durable, even if a later one succeeds.
        """
        self._journal.end_round()
        version = self.prepare_version()
        try:
            self.durable = self.stored = self._committed(write, version, shrinks=shrinks, removes=removes)
        except sqlite3.Error as error:
            self._give_up(error)
        except DamageError as error:
            self._refuse(error)
        except NoSpareSpaceError:
            self._roll_back()
            raise
        self._journal.begin_round(self.durable.transactions)
        self._place.watermark.write(self.durable.transactions)
        self.commits += 1
        self.on_commit(self.durable)
        self._checkpoint_if_due()

    def sparing(self, write: Write, written_bytes: int) -> Write:
        """Return `write`, which now raises NoSpareSpaceError unless both its commit and its checkpoint fit.

        A commit whose checkpoint fails would keep the write-ahead log full. `written_bytes` is an upper estimate of
        the pages that it writes. The database's growth is measured, so the pages that it reuses count as space.
        """

        def checked() -> tuple[State, int]:
            self._check_space(written_bytes)  # spares the work and the memory of a hopeless attempt
            result = write()
            self._check_space(written_bytes)
            return result

        self.checkpoint()
        return checked

    def _check_space(self, written_bytes: int) -> None:
        directory, logged = self._place.directory, self._bytes_since_checkpoint + written_bytes + _SPARE_BYTES
        try:
            of_wal = max(logged - (directory / WAL).stat().st_size, 0)
            growth = pages_of(self._connection) * PAGE_BYTES - (directory / DATABASE).stat().st_size
            free = shutil.disk_usage(directory).free + usable_reserved_bytes(directory)
        except OSError:
            return  # the write itself shows whether it fits
        if of_wal + (growth + _START_RESERVE_BYTES if growth > 0 else 0) > free:
            raise NoSpareSpaceError(f"There is no spare disk space for {directory / DATABASE} to grow.")

    def _committed(self, write: Write, version: int, *, shrinks: bool, removes: bool) -> State:
        """Run `write` and update the `state` row in one transaction. Return the new durable state."""
        execute = self._connection.execute
        execute("BEGIN IMMEDIATE")
        if self.version < version:
            execute(f"PRAGMA user_version = {version}")
        journaled = write_entries(self._connection, self._journal.rows)
        free = free_pages(self._connection) if removes else 0
        state, written = write()
        pages = max(free_pages(self._connection) - free, 0) if removes else 0  # freed pages are written too
        if shrinks:
            pages += shrink_file(self._connection)
        execute(UPDATE_STATE, state.row())
        execute("COMMIT")
        self.version = version
        self._bytes_since_checkpoint += _COMMIT_BYTES + journaled + written + pages * PAGE_BYTES
        return state

    def _give_up(self, error: sqlite3.Error) -> NoReturn:
        """Roll back and raise DiskFullError if the disk is full. Otherwise fail permanently."""
        if not self._place.disk_full.is_disk_full(error):
            self._fail(error)
        self._roll_back()
        raise self._full(DATABASE, error) from error

    def _roll_back(self) -> None:
        try:
            self._connection.rollback()
        except sqlite3.Error as error:
            self._fail(error)

    def _full(self, name: str, error: Exception) -> DiskFullError:
        path = self._place.directory / name
        return DiskFullError(f"There is no disk space for {path} to grow: {error}; writes wait until space is freed.")

    def _fail_unless_full(self, error: OSError) -> None:
        if error.errno not in NO_SPACE:
            self._fail(error, JOURNAL)

    def _fail(self, error: Exception, name: str = DATABASE) -> NoReturn:
        path = self._place.directory / name
        self._failure = StorageError(f"{path} failed permanently: {error}; check the disk, then restart.")
        raise self._failure from error

    def _refuse(self, damage: DamageError) -> NoReturn:
        """Roll back and fail permanently, so that nothing is written on top of corrupt data."""
        self._failure = damage
        with suppress(sqlite3.Error):
            self._connection.rollback()
        raise damage

    def _checkpoint_if_due(self) -> None:
        """Checkpoint if the write-ahead log is large. On a full disk the commit stands, and the next one retries."""
        if self._bytes_since_checkpoint < CHECKPOINT_BYTES:
            return
        with suppress(OSError):  # adjacent rows share pages, so the estimate is usually too high
            self._bytes_since_checkpoint = bytes_in(self._place.directory / WAL)
        if self._bytes_since_checkpoint < CHECKPOINT_BYTES:
            return
        self.checkpoint()

    def can_shrink(self) -> bool:
        """Return True if the file has more free pages than it should keep. Raises StorageError."""
        try:
            return excess_pages(self._connection) > 0
        except sqlite3.Error as error:
            self._fail(error)

    def checkpoint(self) -> None:
        """Checkpoint the write-ahead log, unless the disk is full or a reader is copying it. Raises StorageError."""
        if postpones_checkpoint(self._place.directory):
            return
        try:
            with self.checkpointing():
                if checkpoint(self._connection, self._place.disk_full):
                    self._bytes_since_checkpoint = 0
        except sqlite3.Error as error:
            self._fail(error)
