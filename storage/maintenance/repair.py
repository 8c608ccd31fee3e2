"""SQLite storage that survives damage to its files, by rebuilding them from the state machine's memory.

Damage may be in any page, so the whole database is replaced. Meanwhile, votes and entries still go to the old one if
it accepts them, but snapshot changes go only to the new one.

The memory changes while it is copied. But each such change is also among the snapshot changes, so the copy is exact
once those have reached the log index at which the last record was read.

A damaged entry that is neither in the snapshot nor among the last 100 entries and 8 MB of the log makes the repair fail
until the snapshot includes it.

The new log begins after a damaged entry or, if the start found the damage, after the snapshot. An archiver cannot get
earlier entries from this node, and the replay of a full audit trail ends there.

During a repair:

- If the old database accepts no writes, the node acknowledges nothing, and a leader steps down.
- A follower that needs its snapshot waits, and backups are refused. A `typed-raft backup` that has met the damage
  starts over afterwards, unless it writes to standard output.
- SIGTERM waits up to 20 s.

A failed repair is retried at least once a minute. Meanwhile the log grows, and a leader hands over.
"""

import sqlite3
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Final

from actors.ports import RepairPendingError
from messages.entry import Entry, characters_in
from messages.ids import LogIndex, Term
from messages.kvstore.integrity import RecordsRead
from messages.snapshot import Change, Record
from storage.database.checksum import RecordsChecksum
from storage.directory.opening import OpenDirectory, remove_unfinished
from storage.errors import StorageError, fault_of
from storage.maintenance.rebuild import NewDatabase
from storage.maintenance.scrub import Pause, Scrub
from storage.sqlite import SqliteStorage

_ENTRIES_AT_ONCE: Final = 100

_RECENT_BYTES_MAX: Final = 8_000_000
"""Maximum size of the recent entries that stay in memory for a repair. The newest stays in any case."""


@dataclass(slots=True)
class _Rebuild:
    """One attempt at a repair. Once it `is_ready`, only `sync` uses its database."""

    database: NewDatabase
    changes: deque[tuple[Change, ...]] = field(default_factory=deque)
    is_ready: bool = False
    failure: str = ""

    def write(self, records: tuple[Record, ...] = ()) -> None:
        """Write records that were just read from memory, and then the snapshot changes that have arrived so far."""
        changes = [change for _ in range(len(self.changes)) for change in self.changes.popleft()]
        self.database.write_records((*records, *changes))


class RepairableStorage(SqliteStorage):
    """Notes damage instead of failing. A call that cannot succeed before `repair` raises RepairPendingError.

    It opens a damaged database too, if the snapshot and the entries after it are intact.
    """

    _can_repair = True

    def __init__(self, place: OpenDirectory) -> None:
        super().__init__(place)
        if place.fault:
            self._hide_compacted()
        self.damage = place.fault
        """The first fault that was found in the current database; empty if there is none."""
        self.on_damage: Callable[[str], object] = lambda _: None
        """Receives that fault, before it affects any other call."""
        self._rebuild: _Rebuild | None = None
        self._is_writable = True
        self._recent: Final[deque[tuple[int, Entry]]] = deque(maxlen=_ENTRIES_AT_ONCE)
        """The end of the log after the snapshot, each entry with the value of `appended_bytes` before it.

        The state machine's memory lacks the uncommitted entries.
        """
        self.appended_bytes = 0
        """The total size of the entries that this process has appended."""
        self.stored_log.on_damage = self.report_damage
        remove_unfinished(place.directory)

    def report_damage(self, fault: str) -> None:
        """Note a fault that a reader has found. Any thread may call this."""
        if not self.damage:
            self.on_damage(fault)
            self.damage = fault

    @contextmanager
    def _noting_damage(self) -> Iterator[None]:
        try:
            yield
        except (StorageError, sqlite3.Error, UnicodeDecodeError) as error:
            raise self._noted(error) from error.__cause__

    def _noted(self, error: Exception) -> Exception:
        """Return `error` or, if it shows damage, note that and return a RepairPendingError."""
        if (fault := fault_of(error)) is None:
            return error
        self.report_damage(fault)
        return RepairPendingError(fault)

    # --- the Storage port --------------------------------------------------------------------------------------

    def read(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """Return entries as `SqliteStorage` does."""
        with self._noting_damage():
            return super().read(first, count_max)

    def read_snapshot(self, offset: int, after: str, count_max: int) -> tuple[Record, ...]:
        """Return records as `SqliteStorage` does, unless the snapshot is known to be wrong."""
        if self.damage:
            raise RepairPendingError(self.damage)
        with self._noting_damage():
            return super().read_snapshot(offset, after, count_max)

    def snapshot_size(self) -> int | None:
        """Return the snapshot's size; None while it cannot be read, so that followers get the log if possible."""
        return None if self.damage else super().snapshot_size()

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Append entries at the end of the log."""
        super().append(entries)
        for entry in entries:
            self._recent.append((self.appended_bytes, entry))
            self.appended_bytes += characters_in((entry,))
        while len(self._recent) > 1 and self.appended_bytes - self._recent[0][0] > _RECENT_BYTES_MAX:
            self._recent.popleft()

    def truncate(self, after: LogIndex) -> None:
        """Delete all entries after index `after`."""
        for _ in range(min(self._log.last - after, len(self._recent))):
            self._recent.pop()
        super().truncate(after)

    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Advance the snapshot. The changes do not go to a damaged database."""
        with self._lock:
            super().save_snapshot(last_included, () if self.damage else changes, first)
            if self._rebuild is not None:
                self._rebuild.changes.append(changes)
        while len(self._recent) > self._log.last - last_included:
            self._recent.popleft()

    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Replace the snapshot. A running repair must start over, because it copies the previous state."""
        with self._lock:
            super().install_snapshot(last_included, term, records)
            self._recent.clear()
            if self._rebuild is not None:
                self._rebuild.failure, self._rebuild = "the leader has sent a snapshot meanwhile", None

    def needs_sync(self) -> bool:
        """Return True if any write is not durable yet, or a new database is ready."""
        return super().needs_sync() or ((rebuild := self._rebuild) is not None and rebuild.is_ready)

    def sync(self) -> None:
        """Commit the buffered writes, and switch to the new database if that is ready."""
        if not self.damage:
            try:
                return super().sync()
            except (StorageError, UnicodeDecodeError) as error:
                if self._noted(error) is error:
                    raise
        with self._lock:
            if self._rebuild is not None and self._rebuild.is_ready:
                self._switch(self._rebuild)
            if self._is_dirty:
                self._commit_log()
            self._is_dirty = self._has_staged = False
        return None

    def _commit_log(self) -> None:
        """Commit the vote and the entries to the damaged database."""
        if self._snapshot.is_replaced or not self._is_writable:
            raise RepairPendingError(self.damage)
        try:
            with self._noting_damage():
                self._connection.rollback()
                self._transactions.commit(self._write_all_but_snapshot)
        except RepairPendingError:
            self._is_writable = False
            with suppress(sqlite3.Error):
                self._connection.rollback()
            raise
        self._log_is_durable()

    def reclaim_space(self) -> bool:
        """Return disk space as `SqliteStorage` does, unless the database is damaged."""
        with suppress(RepairPendingError), self._noting_damage():
            return not self.damage and super().reclaim_space()
        return False

    def empty_journal(self) -> None:
        """Empty the journal as `SqliteStorage` does, unless the database is damaged."""
        with suppress(RepairPendingError), self._noting_damage():
            if not self.damage:
                super().empty_journal()

    # --- scrub and repair, one at a time on another thread -----------------------------------------------------

    def scrub(self, pause: Pause = lambda *_: None) -> Iterator[int]:
        """Verify the whole database, and set `damage` at the first fault. Yield a percentage after each short step.

        Raises sqlite3.Error or OSError if it cannot be read for another reason.
        """
        with suppress(RepairPendingError), self._noting_damage():
            scrub = Scrub(self._place, self._transactions, self._lock, pause)
            for percent in scrub.steps(self._evict_cached_pages, avoids_syncs=self.is_slow_and_busy()):
                yield percent
                if self.damage:
                    return

    def is_slow_and_busy(self) -> bool:
        """Return True if writes would wait long for an optional sync. Only a subclass measures that."""
        return False

    def _evict_cached_pages(self) -> None:
        """Drop the files from the system's page cache. That needs a descriptor, which only a subclass has."""

    def repair(self, read_memory: Callable[[LogIndex], Iterator[RecordsRead]]) -> Iterator[bool]:
        """Replace the damaged database. Yield after each step: True if it waits for `save_snapshot` or `sync`.

        `read_memory` must yield the state machine's records, each slice read on demand and not before the given entry
        is applied. Raises sqlite3.Error or OSError; the old database then stays in use, and the repair can be retried.
        """
        if not self.damage:
            raise AssertionError("an intact database would be repaired")
        rebuild = _Rebuild(NewDatabase(self._place, self._transactions.needed_version))
        try:
            with self._lock:
                self._rebuild, index = rebuild, self._snapshot.index
            for is_waiting in self._fill(rebuild, read_memory(index)):
                yield is_waiting
                if rebuild.failure:
                    break
            if rebuild.failure:
                raise StorageError(rebuild.failure)
        finally:
            with self._lock:
                self._rebuild = None
            rebuild.database.discard()

    def _fill(self, rebuild: _Rebuild, memory: Iterator[RecordsRead]) -> Iterator[bool]:
        index = LogIndex(0)
        for part in memory:
            rebuild.write(part.records)
            index = part.index
            yield False
        while self._snapshot.index < index:
            rebuild.write()
            yield True
        database = rebuild.database
        first = self._log.first if self._snapshot.is_replaced else self._transactions.durable.first_index
        if self._place.fault:  # the start has not verified the earlier entries, and a checksum does not show their age
            first = max(first, LogIndex(self._place.state.snapshot_index + 1))
        database.restart_log(first)
        for _ in range(2):  # the second pass copies what has arrived during the first
            last = self._snapshot.index
            while database.next_index <= last:
                with self._lock:
                    entries = () if rebuild.failure else self._intact_entries(database.next_index, last)
                if entries:
                    database.append(entries)
                else:  # the snapshot includes the damaged entry, so the log can begin after it
                    database.restart_log(LogIndex(database.next_index + 1))
                rebuild.write()
                yield False
        rebuild.is_ready = True
        while self._rebuild is rebuild:
            yield True

    def _intact_entries(self, first: LogIndex, last: LogIndex) -> tuple[Entry, ...]:
        """Return some entries from `first` on, even compacted ones; none if that entry is damaged."""
        for count in (min(_ENTRIES_AT_ONCE, last + 1 - first), 1):
            with suppress(StorageError, UnicodeDecodeError):
                return self._log.read_retained(first, count)
        return ()

    def _switch(self, rebuild: _Rebuild) -> None:
        """Complete the new database with all buffered writes, and use it from now on."""
        database = rebuild.database
        try:
            rebuild.write()
            while (count := self._log.last + 1 - len(self._recent) - database.next_index) > 0:
                database.append(self._log.read_retained(database.next_index, min(count, _ENTRIES_AT_ONCE)))
            database.append(tuple(entry for _, entry in self._recent))
            state = self._state(self._log.first, RecordsChecksum())
            state = database.finish(self._identity, state, self._transactions.prepare_version())
        except (sqlite3.Error, OSError, UnicodeDecodeError) as error:
            rebuild.failure, self._rebuild = fault_of(error) or str(error), None
            return
        first = max(self._log.first, state.first_index)
        self._log_is_durable()
        self._connection.close()
        self._reattach(database.install(self._identity, state))
        self._log.drop(first)
        self._snapshot.size = database.snapshot.size
        self._is_dirty, self._is_writable, self.damage, self._rebuild = False, True, "", None

    def _reattach(self, place: OpenDirectory) -> None:
        """Use the database that has replaced the damaged one."""
        commits = self.commits
        place.journal.begin_round(place.state.transactions)
        self._attach(place)
        self._transactions.commits = commits + 1
        self.retention.reconnect(place.connection)
        self.stored_log.reconnect(place.connection)
