"""A durable upper bound on a replica's logical clock, needed because wall time can go back across a restart."""

import os
import re
import zlib
from pathlib import Path
from typing import Final

from storage.files.bad_blocks import read_file, zero_unreadable
from storage.files.permissions import PRIVATE_FILE
from storage.schema import sync
from util.systems import full_sync

CLOCK: Final = "CLOCK"
"""Name of the file that holds the bound, next to the database."""

BLOCK: Final = 2**24
"""Number of clock ticks reserved per write. A restart may skip that many, which equals 17 seconds of wall time."""

_RETRY: Final = 2**10
_LINE: Final = re.compile(rb"(?P<value>[0-9]{20}) (?P<checksum>[0-9a-f]{8})\n")
_PLACES: Final = (0, 4096)
"""File offsets of the two copies. The lower value is overwritten, so the higher one survives a power failure."""


class ClockBound:
    """Persists a value that the replica's logical clock has never exceeded. The directory must exist and be locked.

    A failed write can only misorder audit trails, and only if wall time goes back. So the replica continues and retries
    soon.
    """

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        kept = _kept(directory / CLOCK)
        self.value: Final = max(kept)
        """The bound stored when this process started, or 0 if there was none."""
        self._next = kept.index(min(kept))

    def reserve(self, time: int) -> int:
        """Durably reserve clock values from `time` on, and return the value up to which no further call is needed."""
        try:
            self._write(time + BLOCK)
        except OSError:
            return time + _RETRY
        return time + BLOCK

    def _write(self, value: int) -> None:
        number = f"{value:020d}".encode()
        line = b"%b %08x\n" % (number, zlib.crc32(number))
        zero_unreadable(self._directory / CLOCK)
        descriptor = os.open(self._directory / CLOCK, os.O_RDWR | os.O_CREAT, PRIVATE_FILE)
        try:
            is_new = os.fstat(descriptor).st_size == 0
            for place in _PLACES if is_new else (_PLACES[self._next],):
                os.pwrite(descriptor, line, place)
            full_sync(descriptor)
        finally:
            os.close(descriptor)
        if is_new:
            sync(self._directory)
        self._next = 1 - self._next


def _kept(path: Path) -> tuple[int, ...]:
    """Return both stored copies of the bound, with 0 for a missing or corrupt one."""
    try:
        content = read_file(path)
    except OSError:
        return (0,) * len(_PLACES)
    return tuple(_number(content, place) for place in _PLACES)


def _number(content: bytes, place: int) -> int:
    line = _LINE.match(content, place)
    if line is None or zlib.crc32(line["value"]) != int(line["checksum"], 16):
        return 0
    return int(line["value"])
