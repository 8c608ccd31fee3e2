"""How much room a node's data take, and how much is left: asked for on a thread of its own, for a disk may hang."""

import contextlib
import os
import shutil
import threading
from pathlib import Path
from typing import Final

EVERY_S: Final = 5.0


class DiskUsage:
    """Looks now, and then every few seconds."""

    def __init__(self, directory: Path) -> None:
        self.data_bytes = 0
        self.free_bytes = 0
        self._directory: Final = directory
        self._measure()
        self._is_over: Final = threading.Event()
        threading.Thread(target=self._run, name="space", daemon=True).start()

    def close(self) -> None:
        """Look no more; for tests, a node just exits."""
        self._is_over.set()

    def _run(self) -> None:
        while not self._is_over.wait(EVERY_S):
            self._measure()

    def _measure(self) -> None:
        """A file that has gone meanwhile takes no room; what cannot be asked is as it was."""
        with contextlib.suppress(OSError):
            self.data_bytes = sum(_size(path) for path in os.scandir(self._directory))
            self.free_bytes = shutil.disk_usage(self._directory).free


def _size(path: os.DirEntry[str]) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0
