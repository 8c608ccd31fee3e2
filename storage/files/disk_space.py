"""Free disk space checks: a reserve that optional writes must leave, and detection of a full disk or quota."""

import errno
import shutil
import sqlite3
import tempfile
from pathlib import Path
from typing import Final

from storage.errors import is_failed_growth, is_full

WAL_BYTES_MAX: Final = 16_000_000
"""Size in bytes to which the write-ahead log is truncated on restart. It grows larger only during a long read."""

RESERVE_BYTES: Final = 2 * WAL_BYTES_MAX
"""Free bytes that optional writes must leave: enough for a full write-ahead log and its checkpoint."""

_TRIED_BYTES: Final = 1_000_000
"""Size in bytes of the test write. Less would prove nothing, since file systems allocate in large extents."""

NO_SPACE: Final = frozenset({errno.ENOSPC, errno.EDQUOT})


def has_free_space(directory: Path) -> bool:
    """Return True if the file system has at least `RESERVE_BYTES` free. Raises OSError if that is unknown."""
    return shutil.disk_usage(directory).free >= RESERVE_BYTES


def is_out_of_space(directory: Path) -> bool:
    """Return True if a test write in `directory` fails because the disk or the quota is full."""
    try:
        with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
            file.write(bytes(_TRIED_BYTES))
    except OSError as error:
        return error.errno in NO_SPACE
    return False


class DiskFullDetector:
    """Distinguishes a full disk from a failing one. SQLite reports an exhausted quota as a plain I/O error."""

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._was_out_of_space = False

    def is_disk_full(self, error: sqlite3.Error) -> bool:
        """Return True if `error` was caused only by a lack of disk space. An I/O error is checked with a test write.

        Space may be freed between the failure and the test write, so the error also counts if the previous test found
        the disk full. Retrying is safe: the failed write changed nothing and was not acknowledged.
        """
        if is_full(error):
            return True
        if not is_failed_growth(error):
            return False
        before, self._was_out_of_space = self._was_out_of_space, is_out_of_space(self._directory)
        return before or self._was_out_of_space
