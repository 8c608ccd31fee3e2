"""Whether SQLite sees the write-ahead log to its end: quickly, for it may be long behind somebody who reads.

SQLite has looked at each checksum already, in a hundredth of the time that we would take. What it does not say is where
it stopped. But each of our transactions writes the row of the table state, which says how many there were: where the
last one that the log has holds the row that SQLite shows, nothing was cut off.
"""

import os
import sqlite3
from pathlib import Path
from typing import Final

from storage.wal import FRAME, HEADER

_INTEGER_BYTES: Final = (1, 2, 3, 4, 6, 8)
"""As SQLite writes one: in the first of these that holds it (https://www.sqlite.org/fileformat2.html#record_format)."""

_LEAF: Final = b"\x0d"
_ONE_ROW: Final = b"\x00\x01"
_MORE: Final = 0x80
"""In a length: seven bits of each byte count, and the eighth says that another follows."""


def is_seen_to_its_end(connection: sqlite3.Connection, path: Path) -> bool:
    """Whether nothing is behind what `connection`, which has begun a transaction, sees of the log at `path`.

    When it says no, that may have other reasons. Raises sqlite3.Error, or OSError when the log cannot be read.
    """
    table: tuple[int] | None = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = 'state'").fetchone()
    row: tuple[object, object] | None = connection.execute("SELECT disks, checksum FROM state").fetchone()
    if table is None or row is None or not isinstance(row[0], bytes) or not isinstance(row[1], int):
        return False
    with path.open("rb") as file:
        return _row_in(_last_written(file.fileno(), table[0])).endswith(row[0] + _integer(row[1]))


def _integer(value: int) -> bytes:
    size = next(each for each in _INTEGER_BYTES if -(1 << 8 * each - 1) <= value < 1 << 8 * each - 1)
    return value.to_bytes(size, "big", signed=True)


def _row_in(page: bytes) -> bytes:
    """The only row of a table of one page, beside which earlier ones may have left something; empty for any other."""
    if page[:1] != _LEAF or page[3:5] != _ONE_ROW:
        return b""
    start = int.from_bytes(page[8:10], "big")
    length, after = page[start], start + 1
    if length >= _MORE:
        length, after = (length - _MORE) * _MORE + page[after], after + 1
    return page[after + 1 : after + 1 + length]  # behind the number of the row, which is 1


def _last_written(log: int, page: int) -> bytes:
    """What the last transaction since the log was begun anew wrote to a page; nothing when there is none."""
    header = os.pread(log, HEADER.size, 0)
    if len(header) < HEADER.size:
        return b""
    page_bytes, salts = HEADER.unpack(header)[2], header[16:24]
    size = FRAME.size + page_bytes
    written = last = 0
    for start in range(HEADER.size, os.fstat(log).st_size - size + 1, size):
        frame = os.pread(log, FRAME.size, start)
        if frame[8:16] == salts:
            number, pages_after_commit = FRAME.unpack(frame)[:2]
            written = start if number == page else written
            if pages_after_commit:
                written, last = 0, written
    return os.pread(log, page_bytes, last + FRAME.size) if last else b""
