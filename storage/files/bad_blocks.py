"""Reading files with unreadable blocks, as after a bad sector, or a flipped bit on btrfs or ZFS.

Such a block reads as zeros here. So the checksums decide whether anything needed is lost, as for any other damage. All
functions raise OSError for other failures.

So an unreadable block counts as damage unless it is unused. To tell, a start may copy the data files to `TMPDIR`. On
ZFS, a later write to that block can fail too; the node must then be replaced.
"""

import errno
import os
from collections.abc import Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import Final

from util.systems import full_sync

_BLOCK_BYTES: Final = 4096
_CHUNK_BYTES: Final = 256 * _BLOCK_BYTES


def read_at(descriptor: int, size: int, offset: int) -> bytes:
    """Return `size` bytes from `offset` on, or fewer at the end of the file."""
    return b"".join(data for _, data, _ in _chunks(descriptor, offset, offset + size))


def read_file(path: Path) -> bytes:
    """Return the content of a file."""
    try:
        return path.read_bytes()
    except OSError as error:
        if error.errno != errno.EIO:
            raise
    with path.open("rb") as file:
        return read_at(file.fileno(), path.stat().st_size, 0)


def copy_file(path: Path, to: Path) -> None:
    """Copy the content of a file, including what is appended meanwhile."""
    with path.open("rb") as file, to.open("wb") as copy:
        while data := read_at(file.fileno(), _CHUNK_BYTES, copy.tell()):
            copy.write(data)


def unreadable_blocks(path: Path, end: int | None = None) -> list[int]:
    """Return the offsets of a file's unreadable blocks. The file need not exist.

    With `end`, return only those before it, and the rest of an unreadable ZFS record that begins before it.
    """
    try:
        with path.open("rb") as file:
            status = path.stat()
            end = end or status.st_size
            chunks = _chunks(file.fileno(), 0, _record_end(end, status))
            found = [offset for offset, _, is_readable in chunks if not is_readable]
    except FileNotFoundError:
        return []
    return [offset for run in _runs(found) if run[0] < end for offset in run]


def zero_unreadable(path: Path) -> None:
    """Overwrite the `unreadable_blocks` of a file whose content is not needed."""
    zero_blocks(path, unreadable_blocks(path))


def zero_blocks(path: Path, offsets: Sequence[int]) -> None:
    """Overwrite the unreadable blocks at `offsets` with zeros.

    The disk then replaces them. A write of only part of such a block would fail, because it reads the block first.
    So would a write of part of a ZFS record, whose blocks are all unreadable: adjacent blocks get one write.
    """
    if offsets:
        with path.open("r+b") as file:
            descriptor, status = file.fileno(), path.stat()
            for run in _runs(offsets):
                end = run[-1] + _BLOCK_BYTES
                end = end if end < status.st_size else _record_end(end, status)
                os.pwrite(descriptor, bytes(end - run[0]), run[0])
            os.ftruncate(descriptor, status.st_size)
            full_sync(descriptor)


def _runs(offsets: Sequence[int]) -> Iterator[list[int]]:
    """Group the offsets of adjacent blocks."""
    for _, run in groupby(enumerate(offsets), lambda each: each[1] - each[0] * _BLOCK_BYTES):
        yield [offset for _, offset in run]


def _record_end(offset: int, status: os.stat_result) -> int:
    """Round an offset up to the unit in which the file system stores a file. Windows reports none."""
    record_bytes: int = getattr(status, "st_blksize", 0) or _BLOCK_BYTES
    return offset + -offset % record_bytes


def _chunks(descriptor: int, offset: int, end: int) -> Iterator[tuple[int, bytes, bool]]:
    """Yield the offset and content of consecutive chunks, and whether each is readable."""
    while offset < end:
        block_end = min(offset - offset % _BLOCK_BYTES + _BLOCK_BYTES, end)
        found = _read(descriptor, offset, min(offset + _CHUNK_BYTES, end)) or _read(descriptor, offset, block_end)
        data = bytes(max(min(block_end, os.fstat(descriptor).st_size) - offset, 0)) if found is None else found
        if not data:
            return
        yield offset, data, found is not None
        offset += len(data)


def _read(descriptor: int, offset: int, end: int) -> bytes | None:
    try:
        os.lseek(descriptor, offset, os.SEEK_SET)  # Windows has no `pread`
        return os.read(descriptor, end - offset)
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        return None
