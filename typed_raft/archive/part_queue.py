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
        self._numbers: Final[list[int]] = []

    def add(self, number: int, part: bytes) -> bool:
        """Append the part with this number. Return False if there is no space for it."""
        try:
            if shutil.disk_usage(tempfile.gettempdir()).free < FREE_BYTES_MIN:
                return False
            self._file = self._file or tempfile.TemporaryFile(buffering=0)  # noqa: SIM115 - `close` closes it
            self._file.seek(len(self._numbers) * self._part_bytes)  # over what a failed write has left
            if self._file.write(part) < len(part):
                return False
        except OSError:
            return False
        self._numbers.append(number)
        return True

    def __len__(self) -> int:
        return len(self._numbers)

    def __iter__(self) -> Iterator[tuple[int, bytes]]:
        """Yield all parts, with their numbers. Raises OSError."""
        if self._file is not None:
            self._file.seek(0)
            for number in self._numbers:
                yield number, self._file.read(self._part_bytes)

    def close(self) -> None:
        """Free the disk space."""
        if self._file is not None:
            self._file.close()
        self._file = None
        self._numbers.clear()
