"""A set of key names in a temporary file, which finds duplicates in bounded memory."""

import sqlite3
from collections.abc import Iterable
from typing import Final

from typed_raft.import_export.errors import InputError


class SeenKeys:
    """The keys that have occurred so far."""

    def __init__(self) -> None:
        self._connection: Final = sqlite3.connect("")
        self._connection.execute("CREATE TABLE keys (name BLOB PRIMARY KEY) WITHOUT ROWID")

    def add(self, db: int, name: str) -> bool:
        """Add a key, and return True if it is new."""
        return self.add_all([f"{db} {name}"]) is None

    def add_all(self, names: Iterable[str]) -> str | None:
        """Add names until one is not new, and return that one; None if all are new."""
        ordered, before = sorted(names), self._connection.total_changes  # SQLite inserts faster in order
        try:
            self._connection.executemany("INSERT INTO keys VALUES (?)", ((each.encode("latin-1"),) for each in ordered))
        except sqlite3.IntegrityError:
            return ordered[self._connection.total_changes - before]
        except sqlite3.Error as error:
            raise InputError(f"Cannot write a temporary file: {error}; set TMPDIR to another disk.") from None
        return None

    def close(self) -> None:
        """Delete the file."""
        self._connection.close()
