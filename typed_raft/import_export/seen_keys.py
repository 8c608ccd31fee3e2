"""A set of key names in a temporary file, which finds duplicates in bounded memory."""

import sqlite3
from typing import Final

from typed_raft.import_export.errors import InputError


class SeenKeys:
    """The keys that have occurred so far."""

    def __init__(self) -> None:
        self._connection: Final = sqlite3.connect("")
        self._connection.execute("CREATE TABLE keys (name BLOB PRIMARY KEY) WITHOUT ROWID")

    def add(self, db: int, name: str) -> bool:
        """Add a key, and return True if it is new."""
        row = (f"{db} {name}".encode("latin-1"),)
        try:
            return self._connection.execute("INSERT OR IGNORE INTO keys VALUES (?)", row).rowcount == 1
        except sqlite3.Error as error:
            raise InputError(f"Cannot write a temporary file: {error}; set TMPDIR to another disk.") from None

    def close(self) -> None:
        """Delete the file."""
        self._connection.close()
