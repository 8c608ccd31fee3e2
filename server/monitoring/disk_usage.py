"""Size of a node's data and free disk space. Measuring them may block, because a disk can hang."""

import os
import shutil
from pathlib import Path
from typing import Final

from storage.files.disk_space import usable_reserved_bytes
from util.wording import reason_of


class DiskUsage:
    """The size of a directory and the free space of its file system, as of the latest `measure`."""

    def __init__(self, directory: Path) -> None:
        self.data_bytes = 0
        self.free_bytes = 0
        self.reserved_bytes = 0
        self.total_bytes = 0
        self.error = ""
        """The reason why the latest `measure` has failed, and left the old values; empty if it has succeeded."""
        self._directory: Final = directory
        self.measure()

    def measure(self) -> None:
        """Update the values. A file that was deleted meanwhile counts as 0."""
        try:
            self.data_bytes = sum(_size(path) for path in os.scandir(self._directory))
            self.total_bytes, _, self.free_bytes = shutil.disk_usage(self._directory)
            self.reserved_bytes = usable_reserved_bytes(self._directory)
        except OSError as error:
            self.error = reason_of(error)
        else:
            self.error = ""


def _size(path: os.DirEntry[str]) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0
