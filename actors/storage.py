"""In-memory implementations of the Storage port, for volatile replicas and for simulation."""

from collections.abc import Iterator
from typing import override

from messages.consensus import Restored, RestoredChunk
from messages.entry import Entry
from messages.ids import DiskId, LogIndex, NodeId, Term
from messages.snapshot import Change, Chunk, Record, size_of


class MemoryStorage:
    """The Storage port on a list and a dict. It needs no sync, and its data is lost when the process ends."""

    def __init__(self) -> None:
        self._first = LogIndex(1)
        self._entries: list[Entry] = []
        """The retained log entries, from index `_first` on."""
        self._snapshot_index = LogIndex(0)
        self._snapshot_term = Term(0)
        self._records: dict[str, str] = {}
        self._names: list[str] | None = None
        """The sorted record names, cached on the first read."""
        self._hard_state: tuple[Term, NodeId | None] = (Term(0), None)
        self._disks: dict[NodeId, DiskId] = {}
        self._members: tuple[NodeId, ...] = ()
        """The members last saved. Empty until then, since the initial members are passed to the replica directly."""

    def restore(self, part: RestoredChunk | Restored) -> None:
        """Load one part of state that was stored elsewhere: snapshot chunks first, then term, vote and entries."""
        if isinstance(part, RestoredChunk):
            self._snapshot_index = part.chunk.last_included_index
            self._snapshot_term = part.chunk.last_included_term
            self._records.update(part.chunk.records)
            return
        if not self._entries:
            self._first = part.first
        self._hard_state = (part.term, part.voted_for)
        self._entries.extend(part.entries)
        self._disks = dict(part.disks)

    def restored(self) -> Iterator[RestoredChunk | Restored]:
        """Yield the contents, in the form in which a starting replica gets them."""
        if last := self._snapshot_index:
            term, records = self._snapshot_term, tuple(sorted(self._records.items()))
            chunk = Chunk(last_included_index=last, last_included_term=term, offset=0, records=records, done=True)
            yield RestoredChunk(chunk=chunk)
        (term, voted_for), entries, disks = self._hard_state, tuple(self._entries), tuple(self._disks.items())
        yield Restored(term=term, voted_for=voted_for, first=self._first, entries=entries, disks=disks)

    def save_hard_state(self, term: Term, voted_for: NodeId | None) -> None:
        """Store term and vote. The term never decreases, and a vote never changes within a term (Raft §5.2)."""
        old_term, old_vote = self._hard_state
        if term < old_term or (term == old_term and old_vote not in {None, voted_for}):
            raise AssertionError("the stored term would decrease, or the vote would change within a term")
        self._hard_state = (term, voted_for)

    def save_disk(self, replica: NodeId, disk: DiskId) -> None:
        """Store the disk id of `replica`, which can never change afterwards."""
        if self._disks.setdefault(replica, disk) != disk:
            raise AssertionError("another disk ID is already registered for this replica")

    def save_members(self, members: tuple[NodeId, ...]) -> None:
        """Store the ids of the cluster members."""
        self._members = members

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Append entries at the end of the log."""
        self._entries.extend(entries)

    def truncate(self, after: LogIndex) -> None:
        """Delete all entries after index `after`."""
        if after < self._snapshot_index:
            raise AssertionError("truncation would delete entries that the snapshot includes")
        del self._entries[after + 1 - self._first :]

    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Apply `changes` to the snapshot, and discard the entries before `first` (Raft §7)."""
        if not self._snapshot_index < last_included <= self.last_index():
            raise AssertionError("the new snapshot is not newer than the stored one, or is beyond the log")
        if not self._first <= first <= last_included + 1:
            raise AssertionError("the log's new first index is below the old one, or beyond the snapshot")
        self._snapshot_term = self.term_at(last_included)
        self._snapshot_index = last_included
        self._names = None
        for name, content in changes:
            if content is None:
                self._records.pop(name, None)
            else:
                self._records[name] = content
        del self._entries[: first - self._first]
        self._first = first

    def stage_records(self, offset: int, records: tuple[Record, ...]) -> None:
        """Do nothing: staging saves no time in memory."""

    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Replace the snapshot with `records` and empty the log (Raft §7)."""
        if last_included <= self._snapshot_index:
            raise AssertionError("the snapshot to install is not newer than the stored one")
        self._snapshot_index, self._snapshot_term = last_included, term
        self._records = dict(records)
        self._names = None
        self._entries = []
        self._first = LogIndex(last_included + 1)

    def needs_sync(self) -> bool:
        """Return False: memory has nothing to sync."""
        return False

    def sync(self) -> None:
        """Do nothing: memory has nothing to sync."""

    def first_index(self) -> LogIndex:
        """Return the index of the first retained entry."""
        return self._first

    def last_index(self) -> LogIndex:
        """Return the index of the last entry, or 0 if there is none."""
        return LogIndex(self._first + len(self._entries) - 1)

    def snapshot_index(self) -> LogIndex:
        """Return the snapshot's last included index, or 0 if there is no snapshot."""
        return self._snapshot_index

    def snapshot_size(self) -> int:
        """Return the total length of the names and contents in the snapshot."""
        return size_of(self._records.items())

    def term_at(self, index: LogIndex) -> Term:
        """Return the term of a retained entry or of the snapshot's last included entry. Index 0 has term 0."""
        if index >= self._first:
            return self._entries[index - self._first].term
        if index != self._snapshot_index:
            raise AssertionError("the term of a compacted entry was requested")
        return self._snapshot_term

    def read(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """Return up to `count_max` entries from index `first` on."""
        if first < self._first:
            raise AssertionError("an entry was requested that log compaction has discarded")
        start = first - self._first
        return tuple(self._entries[start : start + count_max])

    def read_snapshot(self, offset: int, after: str, count_max: int) -> tuple[Record, ...]:
        """Return up to `count_max` snapshot records in name order, skipping the first `offset`."""
        del after
        if self._names is None:
            self._names = sorted(self._records)
        return tuple((name, self._records[name]) for name in self._names[offset : offset + count_max])


class SyncedMemoryStorage(MemoryStorage):
    """In-memory storage that needs a `sync` after each write, like a disk.

    `LogStore` then holds its replies back until it gets the `Flush` that it has sent to itself. It is for actor tests,
    runs in virtual time and their replay; a real replica gains nothing from it.
    """

    def __init__(self) -> None:
        super().__init__()
        self._is_dirty = False
        self._has_aside = False
        """True if snapshot records were staged since the last `sync`."""

    @override
    def save_hard_state(self, term: Term, voted_for: NodeId | None) -> None:
        """Store term and vote, and require a sync."""
        super().save_hard_state(term, voted_for)
        self._is_dirty = True

    @override
    def save_disk(self, replica: NodeId, disk: DiskId) -> None:
        """Store a replica's disk id, and require a sync."""
        super().save_disk(replica, disk)
        self._is_dirty = True

    @override
    def append(self, entries: tuple[Entry, ...]) -> None:
        """Append entries, and require a sync."""
        super().append(entries)
        self._is_dirty = True

    @override
    def truncate(self, after: LogIndex) -> None:
        """Delete the entries after index `after`, and require a sync."""
        super().truncate(after)
        self._is_dirty = True

    @override
    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Update the snapshot, and require a sync."""
        super().save_snapshot(last_included, changes, first)
        self._is_dirty = True

    @override
    def stage_records(self, offset: int, records: tuple[Record, ...]) -> None:
        """Require a sync, as a disk would after staging snapshot records."""
        super().stage_records(offset, records)
        self._has_aside = True

    @override
    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Replace the snapshot, empty the log, and require a sync."""
        super().install_snapshot(last_included, term, records)
        self._is_dirty = True

    @override
    def needs_sync(self) -> bool:
        """Return True if anything was written since the last `sync`."""
        return self._is_dirty or self._has_aside

    @override
    def sync(self) -> None:
        """Mark all writes as durable."""
        self._is_dirty = self._has_aside = False
