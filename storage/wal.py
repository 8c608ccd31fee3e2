"""SQLite's write-ahead log, looked at before SQLite opens it (https://www.sqlite.org/fileformat2.html#walformat).

SQLite cuts the log at the first frame whose checksum is wrong, without a word, and with all that follows. At the end
that is right: a power failure tore a transaction that nobody was told of. In the middle it would lose what was
acknowledged.

A writer begins a transaction only when the one before is durable (`synchronous=FULL`), and this one writes no frame
before it commits (`cache_spill=OFF`), so each page once. Hence, where a frame is invalid, all other frames of this
generation of the log that follow must be of one transaction: none may be behind a commit frame, no page may come twice
(each of our transactions writes the page with the state row). Frames of earlier generations, which have other salts,
are just old.

One thing that is refused is no damage: a transaction that found the disk full half way leaves frames, and a power
failure tears a shorter one that took its place. Nothing tells the two apart.

Whether SQLite sees the write-ahead log to its end: quickly, for it may be long behind somebody who reads.

SQLite has looked at each checksum already, in a hundredth of the time that we would take. What it does not say is where
it stopped. But each of our transactions writes the row of the table state, which says how many there were: where the
last one that the log has holds the row that SQLite shows, nothing was cut off.
"""

import os
import sqlite3
import struct
from bisect import bisect_left
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import BinaryIO, Final, TypeAlias

HEADER: Final = struct.Struct(">8I")
FRAME: Final = struct.Struct(">6I")
_MAGIC: Final = 0x377F0682
_VERSION: Final = 3007000
_PAGE_BYTES_MIN: Final = 512
_PAGE_BYTES_MAX: Final = 65_536
_WORD: Final = 0xFFFFFFFF

_Checksum: TypeAlias = tuple[int, int]


@dataclass(frozen=True, slots=True, kw_only=True)
class _Header:
    """What the log's first 32 bytes say; `order` is the byte order of words, as checksums take them."""

    page_bytes: int
    salts: tuple[int, int]
    checksum: _Checksum
    order: str


@dataclass(frozen=True, slots=True, kw_only=True)
class _Frame:
    """One page of one transaction; `commits` in the last of them."""

    page: int
    commits: bool
    salts: tuple[int, int]
    checksum: _Checksum
    summed: bytes
    """What its checksum is over, besides all that comes before."""


def fault_in(path: Path) -> str | None:
    """What SQLite would lose without a word if it opened this log; None when nothing, or when there is no log.

    Raises OSError when it cannot be read.
    """
    try:
        with path.open("rb") as file:
            # What is there now: one that writes meanwhile may write faster than we read.
            return _fault(file, os.fstat(file.fileno()).st_size)
    except FileNotFoundError:
        return None


def bytes_in(path: Path) -> int:
    """How long this generation of the log is, whose frames come first; the file may hold later ones of earlier ones.

    Raises OSError when it cannot be read.
    """
    with path.open("rb", buffering=0) as file:
        header = _header(file.read(HEADER.size))
        if header is None:
            return 0
        size = FRAME.size + header.page_bytes

        def is_old(number: int) -> bool:
            """Whether a frame was written before the log was begun anew, or never."""
            data = os.pread(file.fileno(), FRAME.size, HEADER.size + number * size)
            return len(data) < FRAME.size or FRAME.unpack(data)[2:4] != header.salts

        return bisect_left(range(os.fstat(file.fileno()).st_size // size + 1), True, key=is_old) * size


def _fault(file: BinaryIO, size: int) -> str | None:
    start = file.read(HEADER.size)
    header = _header(start)
    if header is None:
        # It was durable before the first frame was written.
        return "the header of the write-ahead log is not as it was written" if size > HEADER.size else None
    frames = _frames(file, header, (size - HEADER.size) // (FRAME.size + header.page_bytes))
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
    """Whether frame `number`, the first of these and invalid, is of another transaction than the last.

    `pages` are those of its transaction that come before it.
    """
    fault = f"frame {number} of the write-ahead log is not as it was written, and another transaction follows"
    has_ended = False
    for frame in frames:
        if _is_of(frame, header):
            if has_ended or frame.page in pages:
                return fault
            pages.add(frame.page)
            has_ended = frame.commits
    return None


def _header(data: bytes) -> _Header | None:
    """None where SQLite takes the whole log for empty."""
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


def _frames(file: BinaryIO, header: _Header, count: int) -> Iterator[_Frame]:
    """So many whole frames; SQLite ignores what is left of one at the end."""
    for _ in range(count):
        data = file.read(FRAME.size + header.page_bytes)
        if len(data) < FRAME.size + header.page_bytes:
            return
        page, pages_after_commit, *rest = FRAME.unpack_from(data)
        yield _Frame(
            page=page,
            commits=pages_after_commit > 0,
            salts=(rest[0], rest[1]),
            checksum=(rest[2], rest[3]),
            summed=data[:8] + data[FRAME.size :],
        )


def _is_of(frame: _Frame, header: _Header) -> bool:
    """Whether a frame, damaged or not, was written since the log began anew: the first salt counts how often it did."""
    return any(ours == now for ours, now in zip(frame.salts, header.salts, strict=True))


def _follows(frame: _Frame, header: _Header, before: _Checksum) -> bool:
    """Whether SQLite takes this frame for one that was written behind that of checksum `before`."""
    is_ours = frame.salts == header.salts and frame.page > 0
    return is_ours and _summed(frame.summed, header.order, before) == frame.checksum


def _summed(data: bytes, order: str, before: _Checksum) -> _Checksum:
    """SQLite's checksum over `data` and everything before it."""
    first, second = before
    words = iter(struct.unpack(f"{order}{len(data) // 4}I", data))
    for even, odd in zip(words, words, strict=True):
        first = (first + even + second) & _WORD
        second = (second + odd + first) & _WORD
    return first, second


_INTEGER_BYTES: Final = (1, 2, 3, 4, 6, 8)
"""As SQLite writes one: in the first of these that holds it (https://www.sqlite.org/fileformat2.html#record_format)."""

_LEAF: Final = b"\x0d"
_ONE_ROW: Final = b"\x00\x01"
_MORE: Final = 0x80
"""In a length: seven bits of each byte count, and the eighth says that another follows."""


def is_fully_visible(connection: sqlite3.Connection, path: Path) -> bool:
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
