"""Retention of compacted log entries on disk for archivers, like PostgreSQL's replication slots.

Raft does not see these entries: the database's first index merely stays below the log's.
"""

import shutil
import sqlite3
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Collection
from operator import itemgetter
from pathlib import Path
from typing import Final, Literal, NamedTuple

from messages.ids import LogIndex
from storage.database.rows import State
from storage.schema import PAGE_BYTES

FREE_BYTES_MIN: Final = 256_000_000
"""Free disk space in bytes below which no entries are retained."""

_ROWS_AT_ONCE: Final = 50_000
_PAGES_PER_MARK: Final = 16
_ROW_BYTES: Final = 24
"""Upper bound on the bytes of a row besides `write`: its other columns, its header and its pointer in the page."""

_PAGE_COST: Final = PAGE_BYTES + PAGE_BYTES // 100
"""Bytes of a page, with its share of the B-tree's interior pages and of the pointer map."""

_LEAF_BYTES: Final = PAGE_BYTES - 8
_OVERFLOW_BYTES: Final = PAGE_BYTES - 4
_LOCAL_MIN: Final = 489
_LOCAL_MAX: Final = PAGE_BYTES - 35
"""SQLite's limits for the part of a row that stays in its leaf page (section 1.6 of its file format)."""

# One result row, because the thread waits for the GIL after each.
_SIZES: Final = (
    "SELECT group_concat(size) FROM (SELECT ifnull(length(CAST(write AS BLOB)), 0) AS size FROM entries"
    " WHERE log_index >= ? AND log_index < ? ORDER BY log_index)"
)


class Release(NamedTuple):
    """The end of the retention of the entries from `first` on, before they were archived."""

    first: LogIndex
    reason: Literal["limit", "disk"]


class Retention:
    """Decides how many compacted entries stay in the database. `hold` and `releases` are for any thread."""

    def __init__(self, connection: sqlite3.Connection, directory: Path) -> None:
        self._usage = _Usage(connection)
        self._wanted: tuple[frozenset[LogIndex], int] = (frozenset(), 0)
        self._released: set[LogIndex] = set()
        self._held: list[LogIndex] = []
        """The wanted indexes that the last decision kept compacted entries for."""
        self.releases: Final[deque[Release]] = deque(maxlen=100)
        self.free_bytes: Callable[[], int] = lambda: shutil.disk_usage(directory).free

    def reconnect(self, connection: sqlite3.Connection) -> None:
        """Continue with the database that has replaced a damaged one."""
        self._usage = _Usage(connection)

    def hold(self, firsts: Collection[LogIndex], bytes_max: int) -> None:
        """Keep the stored entries from each of these indexes on, while they take at most `bytes_max` bytes of disk.

        An index that exceeds this is released for good: an archiver has no use for the entries after a gap.
        """
        self._wanted = (frozenset(firsts), bytes_max)

    def measure(self, durable: State) -> None:
        """Measure the entries that are held at startup, which would delay a transaction. Raises sqlite3.Error."""
        if firsts := self._wanted[0]:
            self._usage.bytes_from(max(min(firsts), durable.first_index), durable)

    def first_kept(self, first: LogIndex, durable: State) -> LogIndex:
        """Return the first index that the database must keep, if Raft's log begins at `first`. Raises sqlite3.Error."""
        wanted, bytes_max = self._wanted
        if not wanted:
            self._held = []
            return first
        self._released &= wanted
        held = self._held = sorted(each for each in wanted - self._released if max(each, durable.first_index) < first)
        while held and self._usage.bytes_from(max(held[0], durable.first_index), durable) > bytes_max:
            self._release(held.pop(0), "limit")
        if held and self.free_bytes() < FREE_BYTES_MIN:
            self.release_all()
        return max(held[0], durable.first_index) if held else first

    def release_all(self) -> None:
        """Give up the retained entries, because the disk is full or nearly so."""
        while self._held:
            self._release(self._held.pop(0), "disk")

    def _release(self, first: LogIndex, reason: Literal["limit", "disk"]) -> None:
        self._released.add(first)
        self.releases.append(Release(first, reason))


class _Usage:
    """The disk space of the entries that the durable snapshot covers. Those never change, so each is measured once."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection: Final = connection
        self._marks: list[tuple[int, int]] = []
        """Ascending indexes, each with the number of pages that are full before it."""
        self._end = self._pages = self._free = 0
        """The first index that is not measured, the pages before it, and the free bytes in the last leaf page."""

    def bytes_from(self, first: LogIndex, durable: State) -> int:
        """Return the bytes of the entries from `first` to the end of the snapshot, rounded up by a few pages."""
        if not self._marks or not self._marks[0][0] <= first <= self._end:
            self._marks, self._end, self._pages, self._free = [(first, 0)], first, 0, 0
        while self._end <= durable.snapshot_index:
            self._add(min(self._end + _ROWS_AT_ONCE, durable.snapshot_index + 1))
        del self._marks[: self._mark_of(durable.first_index)]
        return (self._pages - self._marks[self._mark_of(first)][1]) * _PAGE_COST

    def _mark_of(self, index: int) -> int:
        return max(bisect_right(self._marks, index, key=itemgetter(0)) - 1, 0)

    def _add(self, end: int) -> None:
        """Lay out the rows up to `end` as SQLite does. A row of just over half a page takes a whole one."""
        (sizes,) = self._connection.execute(_SIZES, (self._end, end)).fetchone()
        for index, size in enumerate(map(int, sizes.split(b",") if sizes else ()), self._end):
            if self._pages >= self._marks[-1][1] + _PAGES_PER_MARK:
                self._marks.append((index, self._pages - 1))
            local = size + _ROW_BYTES
            if local > _LOCAL_MAX:
                overflow, rest = divmod(local - _LOCAL_MIN, _OVERFLOW_BYTES)
                fits = _LOCAL_MIN + rest <= _LOCAL_MAX
                self._pages += overflow + (not fits)
                local = _LOCAL_MIN + (rest if fits else _ROW_BYTES)
            if local > self._free:
                self._pages, self._free = self._pages + 1, _LEAF_BYTES
            self._free -= local
        self._end = end
