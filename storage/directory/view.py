"""The one reader of a data directory, which joins the database and the journal, also while a node writes to them."""

import sqlite3
from collections.abc import Generator, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

from messages.ids import LogIndex
from messages.versions import JOURNALS, NEWEST, WITH_JOURNALS
from storage.database.connection import check_version, connect_read_only, entry_rows, identity_of, state_of, version_of
from storage.database.rows import INDEX_MAX, EntryRow, NewEntryRow
from storage.directory.journal import JournalImage
from storage.files.watermark import Position, acknowledged
from storage.schema import ACKNOWLEDGED, DATABASE, JOURNAL


class View:
    """A directory's content at one moment. `identity` and `state` are None if their rows are damaged."""

    def __init__(
        self, directory: Path, at_least: Position | None, journal: JournalImage, connection: sqlite3.Connection
    ) -> None:
        """Use `open_view` to create an instance."""
        self.connection: Final = connection
        self.losses: Final[list[str]] = []
        """The faults by which acknowledged writes are missing, or may be."""
        connection.execute("BEGIN")
        self.version = version_of(connection)
        one_bit_away = [each for each in WITH_JOURNALS if (self.version ^ each).bit_count() == 1]
        if journal.was_used and (self.version < JOURNALS or one_bit_away):  # no release uses such a number
            self.losses.append(f"the data version in the header of {DATABASE} is not as it was written")
            self.version = max(one_bit_away, default=NEWEST)
        else:
            check_version(connection, directory)
        self.identity: Final = identity_of(connection)
        self.state = state = state_of(connection)
        """The state row, with the last index of the journal."""
        self.journaled: list[NewEntryRow] = []
        if at_least is None:
            self.losses.append(f"{ACKNOWLEDGED} is missing or corrupt, so the end of the log cannot be verified")
        if state is None or self.identity is None:
            return
        at_least, source, disk = at_least or Position(0), ACKNOWLEDGED, self.identity.disk
        if self.version >= JOURNALS:
            if not journal.belongs_to(disk) and not JournalImage(directory).belongs_to(disk):  # an upgrade creates it
                self.losses.append(f"{JOURNAL} is missing, or is not the journal of this database")
            if (latest := journal.latest(disk)) > at_least:
                at_least, source = latest, JOURNAL
            self.journaled = journal.rows(disk, state.transactions)
            self.state = replace(state, last_index=LogIndex(state.last_index + len(self.journaled)))
        if state.transactions < at_least.transactions:
            self.losses.append(
                f"{source} says that {at_least.transactions} transactions were acknowledged, and only "
                f"{state.transactions} are there: the end of the write-ahead log is missing, or this is an older "
                "database"
            )
        elif (state.transactions, len(self.journaled)) < at_least:
            self.losses.append(
                f"{JOURNAL} had {at_least.entries} acknowledged entries, and only {len(self.journaled)} can be read"
            )

    def entry_rows(self, first: int = -INDEX_MAX, last: int = INDEX_MAX) -> Generator[EntryRow]:
        """Yield the unverified rows of the log entries from `first` to `last`, in index order."""
        return entry_rows(self.connection, first, last, self.journaled)


@contextmanager
def open_view(directory: Path) -> Iterator[View]:
    """Read a directory without changing it. Raises StorageError for a foreign database, sqlite3.Error or OSError."""
    at_least = acknowledged(directory)  # `storage.directory.journal` explains this order
    journal = JournalImage(directory)
    with closing(connect_read_only(directory)) as connection:
        yield View(directory, at_least, journal, connection)
