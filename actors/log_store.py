"""The log store actor, which persists the term, vote, log and snapshot in the order of its messages."""

from collections.abc import Mapping
from typing import Final, assert_never, override

from structlog.typing import FilteringBoundLogger

from actors.actor import Actor
from actors.ports import Datagrams, DiskFullError, RepairPendingError, Storage
from actors.replication.batch import fitting
from actors.settings import Settings
from actors.snapshots.store import Snapshots
from messages.address import Address
from messages.consensus import Appended, HardStateSaved
from messages.ids import NodeId, Term
from messages.log_store import (
    NO_HOLD,
    Acknowledge,
    AdvanceRepair,
    Append,
    DiskSpaceSampled,
    DropChunks,
    Flush,
    HoldSnapshots,
    LogStoreMessage,
    ReadChunk,
    ReadEntries,
    SaveDisk,
    SaveHardState,
    SaveMembers,
    SaveSnapshot,
    StoreChunk,
    Truncate,
)
from messages.replicator import ChunkRead, EntriesRead, RecallSnapshot
from messages.snapshot import Chunk

UNREPORTED_MAX: Final = 1000
"""Maximum reports and acknowledgements queued while the disk is full. Further acknowledgements are dropped."""


class LogStore(Actor):
    """Persists the hard state (term and vote) and log entries through the Storage port, in FIFO order.

    Votes, entries and their acknowledgements share one queue, because reordering a vote and an append could lose
    committed data. Writes use group commit: the first one queues a `Flush` at the end of the mailbox, and
    acknowledgements and reports are sent, in order, after the sync. While the disk is full nothing is reported, and
    each new message retries the sync. Any other disk failure stops the node. `Snapshots` handles the snapshot.

    An acknowledgement of term T may leave after this replica has entered T+1 in memory. That is equivalent to a network
    delay: the vote in T+1 was decided on a log with the acknowledged entry, and is sent later. An append of term T
    cannot become durable after a vote of T+1 was sent, because both pass through this queue.
    """

    def __init__(
        self,
        *,
        settings: Settings,
        audit: FilteringBoundLogger,
        storage: Storage,
        datagrams: Datagrams,
        consensus: Address[Appended | HardStateSaved],
        replicators: Mapping[NodeId, Address[EntriesRead | ChunkRead | RecallSnapshot]],
        myself: Address[Flush],
    ) -> None:
        super().__init__()
        self._audit: Final = audit
        self._storage: Final = storage
        self._datagrams: Final = datagrams
        self._consensus: Final = consensus
        self._replicators: Final = replicators
        self._myself: Final = myself
        self._snapshots: Final = Snapshots(audit=audit, storage=storage, settings=settings)
        self._unreported: list[SaveHardState | SaveDisk | SaveMembers | Append | StoreChunk | Acknowledge] = []
        self._postponed: Final[dict[NodeId, ReadEntries | ReadChunk]] = {}
        """The latest read for each peer, if it waits for the repair of damaged storage or for the end of a hold."""
        self._hold = NO_HOLD
        self._given_last_chunk: Final[set[NodeId]] = set()
        """The peers whose replicator may be able to complete a transfer without another read."""
        self._is_full = False
        self._is_moving = False
        """True if a `Flush` is queued that will write the next step of pending changes to the stored snapshot."""

    @override
    def on_receive(self, message: LogStoreMessage) -> None:  # noqa: C901  # a case for each kind of message
        """Handle a write, a read or a flush."""
        match message:
            case Append():
                self._append(message)
            case Flush():
                self._flush(message)
            case Acknowledge():
                self._acknowledge(message)
            case SaveHardState():
                self._save_hard_state(message)
            case SaveDisk():
                self._save_disk(message)
            case SaveMembers():
                self._save_members(message)
            case Truncate():
                self._truncate(message)
            case SaveSnapshot() | StoreChunk() | DropChunks() | AdvanceRepair() | HoldSnapshots():
                self._snapshot(message)
            case ReadEntries() | ReadChunk():
                self._read_or_postpone(message)
            case DiskSpaceSampled():
                self._snapshots.note_free_space(message.free_bytes)
                self._move_on()
            case _:
                assert_never(message)

    def _save_hard_state(self, message: SaveHardState) -> None:
        self._storage.save_hard_state(message.term, message.voted_for)
        self._report_later(message)

    def _save_disk(self, message: SaveDisk) -> None:
        self._storage.save_disk(message.replica, message.disk)
        self._report_later(message)

    def _save_members(self, message: SaveMembers) -> None:
        self._storage.save_members(message.members)
        self._report_later(message)

    def _append(self, message: Append) -> None:
        if message.after != self._storage.last_index():
            raise AssertionError("the entries to append do not start at the end of the stored log")
        self._snapshots.log_size.appended(message.after, message.entries, self._storage.first_index())
        self._storage.append(message.entries)
        self._report_later(message)

    def _truncate(self, message: Truncate) -> None:
        last = self._storage.last_index()
        if message.after >= last:
            raise AssertionError("the stored log has no entries after the truncation point")
        self._storage.truncate(message.after)
        self._audit.info("log.truncated", after=message.after, last=last)

    def _snapshot(self, message: SaveSnapshot | StoreChunk | DropChunks | AdvanceRepair | HoldSnapshots) -> None:
        """Handle a request to update, repair or hold the snapshot, or to store or discard its chunks.

        The acknowledgement of a leader's snapshot is queued after its last chunk, so it leaves once that is durable.
        """
        match message:
            case SaveSnapshot():
                self._snapshots.save(message)
            case StoreChunk():
                self._store(message)
            case DropChunks():
                self._snapshots.drop_chunks()
                self._myself.tell(Flush(moves_on=False))
            case AdvanceRepair():
                self._snapshots.restart_transfers()
                self._sync()
                self._retry_postponed()
            case HoldSnapshots():
                self._hold_snapshots(message)
            case _:
                assert_never(message)
        self._move_on()

    def _store(self, message: StoreChunk) -> None:
        """Store a chunk of the leader's snapshot. Chunks are synced as they come, to keep the final sync short."""
        if self._snapshots.store(message.chunk):
            if message.chunk.done:
                self._report_later(message)
            else:
                self._myself.tell(Flush(moves_on=False))

    def _move_on(self) -> None:
        """Write one step of the pending snapshot changes in a transaction of its own, and schedule the next step.

        Earlier writes do not wait for a step, and later ones wait for one step at most. Steps continue while the disk
        is full and become durable once there is space; otherwise the log would stay long until the next write.
        """
        if self._is_moving or not self._snapshots.can_move_on:
            return
        self._sync()
        self._snapshots.move_on()
        self._sync()
        if self._snapshots.can_move_on:
            self._is_moving = True
            self._myself.tell(Flush(moves_on=True))

    def _acknowledge(self, message: Acknowledge) -> None:
        """Send a reply once all earlier writes are durable, or at once if none is pending."""
        if self._is_full:
            self._myself.tell(Flush(moves_on=False))
        if self._is_full and len(self._unreported) >= UNREPORTED_MAX:
            return
        self._unreported.append(message)
        if len(self._unreported) == 1 and not self._is_full:
            self._report_all()

    def _report_later(self, message: SaveHardState | SaveDisk | SaveMembers | Append | StoreChunk) -> None:
        """Report a write after the next group commit, or at once if the storage needs no sync."""
        self._unreported.append(message)
        if not self._storage.needs_sync():
            self._report_all()
        elif len(self._unreported) == 1 or self._is_full:
            self._myself.tell(Flush(moves_on=False))

    def _flush(self, message: Flush) -> None:
        self._is_moving = self._is_moving and not message.moves_on
        self._sync()
        self._move_on()

    def _sync(self) -> None:
        """Sync pending writes and send their reports in order. If the disk is full, they stay pending."""
        if self._storage.needs_sync():
            try:
                self._storage.sync()
            except DiskFullError as error:
                self._note_disk_full(str(error))
                return
            if self._is_full:
                self._is_full = False
                self._audit.info("storage.has_room")
            self._report_all()

    def _note_disk_full(self, error: str) -> None:
        """Audit a full disk once. No write is acknowledged meanwhile, so a leader will step down."""
        if not self._is_full:
            self._is_full = True
            self._audit.error("storage.full", error=error)

    def _report_all(self) -> None:
        unreported, self._unreported = self._unreported, []
        for message in unreported:
            match message:
                case Append():
                    self._report_append(message)
                case Acknowledge():
                    self._datagrams.send(message.reply)
                case SaveHardState():
                    self._report_hard_state(message)
                case SaveDisk() | SaveMembers() | StoreChunk():
                    pass
                case _:
                    assert_never(message)

    def _report_hard_state(self, message: SaveHardState) -> None:
        last = self._storage.last_index()
        saved = HardStateSaved(
            term=message.term,
            voted_for=message.voted_for,
            last_log_index=last,
            last_log_term=self._storage.term_at(last),
        )
        self._consensus.tell(saved)

    def _report_append(self, message: Append) -> None:
        if not message.report:
            return
        last = self._storage.last_index()
        last_term = self._storage.term_at(last)
        self._consensus.tell(Appended(term=message.term, last_log_index=last, last_log_term=last_term))

    def _retry_postponed(self) -> None:
        for read in tuple(self._postponed.values()):
            self._read_or_postpone(read)

    def _hold_snapshots(self, message: HoldSnapshots) -> None:
        self._hold = message
        for peer in filter(self._is_held_from, sorted(self._given_last_chunk)):
            self._given_last_chunk.remove(peer)
            self._replicators[peer].tell(RecallSnapshot())
        self._retry_postponed()

    def _is_held_from(self, peer: NodeId) -> bool:
        return self._hold.from_all or peer in self._hold.peers

    def _read_or_postpone(self, message: ReadEntries | ReadChunk) -> None:
        self._postponed.pop(message.peer, None)
        if self._is_held_from(message.peer) and (
            isinstance(message, ReadChunk) or message.first < self._storage.first_index()
        ):
            self._postponed[message.peer] = message
            return
        try:
            if isinstance(message, ReadEntries):
                self._read(message)
            else:
                self._send_chunk(message.peer, message.term, self._snapshots.part(message))
                self._move_on()
        except RepairPendingError:
            self._postponed[message.peer] = message

    def _read(self, message: ReadEntries) -> None:
        """Read entries for a replicator, or the first snapshot chunk if they are discarded or much larger than it.

        A request beyond the end of the log is from an earlier term and is dropped.
        """
        if message.first > self._storage.last_index() + 1:
            return
        may_choose = message.first == message.needed and not self._is_held_from(message.peer)  # nothing is in flight
        if message.first < self._storage.first_index() or (
            may_choose and self._snapshots.is_cheaper_than_log(message.peer, message.first)
        ):
            self._send_chunk(message.peer, message.term, self._snapshots.first_chunk(message.peer, message.bytes_max))
            self._move_on()
            return
        self._snapshots.note_entries_read(message.peer, message.needed)
        entries = self._storage.read(message.first, message.count_max)
        read = EntriesRead(
            term=message.term,
            first=message.first,
            entries=fitting(entries, message.bytes_max),
        )
        self._replicators[message.peer].tell(read)

    def _send_chunk(self, peer: NodeId, term: Term, chunk: Chunk) -> None:
        if chunk.done:
            self._given_last_chunk.add(peer)
        self._replicators[peer].tell(ChunkRead(term=term, chunk=chunk))
