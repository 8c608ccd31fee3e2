"""The Raft log in SQLite: the stored entries, and the changes buffered for the next sync."""

import sqlite3
from bisect import bisect_right
from collections.abc import Iterable
from itertools import count
from typing import Final

from messages.entry import Entry, characters_in, term_of
from messages.ids import LogIndex, Term
from storage.database.row_reader import PART_BYTES_MAX, RowReader
from storage.database.rows import NewEntryRow, State, entry_row
from storage.database.vacuum import pages_in_use
from storage.schema import PAGE_BYTES

DROPPED_BYTES: Final = 1_000_000
"""Approximate bytes of compacted entries that one transaction deletes, or twice the bytes that it writes if more.

This keeps a transaction to milliseconds. Later transactions delete the rest; until then the database still holds
entries from before the start of the log.
"""
_DROPPED_PAGES: Final = DROPPED_BYTES // PAGE_BYTES
_DROPPED_AT_ONCE: Final = 8


class TermIndex:
    """Looks up the term of any log entry without reading the database, and tracks the last index."""

    def __init__(self, runs: Iterable[tuple[int, int]], last: LogIndex) -> None:
        """`runs` are the (first index, term) pairs of the log, in order. `last` is its last index."""
        self._starts: list[int] = []
        self._terms: list[int] = []
        for start, term in runs:
            self._begin(start, term)
        self.last = last

    def append(self, terms: Iterable[Term]) -> None:
        """Append one entry for each of `terms`."""
        for term in terms:
            if not self._terms or term != self._terms[-1]:
                self._begin(self.last + 1, term)
            self.last = LogIndex(self.last + 1)

    def truncate(self, after: LogIndex) -> None:
        """Delete the entries after index `after`."""
        if after >= self.last:
            return
        kept = bisect_right(self._starts, after)
        del self._starts[kept:]
        del self._terms[kept:]
        self.last = after

    def drop(self, first: LogIndex) -> None:
        """Forget the runs that end before index `first`, after log compaction."""
        dropped = max(bisect_right(self._starts, first) - 1, 0)
        del self._starts[:dropped]
        del self._terms[:dropped]

    def at(self, index: LogIndex) -> Term:
        """Return the term of the entry at `index`."""
        if index > self.last:
            raise AssertionError("the term of an index beyond the log was requested")
        return Term(self._terms[bisect_right(self._starts, index) - 1])

    def _begin(self, start: int, term: int) -> None:
        if self._terms and term <= self._terms[-1]:
            raise AssertionError("terms are out of order in the log")
        self._starts.append(start)
        self._terms.append(term)


class Log:
    """The log entries from index `first` on. Entries that are not yet durable are buffered in memory."""

    def __init__(self, stored: RowReader, state: State, runs: Iterable[tuple[int, int]]) -> None:
        """Start from the durable `state`. `runs` are the (first index, term) pairs for the `TermIndex`."""
        self._stored: Final = stored
        self._terms = TermIndex(runs, state.last_index)
        self.first = state.first_index
        """The index of the first entry, or of the next one if the log is empty."""
        self.last = state.last_index
        """The index of the last entry, even if it was compacted."""
        self._kept = state.last_index
        """The last index that is valid in the database or the journal. Later rows await their deletion."""
        self._tail: list[Entry] = []
        """The entries not yet durable, which follow index `_kept`. Some may already be compacted."""
        self._is_replaced = False
        """True if an installed snapshot has made all entries in the database obsolete."""

    def is_truncated(self, durable: State) -> bool:
        """Return True if the database ends with entries that have since been truncated from the log."""
        return self._kept < durable.last_index

    def term_at(self, index: LogIndex) -> Term:
        """Return the term of the retained entry at `index`."""
        if index < self.first:
            raise AssertionError("the term of a compacted entry was requested")
        return self._terms.at(index)

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Buffer `entries` at the end of the log."""
        self._terms.append(map(term_of, entries))
        self._tail.extend(entries)
        self.last = self._terms.last

    def truncate(self, after: LogIndex) -> None:
        """Delete the entries after index `after`. The database follows at the next sync."""
        self._terms.truncate(after)
        self.last = self._terms.last
        del self._tail[max(after - self._kept, 0) :]
        self._kept = min(self._kept, after)

    def drop(self, first: LogIndex) -> None:
        """Discard the entries before index `first` (log compaction). The database follows in later syncs."""
        self.first = first
        self._terms.drop(first)

    def reset(self, last_included: LogIndex) -> None:
        """Empty the log after a snapshot was installed. The next entry will follow `last_included`."""
        self._tail = []
        self.last = self._kept = last_included
        self.first = LogIndex(last_included + 1)
        self._terms = TermIndex((), last_included)
        self._is_replaced = True

    def read(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """Return up to `count_max` entries from index `first` on, limited to about `PART_BYTES_MAX` bytes."""
        if first < self.first:
            raise AssertionError("an entry was requested that log compaction has discarded")
        return self.read_retained(first, count_max)

    def read_retained(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """Return entries as `read` does, including compacted ones that are not yet deleted."""
        last = min(LogIndex(first + count_max - 1), self._kept)
        stored = self._stored.entries(first, last, PART_BYTES_MAX) if first <= last else ()
        start = first + len(stored) - self._kept - 1
        return stored if start < 0 else (*stored, *self._tail[start : start + count_max - len(stored)])

    def small_rows(self, bytes_max: int) -> list[NewEntryRow]:
        """Return the rows of the buffered entries; none if their keys and values have more than `bytes_max` bytes."""
        if characters_in(self._tail) > bytes_max:
            return []
        return list(map(entry_row, count(self._kept + 1), self._tail))

    def write(self, connection: sqlite3.Connection, durable: State, first: LogIndex) -> tuple[LogIndex, int]:
        """Write the buffered changes to the database, whose state is `durable`, and delete the entries before `first`.

        Return the database's new first index, which is below `first` if there is too much to delete at once, and the
        approximate bytes written.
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
            first = drop_entries(connection, durable.first_index, first, max(_DROPPED_PAGES, 2 * new))
        return first, sum(len(write or "") for _, _, write, _ in rows)

    def drop_stored(self, connection: sqlite3.Connection, durable: State, first: LogIndex) -> LogIndex:
        """Delete some of the stored entries before `first`, and return the database's new first index."""
        return drop_entries(connection, durable.first_index, first, _DROPPED_PAGES)

    def committed(self) -> int:
        """Clear the buffer after the transaction has committed. Return the number of entries that became durable."""
        before, self._kept = max(self._kept, self.first - 1), self.last
        self._tail = []
        self._is_replaced = False
        return self._kept - before


def drop_entries(connection: sqlite3.Connection, start: LogIndex, end: LogIndex, pages: int) -> LogIndex:
    """Delete entries from `start` until about `pages` are freed or `end` is reached. Return the new first index."""
    most = pages_in_use(connection) - pages
    while start < end and pages_in_use(connection) > most:
        start = min(LogIndex(start + _DROPPED_AT_ONCE), end)
        connection.execute("DELETE FROM entries WHERE log_index < ?", (start,))
    return start
