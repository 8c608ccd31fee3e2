"""A new database that is filled beside a damaged one, and then replaces it."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from messages.entry import Entry
from messages.ids import LogIndex
from messages.snapshot import Change
from storage import schema
from storage.contents.snapshot import Snapshot
from storage.contents.snapshot_staging import Staging
from storage.database.checksum import RecordsChecksum
from storage.database.connection import connect_with
from storage.database.migrate_v1 import insert_state
from storage.database.row_reader import RowReader
from storage.database.rows import INITIAL_STATE, Identity, State, entry_row
from storage.directory.opening import OpenDirectory, connect_for_writing, create_unfinished, remove_unfinished


class NewDatabase:
    """An unfinished database. It has no rollback journal, because it is deleted after any failure.

    Its methods raise sqlite3.Error or OSError. Each write is synced, so that none delays the node's syncs for long.
    """

    def __init__(self, place: OpenDirectory, version: int) -> None:
        self._place: Final = place
        self._path: Final = create_unfinished(place.directory, place.identity, version)
        connection = self._connection = connect_with(self._path, "mode=rw")
        connection.execute("PRAGMA journal_mode = OFF")
        self.snapshot: Final = Snapshot(RowReader(connection, place.directory), INITIAL_STATE, Staging(connection))
        self._total = RecordsChecksum()
        self._first = self.next_index = LogIndex(1)
        """The log has the entries from `_first` to before `next_index`."""
        self._term_runs: list[tuple[int, int]] = []

    def write_records(self, changes: Iterable[Change]) -> None:
        """Set or delete records of the snapshot."""
        self._connection.execute("BEGIN")
        self.snapshot.save(self.snapshot.index, self.snapshot.term, tuple(changes))
        self._total, _ = self.snapshot.write(self._connection)
        self._connection.execute("COMMIT")
        self.snapshot.committed(self._total)

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Append entries to the log."""
        self._connection.execute("BEGIN")
        for entry in entries:
            self._connection.execute("INSERT INTO entries VALUES (?, ?, ?, ?)", entry_row(self.next_index, entry))
            if not self._term_runs or self._term_runs[-1][1] != entry.term:
                self._term_runs.append((self.next_index, entry.term))
            self.next_index = LogIndex(self.next_index + 1)
        self._connection.execute("COMMIT")

    def restart_log(self, first: LogIndex) -> None:
        """Empty the log. Its next entry will have the index `first`."""
        if self._first < self.next_index:
            self._connection.execute("DELETE FROM entries")
        self._first = self.next_index = first
        self._term_runs = []

    def finish(self, identity: Identity, state: State, version: int) -> State:
        """Write the remaining rows durably, and close the database. Return `state` as it was completed and stored."""
        if self.next_index != state.last_index + 1 or self._first > state.snapshot_index + 1:
            raise AssertionError("the new log lacks entries that the snapshot does not include")
        total, execute = self._total, self._connection.execute
        state = replace(state, first_index=self._first, records=total.records, records_checksum=total.checksum)
        execute("BEGIN")
        execute(f"PRAGMA user_version = {version}")
        execute("REPLACE INTO identity VALUES (1, ?, ?, ?, ?)", identity.row())
        execute("DELETE FROM state")
        insert_state(self._connection, state)
        execute("COMMIT")
        execute("PRAGMA journal_mode = WAL").fetchall()
        self._connection.close()
        schema.sync(self._path)
        return state

    def install(self, identity: Identity, state: State) -> OpenDirectory:
        """Replace the old database, which must be closed, with the finished one, and open that.

        The old write-ahead log is deleted first, or SQLite would apply it to the new file. If a crash then leaves the
        old database without some transactions, the watermark shows it, and the node refuses to start.
        """
        directory = self._place.directory
        self._place.watermark.sync()
        for name in (schema.WAL, schema.SHARED):
            (directory / name).unlink(missing_ok=True)
        schema.sync(directory)
        self._path.replace(directory / schema.DATABASE)
        connection = connect_for_writing(directory / schema.DATABASE)
        schema.sync(directory)
        self._place.watermark.write(state.transactions)
        place = replace(self._place, identity=identity, connection=connection, state=state, term_runs=self._term_runs)
        return replace(place, fault="")

    def discard(self) -> None:
        """Close the database, and delete it unless it was installed."""
        self._connection.close()
        remove_unfinished(self._place.directory)
