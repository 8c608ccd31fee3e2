"""The parts of an upload that wait in a temporary file. A node ends a backup whose reader pauses for long."""

import shutil
import tempfile
from collections.abc import Iterator
from typing import IO, Final

FREE_BYTES_MIN: Final = 1_000_000_000
"""Disk space that is left to others, such as a node on the same disk."""


class PartQueue:
    """Parts of `part_bytes` each, in a file under `$TMPDIR` that has no name, and so cannot be left behind."""

    def __init__(self, part_bytes: int) -> None:
        self._part_bytes: Final = part_bytes
        self._file: IO[bytes] | None = None
        self._count = 0

    def add(self, part: bytes) -> bool:
        """Append a part. Return False if there is no space for it; the queue must then be drained."""
        try:
            if shutil.disk_usage(tempfile.gettempdir()).free < FREE_BYTES_MIN:
                return False
            self._file = self._file or tempfile.TemporaryFile(buffering=0)  # noqa: SIM115 - `close` closes it
            is_added = self._file.write(part) == len(part)
        except OSError:
            return False
        self._count += is_added
        return is_added

    def drain(self, last: bytes) -> Iterator[bytes]:
        """Yield and remove all parts, and then yield `last`. Raises OSError."""
        if self._file is not None:
            self._file.seek(0)
            for _ in range(self._count):
                yield self._file.read(self._part_bytes)
        self.close()
        yield last

    def close(self) -> None:
        """Free the disk space."""
        if self._file is not None:
            self._file.close()
        self._file, self._count = None, 0
