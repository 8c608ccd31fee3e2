"""The simulated disk of a replica: it survives restarts, and can fill up, hang, fail or be corrupted."""

import errno
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import msgspec

from actors.ports import DiskFullError
from actors.runtime.logical_clock import LogicalClock
from messages.consensus import Restored, RestoredChunk
from messages.entry import Entry
from messages.ids import DiskId, LogIndex, NodeId, Term
from messages.snapshot import Change, Chunk
from simulator.virtual.world.disk_rows import STATE, Damage, Row
from storage.errors import DamageError
from storage.files.clock import BLOCK

_NO_TERM: Final = Term(0)
_NOTHING: Final = LogIndex(0)
_FIRST: Final = LogIndex(1)
_NO_NAME: Final = DiskId("disk")
_CHUNK: Final = 50
"""Entries or records per restore message; small, so that restores span several messages."""
_encode: Final = msgspec.json.Encoder().encode


class DiskError(OSError):
    """A simulated I/O error, after which the caller cannot know how much of the write succeeded."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Snapshot:
    """The snapshot changes in a transaction; with `is_whole` they replace all stored records and log entries."""

    last_included: LogIndex
    term: Term
    changes: tuple[Change, ...]
    is_whole: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Transaction:
    """All writes since the last sync: term and vote, log changes, and the snapshot if it has changed.

    The new log starts at index `first`, keeps the stored entries up to index `kept`, and continues with `entries`.
    """

    term: Term
    voted_for: NodeId | None
    first: LogIndex
    kept: LogIndex
    entries: tuple[Entry, ...]
    disks: tuple[tuple[NodeId, DiskId], ...]
    snapshot: Snapshot | None

    @property
    def frames(self) -> int:
        """The number of separate writes in the transaction: one per entry and record, plus the final commit row."""
        return len(self.entries) + (0 if self.snapshot is None else len(self.snapshot.changes)) + 1


@dataclass(slots=True)
class Disk:
    """The durable state of a replica, updated by atomic transactions.

    Faults: `is_full` rejects writes for lack of space; `is_broken` fails the next transaction with an I/O error,
    leaving its outcome unknown to the replica; and while the disk `hangs`, no operation completes.
    """

    name: DiskId = _NO_NAME
    term: Term = _NO_TERM
    voted_for: NodeId | None = None
    first: LogIndex = _FIRST
    entries: list[Entry] = field(default_factory=list)
    """The retained log entries, starting at index `first`."""
    snapshot_index: LogIndex = _NOTHING
    snapshot_term: Term = _NO_TERM
    records: dict[str, str] = field(default_factory=dict)
    disks: tuple[tuple[NodeId, DiskId], ...] = ()
    is_full: bool = False
    is_broken: bool = False
    hangs: bool = False
    has_failed: bool = False
    """True once the disk has reported an I/O error or corruption."""
    full_count: int = 0
    """The number of transactions rejected because the disk was full."""
    torn_count: int = 0
    """The number of transactions that were partly written at a crash, and therefore discarded."""
    transactions: int = 0
    clock_bound: int = 0
    """The persisted upper bound of the replica's logical clock."""
    damage: Damage = field(default_factory=Damage)

    def commit(self, transaction: Transaction) -> None:
        """Make a transaction durable; raises DiskFullError, or DiskError."""
        if self.is_broken:
            self.has_failed = True
            raise DiskError(errno.EIO, "the disk reports an error")
        if self.is_full:
            self.full_count += 1
            raise DiskFullError(errno.ENOSPC, "the disk is full")
        self._keep(transaction)

    def _keep(self, transaction: Transaction) -> None:
        self.transactions += 1
        self.term, self.voted_for = transaction.term, transaction.voted_for
        if transaction.snapshot is not None:
            self._keep_snapshot(transaction.snapshot)
        del self.entries[max(transaction.kept + 1 - self.first, 0) :]
        del self.entries[: transaction.first - self.first]
        self.first = transaction.first
        self.entries.extend(transaction.entries)
        self.disks = transaction.disks
        if self.damage:
            self._mend(transaction)

    def _mend(self, transaction: Transaction) -> None:
        """Clear the corruption of the rows that the transaction has overwritten or deleted."""
        damage, snapshot = self.damage, transaction.snapshot
        damage.rewritten(STATE)
        damage.keep_entries(self.first, transaction.kept)
        if snapshot is not None and snapshot.is_whole:
            damage.forget("entry")
            damage.forget("record")
        elif snapshot is not None:
            for name, _ in snapshot.changes:
                damage.rewritten(Row("record", name))

    def _keep_snapshot(self, snapshot: Snapshot) -> None:
        self.snapshot_index, self.snapshot_term = snapshot.last_included, snapshot.term
        if snapshot.is_whole:
            self.records.clear()
            self.entries.clear()
        for name, content in snapshot.changes:
            if content is None:
                self.records.pop(name, None)
            else:
                self.records[name] = content

    def crash(self, unfinished: Transaction | None, draw: Callable[[], float]) -> None:
        """Simulate a power cut during the write of `unfinished`, which was not yet acknowledged.

        With probability one half the whole transaction survives. Otherwise it is torn, and any part written is ignored.
        """
        if unfinished is None or self.is_full:
            return
        drawn = draw()
        if drawn < 0.5:
            self._keep(unfinished)
        elif int((2 * drawn - 1) * unfinished.frames) > 0:
            self.torn_count += 1

    def begin_clock(self, date_s: float) -> LogicalClock:
        """Return the logical clock for a process that starts at the wall-clock time `date_s`."""
        return LogicalClock(max(int(date_s * 1_000_000), self.clock_bound), self._reserve_clock)

    def _reserve_clock(self, time: int) -> int:
        self.clock_bound = time + BLOCK
        return self.clock_bound

    # --- corruption --------------------------------------------------------------------------------------------

    def rows(self) -> tuple[Row, ...]:
        """Return all rows that can be corrupted: the state row, the log entries and the snapshot records."""
        entries = (Row("entry", self.first + offset) for offset in range(len(self.entries)))
        return (STATE, *entries, *(Row("record", name) for name in self.records))

    def content(self, row: Row) -> bytes:
        """Return the bytes that were written to a row, before any corruption."""
        if isinstance(row.at, int):
            return _encode(self.entries[row.at - self.first])
        if row.kind == "record":
            return self.records[row.at].encode("utf-8", "surrogatepass")
        return _encode((self.term, self.voted_for, self.first, self.snapshot_index, self.snapshot_term, self.disks))

    def verify(self, row: Row) -> None:
        """Verify a row's checksum before it is read; raises DamageError if the row is corrupt."""
        if not self.damage.is_sound(row):
            self.has_failed = True
            raise DamageError.of(Path(f"the disk {self.name}"), f"{row} is not as it was written")

    def verify_all(self) -> None:
        """Verify all rows, as a process does at start; raises DamageError if one is corrupt."""
        for row in self.damage.found():
            self.verify(row)

    # --- state -------------------------------------------------------------------------------------------------

    @property
    def stands_still(self) -> bool:
        """True if the disk is full or hangs, so that no write becomes durable."""
        return self.is_full or self.hangs

    @property
    def is_bad(self) -> bool:
        """True if the disk is full, broken or hanging."""
        return self.is_full or self.is_broken or self.hangs

    def heal(self) -> None:
        """End the full and hanging faults; a broken disk stays broken."""
        self.is_full = self.hangs = False

    def restored(self) -> tuple[RestoredChunk | Restored, ...]:
        """Return the messages that restore a starting process: snapshot chunks, then the log in one or more parts."""
        starts = range(0, max(len(self.entries), 1), _CHUNK)
        return (*self._chunks(), *(self._part(start) for start in starts))

    def _chunks(self) -> Iterator[RestoredChunk]:
        """Yield the snapshot in chunks, with records sorted by name as a database returns them."""
        records = tuple(sorted(self.records.items()))
        for start in range(0, max(len(records), 1) if self.snapshot_index else 0, _CHUNK):
            chunk = Chunk(
                last_included_index=self.snapshot_index,
                last_included_term=self.snapshot_term,
                offset=start,
                records=records[start : start + _CHUNK],
                done=start + _CHUNK >= len(records),
            )
            yield RestoredChunk(chunk=chunk)

    def _part(self, start: int) -> Restored:
        entries = tuple(self.entries[start : start + _CHUNK])
        return Restored(
            term=self.term,
            voted_for=self.voted_for,
            first=LogIndex(self.first + start),
            entries=entries,
            disk=self.name,
            disks=self.disks,
        )
