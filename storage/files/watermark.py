"""The count of acknowledged transactions, kept in a file next to the database to detect a lost end of the log."""

import os
import re
import zlib
from pathlib import Path
from typing import Final

from storage.files.permissions import PRIVATE_FILE
from storage.schema import ACKNOWLEDGED
from util.systems import full_sync

_LINE: Final = re.compile(rb"(?P<count>[0-9]{20}) (?P<checksum>[0-9a-f]{8})\n")
_ATTEMPTS_MAX: Final = 10


class Watermark:
    """Writes the transaction count to its file after each commit, without fsync.

    The count is written after the transaction is durable, so after a power failure it may be too low but never too
    high. A database with fewer transactions has lost data.
    """

    def __init__(self, directory: Path) -> None:
        self._descriptor: Final = os.open(directory / ACKNOWLEDGED, os.O_RDWR | os.O_CREAT, PRIVATE_FILE)

    def write(self, transactions: int) -> None:
        """Record the number of acknowledged transactions. Errors are ignored: the previous count is a lower bound."""
        count = f"{transactions:020d}".encode()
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


def acknowledged(directory: Path) -> int | None:
    """Return a lower bound on the acknowledged transactions, or None if the watermark file is missing or corrupt.

    The file exists from the directory's creation. A read that races with a write may be torn, and is retried.
    """
    for _ in range(_ATTEMPTS_MAX):
        try:
            content = (directory / ACKNOWLEDGED).read_bytes()
        except FileNotFoundError:
            return None
        line = _LINE.fullmatch(content)
        if line is not None and zlib.crc32(line["count"]) == int(line["checksum"], 16):
            return int(line["count"])
    return None


def create_watermark(directory: Path) -> None:
    """Create the watermark file durably, with a count of zero. Raises OSError."""
    watermark = Watermark(directory)
    watermark.write(0)
    watermark.sync()
    watermark.close()
