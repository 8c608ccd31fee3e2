"""Size of a node's data and free disk space, measured on a separate thread because a disk can hang."""

import contextlib
import os
import shutil
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Final

EVERY_S: Final = 1.0


class DiskUsage:
    """Measures a directory's size and the free space of its file system, once at creation and then every `EVERY_S`.

    `check` is called on the same thread, at the same interval.
    """

    def __init__(self, directory: Path, check: Callable[[], None] = lambda: None) -> None:
        self._check: Final = check
        self.data_bytes = 0
        self.free_bytes = 0
        self.total_bytes = 0
        self._directory: Final = directory
        self._measure()
        self._is_over: Final = threading.Event()
        threading.Thread(target=self._run, name="space", daemon=True).start()

    def close(self) -> None:
        """Stop the measuring thread. Only tests need this; a node just exits."""
        self._is_over.set()

    def _run(self) -> None:
        while not self._is_over.wait(EVERY_S):
            self._measure()
            self._check()

    def _measure(self) -> None:
        """Update the values. A file that was deleted meanwhile counts as 0; on other errors the old values stay."""
        with contextlib.suppress(OSError):
            self.data_bytes = sum(_size(path) for path in os.scandir(self._directory))
            self.total_bytes, _, self.free_bytes = shutil.disk_usage(self._directory)


def _size(path: os.DirEntry[str]) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0
