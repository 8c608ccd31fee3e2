"""The log: the entries that are in the database, and what will be done to them with the next sync."""

import sqlite3
from collections.abc import Iterable
from typing import Final

from messages.entry import Entry
from messages.ids import LogIndex, Term
from storage.row_reader import PART_BYTES_MAX, RowReader
from storage.rows import State, entry_row
from storage.schema import PAGE_BYTES
from storage.term_index import TermIndex
from storage.vacuum import pages_in_use

DROPPED_BYTES: Final = 1_000_000
"""About so much of what is not needed is removed in one transaction, or twice what that adds: it takes milliseconds.

The rest is removed with what is written next. Until then, the first entry in the database is an older one.
"""
_DROPPED_PAGES: Final = DROPPED_BYTES // PAGE_BYTES
_DROPPED_AT_ONCE: Final = 8


class Log:
    """Entries from `first` on; those behind the ones that are durable wait in memory."""

    def __init__(self, stored: RowReader, state: State, runs: Iterable[tuple[int, int]]) -> None:
        """What is durable; `runs` are those of the terms (`TermIndex`)."""
        self._stored: Final = stored
        self._terms = TermIndex(runs, state.last_index)
        self._first = state.first_index
        self._kept = state.last_index
        """Up to here, entries from `first` on are in the database; behind it, what is there is not the log any more."""
        self._tail: list[Entry] = []
        """Those behind it; the first of them may be dropped already."""
        self._is_replaced = False
        """Whether nothing in the database is of this log."""

    @property
    def first(self) -> LogIndex:
        """The index of the first entry, or, when there is none, of the next."""
        return self._first

    @property
    def last(self) -> LogIndex:
        """The index of the last entry, dropped or not."""
        return self._terms.last

    @property
    def waiting(self) -> int:
        """How many entries are not durable."""
        return self.last - max(self._kept, self._first - 1)

    def is_truncated(self, durable: State) -> bool:
        """Whether the last entries in the database are not of this log any more."""
        return self._kept < durable.last_index

    def term_at(self, index: LogIndex) -> Term:
        """The term of an entry."""
        if index < self._first:
            raise AssertionError("only entries that are there have terms")
        return self._terms.at(index)

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Entries follow the last one."""
        self._terms.append(entry.term for entry in entries)
        self._tail.extend(entries)

    def truncate(self, after: LogIndex) -> None:
        """Nothing is behind `after` any more."""
        self._terms.truncate(after)
        del self._tail[max(after - self._kept, 0) :]
        self._kept = min(self._kept, after)

    def drop(self, first: LogIndex) -> None:
        """Nothing is before `first` any more."""
        self._first = first
        self._terms.drop(first)

    def reset(self, last_included: LogIndex) -> None:
        """There are no entries; the next will follow `last_included`."""
        self._tail = []
        self._kept = last_included
        self._first = LogIndex(last_included + 1)
        self._terms = TermIndex((), last_included)
        self._is_replaced = True

    def read(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """At most `count_max` entries from `first` on, and not many more bytes of them than `PART_BYTES_MAX`."""
        if first < self._first:
            raise AssertionError("what was dropped cannot be read")
        last = min(LogIndex(first + count_max - 1), self._kept)
        stored = self._stored.entries(first, last, PART_BYTES_MAX) if first <= last else ()
        start = first + len(stored) - self._kept - 1
        return stored if start < 0 else (*stored, *self._tail[start : start + count_max - len(stored)])

    def write(self, connection: sqlite3.Connection, durable: State, first: LogIndex) -> tuple[LogIndex, int]:
        """Bring the database up to date, where `durable` is; its first entry then, and about how many bytes are new.

        That entry is `first`, which is the log's or that of `durable`, or an older one if much is to be dropped.
        """
        if self.is_truncated(durable):
            connection.execute("DELETE FROM entries WHERE log_index > ?", (self._kept,))
        rows = [entry_row(index, entry) for index, entry in enumerate(self._tail, self._kept + 1) if index >= first]
        is_step_by_step = durable.first_index < first <= self._kept + 1 and not self._is_replaced
        if first > durable.first_index and not is_step_by_step:
            connection.execute("DELETE FROM entries WHERE log_index < ?", (first,))
        before = pages_in_use(connection) if is_step_by_step else 0
        connection.executemany("INSERT INTO entries VALUES (?, ?, ?, ?)", rows)
        if is_step_by_step:
            new = pages_in_use(connection) - before
            first = _drop(connection, durable.first_index, first, max(_DROPPED_PAGES, 2 * new))
        return first, sum(len(write or "") for _, _, write, _ in rows)

    def committed(self) -> None:
        """All of it is durable."""
        self._kept = self.last
        self._tail = []
        self._is_replaced = False


def _drop(connection: sqlite3.Connection, start: LogIndex, end: LogIndex, pages: int) -> LogIndex:
    """Remove entries from `start` on until about so many pages are free, or `end` is reached; the first one then."""
    most = pages_in_use(connection) - pages
    while start < end and pages_in_use(connection) > most:
        start = min(LogIndex(start + _DROPPED_AT_ONCE), end)
        connection.execute("DELETE FROM entries WHERE log_index < ?", (start,))
    return start
