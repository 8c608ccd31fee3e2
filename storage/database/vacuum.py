"""Incremental vacuum: returns free database pages to the file system, so that the file shrinks.

With syncs of 100 ms or more, it runs only at a snapshot, or after 10 s without writes.
"""

import sqlite3
from typing import Final

PAGES_FREE: Final = 256
"""Number of free pages kept for new entries, or a quarter of the file if that is more."""

PAGES_AT_ONCE: Final = 128
"""Maximum number of pages released per transaction. Each costs a few microseconds and one page move."""


INCREMENTAL: Final = 2
"""The value of `PRAGMA auto_vacuum` for incremental mode."""


def free_pages(connection: sqlite3.Connection) -> int:
    """Return the number of unused pages in the database file. Raises sqlite3.Error."""
    count: int = connection.execute("PRAGMA freelist_count").fetchone()[0]
    return count


def pages_in_use(connection: sqlite3.Connection) -> int:
    """Return the number of database pages that hold data. Raises sqlite3.Error."""
    return pages_of(connection) - free_pages(connection)


def pages_of(connection: sqlite3.Connection) -> int:
    """Return the size of the database file in pages. Raises sqlite3.Error."""
    count: int = connection.execute("PRAGMA page_count").fetchone()[0]
    return count


def excess_pages(connection: sqlite3.Connection) -> int:
    """Return the number of free pages that should go back to the file system.

    A file created with schema version 1 never shrinks. Raises sqlite3.Error.
    """
    (mode,) = connection.execute("PRAGMA auto_vacuum").fetchone()
    if mode != INCREMENTAL:
        return 0
    return max(free_pages(connection) - max(PAGES_FREE, pages_of(connection) // 4), 0)


def shrink_file(connection: sqlite3.Connection) -> int:
    """Release some excess pages within the current transaction, and return their approximate number."""
    count = min(excess_pages(connection), PAGES_AT_ONCE)
    for _ in range(count):
        connection.execute("PRAGMA incremental_vacuum(1)").close()  # Python's sqlite3 frees only one page per call
    return count
