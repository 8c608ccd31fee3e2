"""The acknowledged position, kept in a file next to the database to detect a lost end of the log.

The file has 20 characters and their CRC-32: the count of transactions, or that count, `+` and the number of entries in
the journal. Its size never changes, so that a power failure cannot separate the size from the content.
"""

import os
import re
import zlib
from pathlib import Path
from typing import Final, NamedTuple

from storage.files.bad_blocks import read_file
from storage.files.permissions import PRIVATE_FILE
from storage.schema import ACKNOWLEDGED
from util.systems import full_sync

_LINE: Final = re.compile(rb"(?P<count>[0-9]{20}|[0-9]{15}\+[0-9]{4}) (?P<checksum>[0-9a-f]{8})\n")
_ATTEMPTS_MAX: Final = 10


class Position(NamedTuple):
    """An amount of durable writes: the database's transactions, and the journal's entries after the last of them."""

    transactions: int
    entries: int = 0


class Watermark:
    """Writes the position to its file after each commit or journal record, without fsync.

    The position is written once it is durable, so after a power failure it may be too low but never too high. A
    directory that ends before it has lost data.
    """

    def __init__(self, directory: Path) -> None:
        self._descriptor: Final = os.open(directory / ACKNOWLEDGED, os.O_RDWR | os.O_CREAT, PRIVATE_FILE)

    def write(self, transactions: int, entries: int = 0) -> None:
        """Record the acknowledged position. Errors are ignored: the previous one is a lower bound."""
        count = b"%015d+%04d" % (transactions, entries) if entries else b"%020d" % transactions
        try:
            os.pwrite(self._descriptor, b"%b %08x\n" % (count, zlib.crc32(count)), 0)
        except OSError:
            return

    def sync(self) -> None:
        """Flush the watermark file to disk. Raises OSError."""
        full_sync(self._descriptor)

    def close(self) -> None:
        """Close the watermark file without syncing it."""
        os.close(self._descriptor)


def acknowledged(directory: Path) -> Position | None:
    """Return a lower bound on the acknowledged position, or None if the watermark file is missing or corrupt.

    The file exists from the directory's creation. A read that races with a write may be torn, and is retried.
    """
    for _ in range(_ATTEMPTS_MAX):
        try:
            content = read_file(directory / ACKNOWLEDGED)
        except FileNotFoundError:
            return None
        line = _LINE.fullmatch(content)
        if line is not None and zlib.crc32(line["count"]) == int(line["checksum"], 16):
            return Position(*map(int, line["count"].split(b"+")))
    return None


def create_watermark(directory: Path) -> None:
    """Create the watermark file durably, with a count of zero. Raises OSError."""
    watermark = Watermark(directory)
    watermark.write(0)
    watermark.sync()
    watermark.close()
