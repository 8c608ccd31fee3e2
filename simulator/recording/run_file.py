"""Best-effort output file of a run: a write error ends the file but does not abort the run."""

import contextlib
import sys
from pathlib import Path
from typing import BinaryIO, Final, TextIO

from util.wording import reason_of


class RunFile:
    """Append-only file, created on first write. A write error is reported once on `complaints`; later data is
    dropped.
    """

    def __init__(self, path: Path, complaints: TextIO | None = None) -> None:
        self.path: Final = path
        self._complaints: Final = sys.stderr if complaints is None else complaints
        self._file: BinaryIO | None = None
        self._has_ended = False

    def write(self, lines: bytes) -> None:
        """Append complete lines, unless the file is closed or an earlier write failed."""
        if self._has_ended:
            return
        try:
            if self._file is None:
                self._file = self.path.open("ab")
            self._file.write(lines)
        except OSError as error:
            self._end(error)

    def close(self) -> None:
        """Flush and close the file; later writes are ignored."""
        try:
            if self._file is not None:
                self._file.close()
        except OSError as error:
            self._end(error)
        self._has_ended = True

    def _end(self, error: OSError) -> None:
        if self._has_ended:
            return
        self._has_ended = True
        with contextlib.suppress(OSError):
            if self._file is not None:
                self._file.close()
        self._complaints.write(f"Cannot write {self.path}: {reason_of(error)}; the file is incomplete.\n")
