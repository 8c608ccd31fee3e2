"""The I/O interfaces (ports) that actors use: network, timers and storage."""

from typing import Protocol, runtime_checkable

from messages.entry import Entry
from messages.ids import DiskId, Instant, LogIndex, NodeId, Term
from messages.snapshot import Change, Record
from messages.wire import ClientReply, Outbound


class Datagrams(Protocol):
    """The outbound transport to peers and clients. Messages may be lost, duplicated or reordered."""

    def send(self, message: Outbound, /) -> None:
        """Send one message, best effort. Never blocks and never raises."""


class Clients(Protocol):
    """The outbound transport to clients. It is the `Datagrams` port if clients use the same network as replicas."""

    def send(self, message: ClientReply, /) -> None:
        """Send a reply to a client, best effort. Never blocks and never raises."""


class Timer(Protocol):
    """A one-shot timer that sends `TimerFired` to its owner when it fires."""

    def set(self, due: Instant, epoch: int) -> None:
        """Fire at or soon after `due`, with `epoch`. This cancels the previous setting, unless that has fired."""


class DiskFullError(OSError):
    """A sync failed because the disk is full. Nothing was changed, and `sync` may be retried."""


class RepairPendingError(DiskFullError):
    """A read or a sync must wait for the repair of damaged storage. As on a full disk, it may be retried."""


class Storage(Protocol):
    """Storage for the log, the hard state (term and vote) and the snapshot. Writes are durable once `sync` returns.

    Writes can be read back at once, durable or not. The snapshot covers all entries before the first retained one, and
    may overlap the log (Raft §7).
    """

    def save_hard_state(self, term: Term, voted_for: NodeId | None) -> None:
        """Write the current term and vote."""

    def save_disk(self, replica: NodeId, disk: DiskId) -> None:
        """Write the disk id of `replica`."""

    def save_members(self, members: tuple[NodeId, ...]) -> None:
        """Write the ids of the cluster members, including this replica."""

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Append entries at the end of the log."""

    def truncate(self, after: LogIndex) -> None:
        """Delete all entries after index `after`."""

    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Apply `changes` to the snapshot, which then ends at `last_included`, and discard the entries before `first`.

        `last_included` is in the log, after the previous snapshot, and `first` is at most `last_included + 1`. A change
        to None deletes the record, if it exists.
        """

    def stage_records(self, offset: int, records: tuple[Record, ...]) -> None:
        """Stage records of an incoming snapshot, starting at record number `offset`. Offset 0 discards earlier ones.

        Staging is only an optimization: staged records cannot be read, and `install_snapshot` passes all records again.
        It never uses space that other writes need, so it cannot make a `sync` fail with a full disk.
        """

    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Replace the snapshot with `records`, which end at `last_included` in `term`, and empty the log."""

    def needs_sync(self) -> bool:
        """Return True if any write is not durable yet."""

    def sync(self) -> None:
        """Make all writes durable, atomically. Only `save_snapshot` changes may be deferred if the disk is full.

        Raises DiskFullError if the disk is full and nothing was written. After any other OSError it is unknown what is
        durable, and the replica must stop.
        """

    def first_index(self) -> LogIndex:
        """Return the index of the first retained entry, or the last index plus one if the log is empty."""

    def last_index(self) -> LogIndex:
        """Return the index of the last entry, in the log or covered by the snapshot; 0 if there is none."""

    def snapshot_index(self) -> LogIndex:
        """Return the snapshot's last included index, or 0 if there is no snapshot."""

    def term_at(self, index: LogIndex) -> Term:
        """Return the term of a retained entry or of the snapshot's last included entry. Index 0 has term 0."""

    def read(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """Return up to `count_max` entries from `first` on, at least one if any exist. `first` must be retained."""

    def read_snapshot(self, offset: int, after: str, count_max: int) -> tuple[Record, ...]:
        """Return up to `count_max` snapshot records in name order, skipping the first `offset`.

        Members of one collection may be in another fixed order if some have long names (`is_long_name`).
        `after` is the name of the last skipped record. The result is empty only at the end of the snapshot. After an
        OSError from this method or from `read`, other than RepairPendingError, the replica must stop.
        """


@runtime_checkable
class SizedStorage(Protocol):
    """An optional addition to `Storage`. Without it, a follower gets the snapshot only if the log lacks its entries."""

    def snapshot_size(self) -> int | None:
        """Return the total length of the names and contents in the snapshot; None if it is unknown."""


def snapshot_size(storage: Storage) -> int | None:
    """Return the size of the snapshot in `storage`; None if it is unknown."""
    return storage.snapshot_size() if isinstance(storage, SizedStorage) else None
