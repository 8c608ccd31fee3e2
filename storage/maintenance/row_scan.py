"""The verification of each row's checksum, in steps whose time and memory do not depend on the size of a row."""

import sqlite3
import zlib
from binascii import unhexlify
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager
from typing import Final, NamedTuple, TypeAlias

from storage.database.rows import AS_BYTES, entry_checksum, quoted_name, record_checksum

Reading: TypeAlias = Callable[[], AbstractContextManager[sqlite3.Connection]]
"""Provides a connection on which the database does not change, for one step."""

STEP_BYTES: Final = 2_000_000
"""Maximum size of the result of one read. A larger row is read in pieces of half that size."""

_ROWS_MAX: Final = 1000

_SLICE: Final = """
    WITH RECURSIVE slice(id, count, size) AS (
        SELECT ?, 0, 0
        UNION ALL
        SELECT next.rowid, count + 1, size + ifnull(length(CAST({content} AS BLOB)), 0) FROM slice, {name} AS next
        WHERE next.rowid = (SELECT min(rowid) FROM {name} WHERE rowid > id) AND count < ? AND size < 500000
    )
    SELECT max(id), group_concat(
        id || ' ' || hex({key}) || ' ' || hex({content}) || ' ' || hex(checksum)
        || ' ' || typeof({key}) || typeof({content})
    )
    FROM slice CROSS JOIN {name} ON {name}.rowid = id WHERE count > 0
"""
"""The query for the next rows after a row ID. It has one result row, since the thread waits for the GIL after each."""

_LAST: Final = "SELECT ifnull(max(rowid), 0) FROM {name}"
_NEXT: Final = "SELECT min(rowid) FROM {name} WHERE rowid > ?"
_SUMMARY: Final = """
    SELECT checksum, typeof({key}) || typeof({content}), CASE typeof({key}) WHEN 'integer' THEN {key} END
    FROM {name} WHERE rowid = ? AND typeof({content}) <> 'null'
"""
"""The query for the short values of a row: its checksum, its types, and the term of an entry."""


class _Table(NamedTuple):
    name: str
    key: str
    content: str

    def query(self, template: str) -> str:
        return template.format(**self._asdict())


_ENTRIES: Final = _Table("entries", "term", "write")
_RECORDS: Final = _Table("records", "name", "content")


class _RowChangedError(Exception):
    """A large row was replaced or deleted between two steps. Its successor is newly written, so it is skipped."""


class RowScan:
    """One pass over the log entries and the snapshot's records."""

    def __init__(self, reading: Reading) -> None:
        self._reading: Final = reading
        self.rows = 0
        """Number of rows that have been read."""

    def steps(self) -> Iterator[str]:
        """Yield after each step the fault that it has found, or an empty string. Raises sqlite3.Error."""
        for table in (_ENTRIES, _RECORDS):
            with self._reading() as connection:
                (last,) = connection.execute(table.query(_LAST)).fetchone()
            after, count = 0, _ROWS_MAX
            while after < last:
                if (found := self._slice(table, after, count)) is not None:
                    reached, count = found[0], min(2 * count, _ROWS_MAX)
                    rows = found[1].split(b",") if found[1] else []
                    self.rows += len(rows)
                    yield _fault_in_slice(table, rows)
                elif count > 1:
                    count //= 2
                    continue
                else:
                    reached = yield from self._large_row(table, after)
                    self.rows += 1
                if reached is not None and reached <= after:
                    yield f"the {table.name} are out of order"
                after = last if reached is None or reached <= after else reached

    def _slice(self, table: _Table, after: int, count: int) -> tuple[int | None, bytes | None] | None:
        """Return the result of `_SLICE`, or None if it is too large.

        Before SQLite 3.43, no query gives the size of a text without loading it. But the limit is checked first.
        """
        with self._reading() as connection:
            limit = connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, STEP_BYTES)
            try:
                ((reached, text),) = connection.execute(table.query(_SLICE), (after, count))
            except sqlite3.DataError:
                return None
            finally:
                connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, limit)
        return reached, text

    def _large_row(self, table: _Table, after: int) -> Generator[str, None, int | None]:
        """Verify the next row in pieces, and return its row ID; None if there is no such row."""
        with self._reading() as connection:
            rowid: int | None = connection.execute(table.query(_NEXT), (after,)).fetchone()[0]
            summary = connection.execute(table.query(_SUMMARY), (rowid,)).fetchone()
        if rowid is None or summary is None:
            return rowid
        stored, types, term = summary
        checksum, name, start = entry_checksum(rowid, term, None), b"", b""
        try:
            if table is _RECORDS:
                for size, piece in self._pieces(table, table.key, rowid, summary):
                    checksum = zlib.crc32(piece, checksum if name else zlib.crc32(b"%d " % size))
                    name = name or piece[:100]
                    yield ""
                checksum = zlib.crc32(b" ", checksum)
            for _, piece in self._pieces(table, table.content, rowid, summary):
                checksum, start = zlib.crc32(piece, checksum), start or piece[:1]
                yield ""
        except _RowChangedError:
            return rowid
        if checksum != stored or (table is _RECORDS and not _is_text(types, start)):
            yield _fault(table, rowid, name)
        return rowid

    def _pieces(self, table: _Table, column: str, rowid: int, summary: object) -> Iterator[tuple[int, bytes]]:
        """Yield each piece of a value, with the size of the whole. An open blob would prevent checkpoints."""
        offset, size = 0, 1
        while offset < size:
            with self._reading() as connection:
                if connection.execute(table.query(_SUMMARY), (rowid,)).fetchone() != summary:
                    raise _RowChangedError
                with connection.blobopen(table.name, column, rowid, readonly=True) as blob:
                    blob.seek(offset)
                    size, piece = len(blob), blob.read(STEP_BYTES // 2)
            offset += len(piece)
            yield size, piece


def _fault_in_slice(table: _Table, rows: list[bytes]) -> str:
    for row in rows:
        number, *values, types = row.split(b" ")
        key, content, stored = map(unhexlify, values)
        if table is _ENTRIES:
            is_intact = key.isdigit() and b"%d" % entry_checksum(int(number), int(key), content) == stored
        else:
            is_intact = b"%d" % record_checksum(key, content) == stored and _is_text(types, content)
        if not is_intact:
            return _fault(table, int(number), key)
    return ""


def _is_text(types: bytes, content: bytes) -> bool:
    """Return True if a record's name and content have the types that are written, which no checksum covers."""
    return types == b"texttext" or (types == b"textblob" and content.startswith(AS_BYTES))


def _fault(table: _Table, rowid: int, name: bytes) -> str:
    row = f"entry {rowid}" if table is _ENTRIES else f"record {quoted_name(name)} of the snapshot"
    return f"the checksum of {row} does not match"
