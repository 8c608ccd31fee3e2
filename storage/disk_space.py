"""Room on the disk: what is not needed leaves enough of it for what is, and a quota that is used up is a full disk."""

import errno
import shutil
import sqlite3
import tempfile
from pathlib import Path
from typing import Final

from storage.errors import is_failed_growth, is_full

WAL_BYTES_MAX: Final = 16_000_000
"""To so many the write-ahead log is cut when it is begun anew; it is larger only while somebody reads for long."""

RESERVE_BYTES: Final = 2 * WAL_BYTES_MAX
"""Enough for the write-ahead log at its longest, and for its pages where they belong."""

_TRIED_BYTES: Final = 1_000_000
"""Less is as good as nothing: the file system gives room in larger pieces than it is asked for."""

_NO_SPACE: Final = frozenset({errno.ENOSPC, errno.EDQUOT})


def has_free_space(directory: Path) -> bool:
    """Whether the file system has so much left; raises OSError when it does not tell."""
    return shutil.disk_usage(directory).free >= RESERVE_BYTES


def is_out_of_space(directory: Path) -> bool:
    """Whether a file there cannot grow for want of room, by a quota or at all; trying it tells."""
    try:
        with tempfile.TemporaryFile(dir=directory, buffering=0) as file:
            file.write(bytes(_TRIED_BYTES))
    except OSError as error:
        return error.errno in _NO_SPACE
    return False


class DiskFullDetector:
    """Tells a disk that is full from one that fails, of which SQLite says the same when a quota is used up."""

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._was_out_of_space = False

    def is_disk_full(self, error: sqlite3.Error) -> bool:
        """Whether there was no room, and nothing else is wrong.

        Somebody may make room between the failure and our look. So a write that fails just after there was none is
        tried once more: it has changed nothing, and nobody was told of it.
        """
        if is_full(error):
            return True
        if not is_failed_growth(error):
            return False
        before, self._was_out_of_space = self._was_out_of_space, is_out_of_space(self._directory)
        return before or self._was_out_of_space
