"""The journal: a file in which small appended entries become durable with one write. SQLite gets them in batches.

**Format.** `JOURNAL` has 256 blocks of 4,096 bytes. The first repeats a label with the database's disk ID. A *record*
holds the entries of one sync. It starts at a block boundary and is padded to the next, so that a torn write cannot
reach an earlier record. It has a CRC-32 of the rest, the disk ID's first 16 characters, its `Position`, and the length
of its rows, which follow in MessagePack. Numbers are little-endian. No client knows the disk ID, so no stored value can
pass for a record.

**Writing.** The records that follow one SQLite transaction are a *round*, which starts at the second block.

1. Only appends go to the journal. A sync with any other write is a transaction.
2. Each transaction first inserts the round's entries. So all writes keep their order, and one commit both stores these
   entries and makes their records stale. The file is never erased.
3. Only a successful commit begins a round. An attempted transaction, a failed write or a restart ends it, because
   either of the first two may turn out to be durable. So no position is ever written twice.
4. The file is durable before the database gets the data version `JOURNALS`, and that version before the first record.
5. A running node commits no transaction just to empty an intact journal, because writes would wait for its sync.

**Recovery** needs no write, so it works on a full disk. The log is the database's, followed by the consecutive intact
records of the round that has the database's transaction count. The next record is torn, stale or unwritten, unless:

- `ACKNOWLEDGED` or any intact record has a later position. Then acknowledged entries are lost.
- The file is missing, has another size, or lacks the label. Then it is unknown what is lost.

One window remains: damage to the last records is taken for a torn write if a power failure has also lost the updates of
`ACKNOWLEDGED` that cover them. So is an older copy of the same journal.

**Readers** of a running node take no lock. They read `ACKNOWLEDGED`, the journal twice, and then the database. A round
is overwritten only after the next commit, so the round of the database that they find was not yet overwritten. The
first read gives the latest position; all records before it were complete when the second read began.

**Why.** A SQLite transaction writes several pages and makes many system calls, even for one small entry. So appends of
up to 16 KB go to the journal.
"""

import os
import struct
import sys
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import msgspec

from storage.database.rows import NewEntryRow
from storage.files.atomic_file import write_atomically
from storage.files.bad_blocks import read_file
from storage.files.watermark import Position
from storage.schema import JOURNAL
from util.systems import full_sync

BLOCK_BYTES: Final = 4096
JOURNAL_BYTES: Final = 256 * BLOCK_BYTES

RECORD_BYTES_MAX: Final = 4 * BLOCK_BYTES
ENTRIES_MAX: Final = 1000
"""Maximum size of a record, and maximum entries of a round. They keep the transactions both rare and short."""

_TITLE: Final = b"typed-raft journal "
_CHECKSUM_BYTES: Final = 4
_HEAD: Final = struct.Struct("<16sQII")
_ROWS_AT: Final = _CHECKSUM_BYTES + _HEAD.size

_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder().decode


class Journal:
    """Writes the journal of an open directory. Its methods raise OSError."""

    def __init__(self, directory: Path, disk: str) -> None:
        self._path: Final = directory / JOURNAL
        self._disk: Final = disk.encode()
        self.descriptor: int | None = None
        """The open file; None while the data version has no journal."""
        self.rows: Final[list[NewEntryRow]] = []
        """The durable entries that the database lacks."""
        self._records: Final[list[bytes]] = []
        """The records that this process has written in the current round."""
        self._offset = JOURNAL_BYTES
        self._transactions = 0

    def create(self) -> None:
        """Create an empty journal durably and open it, unless one is open."""
        if self.descriptor is None:
            write_atomically(self._path, _empty(self._disk))
            self.open(())

    def open(self, rows: Sequence[NewEntryRow]) -> None:
        """Open the journal in which recovery has found `rows`."""
        self.descriptor = os.open(self._path, os.O_RDWR | os.O_DSYNC)
        if sys.platform == "linux":  # in a large cached page, each record would count as a write of the whole page
            os.posix_fadvise(self.descriptor, 0, 0, os.POSIX_FADV_DONTNEED)
            os.posix_fadvise(self.descriptor, 0, 0, os.POSIX_FADV_RANDOM)
        self.rows.extend(rows)

    def begin_round(self, transactions: int) -> None:
        """Start over, because the database has committed all entries and now has that many transactions."""
        self.rows.clear()
        self._records.clear()
        self._offset, self._transactions = BLOCK_BYTES, transactions

    def end_round(self) -> None:
        """Accept no records until the next commit."""
        self._offset = JOURNAL_BYTES

    def add(self, rows: list[NewEntryRow]) -> bool:
        """Write a record durably. Return False if the round has ended, or if the record is too large."""
        body = _encode(rows)
        offset, size = self._offset, _padded(_ROWS_AT + len(body))
        if size > min(RECORD_BYTES_MAX, JOURNAL_BYTES - offset) or len(self.rows) + len(rows) > ENTRIES_MAX:
            return False
        record = _HEAD.pack(self._disk, self._transactions, len(self.rows), len(body)) + body
        record = (zlib.crc32(record).to_bytes(_CHECKSUM_BYTES, "little") + record).ljust(size, b"\0")
        self.end_round()
        self._write(record, offset)
        self._records.append(record)
        self._offset = offset + size
        self.rows.extend(rows)
        return True

    def is_intact(self) -> bool:
        """Return True if the whole file is readable, and has its size, its label and the records that were written."""
        if self.descriptor is None:
            return True
        try:
            found = os.pread(self.descriptor, JOURNAL_BYTES + 1, 0)
        except OSError:
            return False
        return len(found) == JOURNAL_BYTES and found.startswith(b"".join((_first_block(self._disk), *self._records)))

    def repair(self) -> None:
        """Write the file anew unless it is intact. The round must be empty."""
        if self.rows:
            raise AssertionError("entries would be erased from the journal")
        if self.descriptor is None or self.is_intact():
            return
        os.ftruncate(self.descriptor, JOURNAL_BYTES)
        self._write(_empty(self._disk), 0)

    def _write(self, data: bytes, offset: int) -> None:
        assert self.descriptor is not None, "the journal is written before it is opened"
        while data:  # after a short write, the next one raises the error
            written = os.pwrite(self.descriptor, data, offset)
            data, offset = data[written:], offset + written
        if sys.platform == "darwin":
            full_sync(self.descriptor)

    def close(self) -> None:
        """Close the file."""
        if self.descriptor is not None:
            os.close(self.descriptor)


class JournalImage:
    """The journal's content for recovery. Create it before connecting to the database. Raises OSError."""

    def __init__(self, directory: Path) -> None:
        try:
            self._earlier, self._data = read_file(directory / JOURNAL), read_file(directory / JOURNAL)
        except FileNotFoundError:
            self._earlier = self._data = b""

    @property
    def was_used(self) -> bool:
        """True if a record was ever written, so that the database has had the data version `JOURNALS`."""
        return self._data.startswith(_TITLE) and any(self._data[BLOCK_BYTES : BLOCK_BYTES + _ROWS_AT])

    def belongs_to(self, disk: str) -> bool:
        """Return True if this is the whole journal of that database. One intact copy of the label is enough."""
        return len(self._data) == JOURNAL_BYTES and _label(disk.encode()) in self._data[:BLOCK_BYTES]

    def latest(self, disk: str) -> Position:
        """Return the position after the latest intact record, wherever that is."""
        records = (_record_at(self._earlier, at, disk) for at in range(BLOCK_BYTES, JOURNAL_BYTES, BLOCK_BYTES))
        ends = (Position(at.transactions, at.entries + len(_decode(body))) for at, body in filter(None, records))
        return max(ends, default=Position(0))

    def rows(self, disk: str, transactions: int) -> list[NewEntryRow]:
        """Return the entries that follow those of a database with that many transactions."""
        rows: list[NewEntryRow] = []
        offset = BLOCK_BYTES
        while (record := _record_at(self._data, offset, disk)) and record[0] == (transactions, len(rows)):
            rows += map(tuple, _decode(record[1]))
            offset += _padded(_ROWS_AT + len(record[1]))
        return rows


def _record_at(data: bytes, offset: int, disk: str) -> tuple[Position, bytes] | None:
    """Return the position and the encoded rows of the record at `offset`; None if there is no intact one."""
    if offset + BLOCK_BYTES > len(data):
        return None
    _, transactions, entries, length = _HEAD.unpack_from(data, offset + _CHECKSUM_BYTES)
    if not data.startswith(_HEAD.pack(disk.encode(), transactions, entries, length), offset + _CHECKSUM_BYTES):
        return None
    record = data[offset : offset + _ROWS_AT + length]
    if zlib.crc32(record[_CHECKSUM_BYTES:]) != int.from_bytes(record[:_CHECKSUM_BYTES], "little"):
        return None
    return Position(transactions, entries), record[_ROWS_AT:]


def _padded(size: int) -> int:
    return size + -size % BLOCK_BYTES


def _label(disk: bytes) -> bytes:
    return b"%b%b\n" % (_TITLE, disk)


def _first_block(disk: bytes) -> bytes:
    return (_label(disk) * (BLOCK_BYTES // len(_TITLE)))[:BLOCK_BYTES]


def _empty(disk: bytes) -> bytes:
    """Return an empty journal. Its zeros are written, so that a record changes no metadata of the file system."""
    return _first_block(disk).ljust(JOURNAL_BYTES, b"\0")
