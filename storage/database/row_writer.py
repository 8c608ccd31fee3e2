"""Writing rows, many per statement: after each statement, the thread waits for the GIL if another is busy."""

import sqlite3
from collections.abc import Callable, Sequence
from functools import cache, partial
from itertools import chain
from typing import Final, Literal, TypeAlias

from storage.database.rows import NewEntryRow, NewRecordRow

Table: TypeAlias = Literal["records", "staged"]

_ROWS_PER_STATEMENT: Final = (100, 10, 1)
"""The sizes of the statements. There are few, so that all stay prepared; SQLite before 3.32 allows 999 parameters."""

_INSERT_ENTRY: Final = "INSERT INTO entries VALUES (?, ?, ?, ?)"
_FROM_BYTES: Final = (
    "SELECT column1, CASE WHEN substr(column2, 1, 1) = x'ff' THEN column2 ELSE CAST(column2 AS TEXT) END, column3"
    " FROM ({}) WHERE TRUE"  # without WHERE, ON would belong to a join
)
"""The query that stores content given as bytes as text, unless it starts with `rows.AS_BYTES`."""


def write_rows(connection: sqlite3.Connection, table: Table, rows: Sequence[NewRecordRow]) -> None:
    """Insert `rows`, or update those whose names exist. The names must be distinct. Raises sqlite3.Error."""
    texts = [row for row in rows if type(row[1]) is str]
    _write(connection, partial(_upsert, table, from_bytes=False), texts)
    if len(texts) < len(rows):
        _write(connection, partial(_upsert, table, from_bytes=True), [row for row in rows if type(row[1]) is not str])


def _write(
    connection: sqlite3.Connection, statement_for: Callable[[int], str], rows: Sequence[tuple[object, ...]]
) -> None:
    start = 0
    for count in _ROWS_PER_STATEMENT:
        statement = statement_for(count)
        while start + count <= len(rows):
            connection.execute(statement, [*chain.from_iterable(rows[start : start + count])])
            start += count


@cache
def _upsert(table: Table, count: int, *, from_bytes: bool) -> str:
    values = "VALUES " + ", ".join(["(?, ?, ?)"] * count)
    return (
        f"INSERT INTO {table} {_FROM_BYTES.format(values) if from_bytes else values}"
        " ON CONFLICT (name) DO UPDATE SET content = excluded.content, checksum = excluded.checksum"
    )


def write_entries(connection: sqlite3.Connection, rows: list[NewEntryRow]) -> int:
    """Insert log entries, and return their approximate size in bytes. Raises sqlite3.Error."""
    if not rows:
        return 0
    _write(connection, lambda count: _INSERT_ENTRY + ", (?, ?, ?, ?)" * (count - 1), rows)
    return sum([len(write or "") for _, _, write, _ in rows])
