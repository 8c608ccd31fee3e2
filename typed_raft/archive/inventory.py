"""The archiver's check that its files still exist. A person or a lifecycle rule may have deleted them.

The interval of the check is 10 s per 1,000 files, or ten minutes for the bucket of an idle cluster.
"""

import threading
from collections.abc import Callable, Collection
from typing import Final

from typed_raft.archive.files import base_name, segment_name
from typed_raft.archive.headers import span_of
from typed_raft.archive.options import ArchiveOptions
from typed_raft.archive.store import File, MissingFileError
from util.log_message import LogMessage

CHECK_S: Final = 10.0
IDLE_CHECK_S: Final = 600.0
"""Minimum seconds between two checks, for each 1,000 files. That many take one request to list."""


class Inventory:
    """Finds lost files by their names and sizes. Any thread may use it."""

    def __init__(self, options: ArchiveOptions, log: Callable[[LogMessage], None], lost_up_to: int) -> None:
        self._options: Final = options
        self._log: Final = log
        self.lost_up_to = lost_up_to
        """The number of the latest file that is lost. Only a later base backup avoids it."""
        self._lock: Final = threading.Lock()
        self._sizes: dict[str, int] = {}
        self._checked_at = float("-inf")
        self.listed_at: float | None = None
        """The monotonic time at which the latest completed check began."""

    def is_due(self, *, is_idle: bool) -> bool:
        """Return True if it is time for a check. An idle cluster's bucket is listed less often."""
        pause_s = IDLE_CHECK_S if is_idle and self._options.store.is_remote else CHECK_S
        return self._options.monotonic() >= self._checked_at + pause_s * (1 + len(self._sizes) // 1000)

    def check(self, number: int, bases: Collection[int], oldest: Callable[[], int]) -> None:
        """Look for these base backups, and for the log from the first of them to the segment `number`.

        `oldest` returns the number below which files may have been pruned meanwhile. Raises BackupError.
        """
        with self._lock:
            self._checked_at = self._options.monotonic()
            try:
                files = self._options.store.files()
            except MissingFileError:
                files = []
            sizes = {each.name: self._sizes.get(each.name, each.size) for each in files}
            intact = [each for each in files if each.size == sizes[each.name]]
            self._sizes = sizes
            first, names = oldest(), {each.name for each in intact}
            needed = [each for each in bases if each >= first]
            lost = [(each, base_name(each)) for each in needed if base_name(each) not in names]
            if (missing := _last_missing(intact, number)) >= min(needed, default=number):
                lost.append((missing, segment_name(missing, missing)))
            last, name = max(lost, default=(0, ""))
            if last > self.lost_up_to:
                self.lost_up_to = last
                text = (
                    f"{self._options.store.describe(name)} was deleted or changed by something other than this "
                    "archiver, and earlier files may be too. A new base backup is taken, unless there is a later one. "
                    "Check who else writes there, and any lifecycle rules."
                )
                self._log(LogMessage("error", "archive.files_lost", text, file=name))
            self.listed_at = self._checked_at


def _last_missing(files: list[File], number: int) -> int:
    """Return the highest number up to `number` that no segment has, or 0."""
    for first, last in sorted(filter(None, map(span_of, files)), key=lambda span: span[1], reverse=True):
        if last < number:
            break
        number = min(number, first - 1)
    return number
