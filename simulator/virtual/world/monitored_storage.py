"""A wrapper for the `Storage` port that reports writes to the invariant monitor."""

from functools import partial
from typing import Final

from actors.ports import Storage, snapshot_size
from messages.entry import Entry
from messages.ids import DiskId, LogIndex, NodeId, Term
from messages.snapshot import Change, Record
from simulator.virtual.world.process import Process


class MonitoredStorage:
    """Delegates to a replica's storage, and reports log, term, vote and snapshot writes to the invariant monitor."""

    def __init__(self, node: Process, storage: Storage) -> None:
        self._node: Final = node
        self._monitor: Final = node.world.monitor
        self._storage: Final = storage
        self.needs_sync: Final = storage.needs_sync
        self.first_index: Final = storage.first_index
        self.last_index: Final = storage.last_index
        self.snapshot_index: Final = storage.snapshot_index
        self.snapshot_size: Final = partial(snapshot_size, storage)
        self.term_at: Final = storage.term_at
        self.read: Final = storage.read
        self.stage_records: Final = storage.stage_records

    def save_hard_state(self, term: Term, voted_for: NodeId | None) -> None:
        """Report and store the term and vote."""
        self._monitor.saved(self._node, term, voted_for)
        self._storage.save_hard_state(term, voted_for)

    def save_disk(self, replica: NodeId, disk: DiskId) -> None:
        """Store the disk id of a replica; this write is not monitored."""
        self._storage.save_disk(replica, disk)

    def save_members(self, members: tuple[NodeId, ...]) -> None:
        """Store the list of cluster members; this write is not monitored."""
        self._storage.save_members(members)

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Report and append entries to the end of the log."""
        self._monitor.appended(self._node, entries)
        self._storage.append(entries)

    def truncate(self, after: LogIndex) -> None:
        """Report and drop all entries after the index `after`."""
        self._monitor.truncated(self._node, after)
        self._storage.truncate(after)

    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Report and store a snapshot update, which also compacts the log."""
        self._node.entries_found = 0
        self._monitor.snapshot_saved(self._node, last_included, changes, first)
        self._storage.save_snapshot(last_included, changes, first)

    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Report and install a received snapshot, which replaces the log."""
        self._monitor.snapshot_installed(self._node, last_included, term, records)
        self._storage.install_snapshot(last_included, term, records)

    def read_snapshot(self, offset: int, after: str, count_max: int) -> tuple[Record, ...]:
        """Read snapshot records for a follower, and mark the node as a snapshot sender for the log size check."""
        self._node.gives_snapshot = True
        return self._storage.read_snapshot(offset, after, count_max)

    def sync(self) -> None:
        """Make all writes durable, and report that to the monitor."""
        self._storage.sync()
        self._monitor.synced(self._node)
