"""How far a replica's logical clock may have come: kept on disk, for the time of day may go back across a restart."""

import os
import re
import zlib
from pathlib import Path
from typing import Final

from storage.permissions import PRIVATE_FILE
from storage.schema import sync

CLOCK: Final = "CLOCK"
"""The file, beside the database."""

BLOCK: Final = 2**24
"""So far ahead is noted at once; a restart may cost that much of the clock, which is 17 seconds of a day's time."""

_RETRY: Final = 2**10
_LINE: Final = re.compile(rb"(?P<value>[0-9]{20}) (?P<checksum>[0-9a-f]{8})\n")
_PLACES: Final = (0, 4096)
"""The lower number is overwritten: when the power fails meanwhile, the higher one is there still."""


class ClockBound:
    """Keeps a number that no time of the replica's logical clock has passed; its directory is there, and locked.

    What the disk refuses costs the order of trails, when the time of day goes back, and nothing else: so the replica
    goes on, and soon tries again.
    """

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        kept = _kept(directory / CLOCK)
        self.value: Final = max(kept)
        """What was noted when this process began; 0 where nothing was."""
        self._next = kept.index(min(kept))

    def reserve(self, time: int) -> int:
        """Note, durably, that the clock comes to `time` and farther; up to where."""
        try:
            self._write(time + BLOCK)
        except OSError:
            return time + _RETRY
        return time + BLOCK

    def _write(self, value: int) -> None:
        number = f"{value:020d}".encode()
        line = b"%b %08x\n" % (number, zlib.crc32(number))
        descriptor = os.open(self._directory / CLOCK, os.O_RDWR | os.O_CREAT, PRIVATE_FILE)
        try:
            is_new = os.fstat(descriptor).st_size == 0
            for place in _PLACES if is_new else (_PLACES[self._next],):
                os.pwrite(descriptor, line, place)
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
        if is_new:
            sync(self._directory)
        self._next = 1 - self._next


def _kept(path: Path) -> tuple[int, ...]:
    """The numbers at their places; 0 for what is not there, or not as it was written."""
    try:
        content = path.read_bytes()
    except OSError:
        return (0,) * len(_PLACES)
    return tuple(_number(content, place) for place in _PLACES)


def _number(content: bytes, place: int) -> int:
    line = _LINE.match(content, place)
    if line is None or zlib.crc32(line["value"]) != int(line["checksum"], 16):
        return 0
    return int(line["value"])
