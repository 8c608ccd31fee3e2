"""The `Storage` port on a simulated disk."""

from collections.abc import Callable, Mapping
from typing import Final

from actors.ports import RepairPendingError
from actors.storage import SyncedMemoryStorage
from messages.entry import Entry
from messages.ids import LogIndex, Term
from messages.snapshot import Change, Record
from simulator.virtual.world.disk import Disk, Snapshot, Transaction
from simulator.virtual.world.disk_rows import Row


class DiskStorage(SyncedMemoryStorage):
    """Implements `Storage` on a simulated disk: each `sync` commits all writes since the last as one transaction."""

    def __init__(self, disk: Disk) -> None:
        super().__init__()
        self._disk: Final = disk
        for part in disk.restored():
            self.restore(part)
        self._kept = self.last_index()
        self._changes: dict[str, str | None] = {}
        self._durable_index = self.snapshot_index()
        self._is_other = False
        """True if a snapshot installed since the last sync replaces everything on the disk."""
        self.on_damage: Callable[[], None] | None = None
        """Starts a repair. Without it, a damaged row stops the node that reads it."""
        self.is_damaged = False
        self.rebuilt: dict[str, str | None] | None = None
        """The records of the new database during a repair."""

    @property
    def records(self) -> Mapping[str, str]:
        """The records of the snapshot as they were written."""
        return self._records

    def scrub(self) -> None:
        """Start a repair if any row is damaged."""
        if self.on_damage is not None and not self.is_damaged and any(self._disk.damage.found()):
            self.is_damaged = True
            self.on_damage()

    def finish_repair(self) -> None:
        """Clear the damage of all rows."""
        for row in tuple(self._disk.damage.found()):
            self._disk.damage.rewritten(row)
        self.is_damaged, self.rebuilt = False, None

    def _verify(self, row: Row) -> None:
        if self.on_damage is not None and not self._disk.damage.is_sound(row):
            self.scrub()
            raise RepairPendingError(f"{row} is not as it was written")
        self._disk.verify(row)

    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Update the snapshot and compact the log; the change reaches the disk with the next sync."""
        super().save_snapshot(last_included, changes, first)
        self._changes.update(changes)
        if self.rebuilt is not None:
            self.rebuilt.update(changes)

    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Replace the snapshot and the log with a received snapshot; it reaches the disk with the next sync."""
        super().install_snapshot(last_included, term, records)
        self._changes = dict(records)
        self._is_other = True
        self.rebuilt = None
        self._kept = last_included

    def truncate(self, after: LogIndex) -> None:
        """Drop all entries after the index `after`; the change reaches the disk with the next sync."""
        super().truncate(after)
        self._kept = min(self._kept, after)

    def read(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """Read log entries, verifying those that are on disk; raises DamageError if one is corrupt."""
        entries = super().read(first, count_max)
        if self._disk.damage:
            for index in range(first, min(first + len(entries) - 1, self._kept) + 1):
                self._verify(Row("entry", index))
        return entries

    def read_snapshot(self, offset: int, after: str, count_max: int) -> tuple[Record, ...]:
        """Read snapshot records, verifying those that are on disk; raises DamageError if one is corrupt."""
        if self.is_damaged:
            raise RepairPendingError("the snapshot is being rebuilt")
        records = super().read_snapshot(offset, after, count_max)
        if self._disk.damage and not self._is_other:
            for name in (name for name, _ in records if name not in self._changes):
                self._verify(Row("record", name))
        return records

    def sync(self) -> None:
        """Make all writes durable; raises DiskFullError or DiskError.

        If only staged records of an incoming snapshot are pending, a full disk is not an error.
        """
        if self._is_dirty or not self._disk.is_full:
            self._disk.commit(self._transaction())
        self._kept = self.last_index()
        self._changes = {}
        self._durable_index = self.snapshot_index()
        self._is_other = False
        super().sync()

    def unfinished(self) -> Transaction | None:
        """Return the unsynced writes as a transaction, or None if there are none."""
        return self._transaction() if self.needs_sync() else None

    def _transaction(self) -> Transaction:
        term, voted_for = self._hard_state
        return Transaction(
            term=term,
            voted_for=voted_for,
            first=self._first,
            kept=self._kept,
            entries=tuple(self._entries[max(self._kept + 1 - self._first, 0) :]),
            disks=tuple(self._disks.items()),
            snapshot=self._unfinished_snapshot(),
        )

    def _unfinished_snapshot(self) -> Snapshot | None:
        if self._snapshot_index == self._durable_index:
            return None
        return Snapshot(
            last_included=self._snapshot_index,
            term=self._snapshot_term,
            changes=tuple(self._changes.items()),
            is_whole=self._is_other,
        )
