"""Messages to the log store actor. Its replies are defined in `consensus` and `replicator`."""

from dataclasses import dataclass
from typing import Final, TypeAlias

from messages.entry import Entry
from messages.ids import DiskId, LogIndex, NodeId, Term
from messages.message import Message
from messages.snapshot import Change, Chunk
from messages.wire import AppendAccepted, RegisterDiskReply, VoteReply


@dataclass(frozen=True, slots=True, kw_only=True)
class SaveHardState(Message):
    """A request to persist the term and the vote (Raft Figure 2, 'Persistent state'), confirmed by `HardStateSaved`."""

    term: Term
    voted_for: NodeId | None


@dataclass(frozen=True, slots=True, kw_only=True)
class SaveDisk(Message):
    """A request to record durably that `replica` keeps its persistent state on `disk`; not confirmed."""

    replica: NodeId
    disk: DiskId


@dataclass(frozen=True, slots=True, kw_only=True)
class SaveMembers(Message):
    """A request to persist the cluster's `members`, including this replica; not confirmed."""

    members: tuple[NodeId, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Append(Message):
    """A request to persist `entries` after index `after`, the end of the log; with `report`, confirmed by `Appended`.

    A leader sets `report`, because its own log counts towards the majority. A follower uses `Acknowledge` instead, to
    reply to its leader.
    """

    term: Term
    after: LogIndex
    entries: tuple[Entry, ...]
    report: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Acknowledge(Message):
    """A request to send `reply` to a peer once all earlier writes are durable. Replies are sent in request order.

    So an acknowledgement never overtakes the write that it acknowledges, and a promise for an older term is never sent
    after one for a newer term (Raft Figure 2: 'updated on stable storage before responding').
    """

    reply: AppendAccepted | VoteReply | RegisterDiskReply


@dataclass(frozen=True, slots=True, kw_only=True)
class Truncate(Message):
    """A request to delete the entries after index `after`, which conflict with a newer leader's log (Raft §5.3)."""

    after: LogIndex


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadEntries(Message):
    """A request to send `peer`'s replicator the entries from `first` on: at least one, otherwise within both limits.

    If they were compacted, the first snapshot chunk is sent instead (Raft §7). `needed` is the first entry that the
    peer is not known to have: while the peer lags behind the snapshot, entries from there on may have to be read again.
    """

    peer: NodeId
    term: Term
    first: LogIndex
    needed: LogIndex
    count_max: int
    bytes_max: int


@dataclass(frozen=True, slots=True, kw_only=True)
class SaveSnapshot(Message):
    """A request to advance the snapshot to `last_included_index` by applying the `changes` since the last one (Raft
    §7).

    Sufficiently old entries are then compacted. It is not confirmed, and need not become durable soon.
    """

    last_included_index: LogIndex
    changes: tuple[Change, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreChunk(Message):
    """A request to store a chunk of the leader's snapshot; the last one replaces snapshot and log (Raft §7)."""

    chunk: Chunk


@dataclass(frozen=True, slots=True, kw_only=True)
class DropChunks(Message):
    """A request to discard the stored chunks of a snapshot whose transfer was abandoned."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReadChunk(Message):
    """A request to send `peer`'s replicator the next snapshot chunk, after `offset` records, the last named `after`.

    The first chunk is sent instead if `after` is empty, or if the snapshot is no longer the one at
    `last_included_index`.
    """

    peer: NodeId
    term: Term
    last_included_index: LogIndex
    offset: int
    after: str
    bytes_max: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Flush(Message):
    """The log store's message to itself, queued after all pending writes: sync them together and confirm them.

    `moves_on` marks a flush that was queued to write the next step of deferred changes into the snapshot.
    """

    moves_on: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class AdvanceRepair(Message):
    """A request, while damaged storage is being replaced and once afterwards, to write and read what has waited.

    Snapshot transfers start over, because the new snapshot lacks the deleted records that the old one still had.
    """


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldSnapshots(Message):
    """A request to send the snapshot to none of `peers`, or to no peer at all. It replaces the previous request.

    Such a peer gets the log as long as that is retained, and otherwise waits.
    """

    from_all: bool
    peers: tuple[NodeId, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskSpaceSampled(Message):
    """The free disk space, which limits the log that is kept for a snapshot transfer; None if it is unknown."""

    free_bytes: int | None


NO_HOLD: Final = HoldSnapshots(from_all=False, peers=())

LogStoreMessage: TypeAlias = (
    SaveHardState
    | SaveDisk
    | SaveMembers
    | Append
    | Acknowledge
    | Truncate
    | SaveSnapshot
    | StoreChunk
    | DropChunks
    | ReadEntries
    | ReadChunk
    | Flush
    | AdvanceRepair
    | HoldSnapshots
    | DiskSpaceSampled
)
