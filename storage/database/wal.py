"""Verification of SQLite's write-ahead log (WAL) before SQLite opens it.

SQLite silently truncates the WAL at the first frame with a bad checksum. At the end of the WAL that is correct: a power
failure tore a transaction that was never acknowledged. In the middle it would lose acknowledged data.

`fault_in` tells the two cases apart. A transaction begins only after the previous one is durable (`synchronous=FULL`),
and writes no frame before it commits (`cache_spill=OFF`), so it writes each page once. After a torn frame, all further
frames of this WAL generation must therefore belong to one transaction: none may follow a commit frame, and no page may
occur twice (every transaction writes the page of the state row). Frames with other salts are left over from earlier
generations. If a sector begins at a frame's salts, a torn write can leave new salts after an old page number and commit
mark, so those two prove nothing in such a frame.

There is one false positive, which cannot be told from corruption: a transaction hits a full disk half way and leaves
frames, and a power failure then tears the shorter one that replaced it.

`is_fully_visible` is the fast path for a long WAL. SQLite verifies the checksums a hundred times faster, but does not
report where it stopped. Every transaction updates the counter in the state row, so if the WAL's last transaction holds
the row that SQLite returns, nothing was truncated.

The format is described at https://www.sqlite.org/fileformat2.html#walformat.
"""

import os
import sqlite3
import struct
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import Final, TypeAlias

from storage.files.bad_blocks import read_at

HEADER: Final = struct.Struct(">8I")
FRAME: Final = struct.Struct(">6I")
_MAGIC: Final = 0x377F0682
_VERSION: Final = 3007000
_PAGE_BYTES_MIN: Final = 512
_PAGE_BYTES_MAX: Final = 65_536
_SALTS_AT: Final = 8
_SECTOR_BYTES: Final = 512
_WORD: Final = 0xFFFFFFFF

_INTEGER_BYTES: Final = (1, 2, 3, 4, 6, 8)
"""The integer sizes of SQLite's record format, in bytes. SQLite uses the smallest that fits.

See https://www.sqlite.org/fileformat2.html#record_format.
"""

_LEAF: Final = b"\x0d"
_ONE_ROW: Final = b"\x00\x01"
_MORE: Final = 0x80
"""The continuation bit of a varint byte. The other seven bits hold data."""


_Checksum: TypeAlias = tuple[int, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Header:
    """The parsed 32-byte WAL header. `order` is the byte order in which checksums read words."""

    page_bytes: int
    salts: tuple[int, int]
    checksum: _Checksum
    order: str


@dataclass(frozen=True, slots=True, kw_only=True)
class _Frame:
    """A WAL frame: one page of one transaction. `commits` is True for the transaction's last frame."""

    page: int
    commits: bool
    salts: tuple[int, int]
    checksum: _Checksum
    summed: bytes
    """The bytes of this frame that the cumulative checksum covers."""
    is_split: bool
    """True if `page` and `commits` are in another sector than `salts`."""


def fault_in(path: Path) -> str | None:
    """Describe the corruption that would make SQLite silently drop committed transactions from the WAL at `path`.

    Return None if there is none or the file does not exist. Raises OSError if it cannot be read.
    """
    try:
        with path.open("rb") as file:
            # Stop at the current size: a concurrent writer may append faster than this reads.
            return _fault(file.fileno(), os.fstat(file.fileno()).st_size)
    except FileNotFoundError:
        return None


def bytes_in(path: Path) -> int:
    """Return the size in bytes of the WAL's current generation, without old frames left after it. Raises OSError."""
    with path.open("rb", buffering=0) as file:
        header = _header(read_at(file.fileno(), HEADER.size, 0))
        if header is None:
            return 0
        size = FRAME.size + header.page_bytes

        def is_old(number: int) -> bool:
            """Return True if frame `number` is from an earlier WAL generation, or does not exist."""
            data = read_at(file.fileno(), FRAME.size, HEADER.size + number * size)
            return len(data) < FRAME.size or FRAME.unpack(data)[2:4] != header.salts

        return bisect_left(range(os.fstat(file.fileno()).st_size // size + 1), True, key=is_old) * size


def _fault(log: int, size: int) -> str | None:
    header = _header(read_at(log, HEADER.size, 0))
    if header is None:
        # The header is durable before the first frame is written, so it cannot be torn here.
        return "the header of the write-ahead log is corrupt" if size > HEADER.size else None
    frames = _frames(log, header, (size - HEADER.size) // (FRAME.size + header.page_bytes))
    checksum = header.checksum
    pages: set[int] = set()
    for number, frame in enumerate(frames, 1):
        if not _follows(frame, header, checksum):
            return _loss(chain([frame], frames), header, number, pages)
        checksum = frame.checksum
        pages.add(frame.page)
        if frame.commits:
            pages.clear()
    return None


def _loss(frames: Iterable[_Frame], header: _Header, number: int, pages: set[int]) -> str | None:
    """Return a fault if another transaction follows the corrupt frame `number`, so that committed data would be lost.

    `frames` start with that frame. `pages` are the pages that its transaction wrote before it.
    """
    fault = f"frame {number} of the write-ahead log is corrupt, and another transaction follows"
    has_ended = False
    for frame in frames:
        if _is_of(frame, header):
            if has_ended or (frame.page in pages and not frame.is_split):
                return fault
            if not frame.is_split:
                pages.add(frame.page)
                has_ended = frame.commits
    return None


def _header(data: bytes) -> _Header | None:
    """Parse the WAL header. Return None if it is invalid, in which case SQLite treats the WAL as empty."""
    if len(data) < HEADER.size:
        return None
    magic, version, page_bytes, _, *rest = HEADER.unpack(data)
    order = ">" if magic & 1 else "<"
    is_known = magic & ~1 == _MAGIC and version == _VERSION
    is_page = _PAGE_BYTES_MIN <= page_bytes <= _PAGE_BYTES_MAX and page_bytes & (page_bytes - 1) == 0
    salts, checksum = (rest[0], rest[1]), (rest[2], rest[3])
    if not is_known or not is_page or _summed(data[:24], order, (0, 0)) != checksum:
        return None
    return _Header(page_bytes=page_bytes, salts=salts, checksum=checksum, order=order)


def _frames(log: int, header: _Header, count: int) -> Iterator[_Frame]:
    """Yield up to `count` complete frames. Like SQLite, ignore a partial frame at the end."""
    size = FRAME.size + header.page_bytes
    for start in range(HEADER.size, HEADER.size + count * size, size):
        data = read_at(log, size, start)
        if len(data) < size:
            return
        page, pages_after_commit, *rest = FRAME.unpack_from(data)
        yield _Frame(
            page=page,
            commits=pages_after_commit > 0,
            salts=(rest[0], rest[1]),
            checksum=(rest[2], rest[3]),
            summed=data[:_SALTS_AT] + data[FRAME.size :],
            is_split=(start + _SALTS_AT) % _SECTOR_BYTES == 0,
        )


def _is_of(frame: _Frame, header: _Header) -> bool:
    """Return True if a frame, even a corrupt one, is of the current WAL generation: one of its two salts matches."""
    return any(ours == now for ours, now in zip(frame.salts, header.salts, strict=True))


def _follows(frame: _Frame, header: _Header, before: _Checksum) -> bool:
    """Return True if SQLite accepts `frame` as the successor of the frame with the checksum `before`."""
    is_ours = frame.salts == header.salts and frame.page > 0
    return is_ours and _summed(frame.summed, header.order, before) == frame.checksum


def _summed(data: bytes, order: str, before: _Checksum) -> _Checksum:
    """Return SQLite's cumulative WAL checksum of `data`, continuing from `before`."""
    first, second = before
    words = iter(struct.unpack(f"{order}{len(data) // 4}I", data))
    for even, odd in zip(words, words, strict=True):
        first = (first + even + second) & _WORD
        second = (second + odd + first) & _WORD
    return first, second


def is_fully_visible(connection: sqlite3.Connection, path: Path) -> bool:
    """Return True if `connection`, in an open transaction, sees the last transaction in the WAL at `path`.

    False does not prove corruption. Raises sqlite3.Error, or OSError if the WAL cannot be read.
    """
    table: tuple[int] | None = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = 'state'").fetchone()
    row: tuple[object, object] | None = connection.execute("SELECT disks, checksum FROM state").fetchone()
    if table is None or row is None or not isinstance(row[0], bytes) or not isinstance(row[1], int):
        return False
    with path.open("rb") as file:
        return row_in(_last_written(file.fileno(), table[0])).endswith(row[0] + _integer(row[1]))


def _integer(value: int) -> bytes:
    size = next(each for each in _INTEGER_BYTES if -(1 << 8 * each - 1) <= value < 1 << 8 * each - 1)
    return value.to_bytes(size, "big", signed=True)


def row_in(page: bytes) -> bytes:
    """Return the payload of the only row on a table leaf page, without leftover bytes. Empty for any other page."""
    if page[:1] != _LEAF or page[3:5] != _ONE_ROW:
        return b""
    start = int.from_bytes(page[8:10], "big")
    length, after = page[start], start + 1
    if length >= _MORE:
        length, after = (length - _MORE) * _MORE + page[after], after + 1
    return page[after + 1 : after + 1 + length]  # skip the rowid, which is 1


def _last_written(log: int, page: int) -> bytes:
    """Return the content of `page` as written by the WAL's last committed transaction, or empty if there is none."""
    header = read_at(log, HEADER.size, 0)
    if len(header) < HEADER.size:
        return b""
    page_bytes, salts = HEADER.unpack(header)[2], header[16:24]
    size = FRAME.size + page_bytes
    written = last = 0
    for start in range(HEADER.size, os.fstat(log).st_size - size + 1, size):
        frame = read_at(log, FRAME.size, start)
        if frame[8:16] == salts:
            number, pages_after_commit = FRAME.unpack(frame)[:2]
            written = start if number == page else written
            if pages_after_commit:
                written, last = 0, written
    return read_at(log, page_bytes, last + FRAME.size) if last else b""
