"""Wrappers for the datagram, timer and storage ports, which record each call and delegate it to the real port."""

from functools import partial
from typing import Final, Protocol

from actors.ports import DiskFullError, Storage, Timer, snapshot_size
from messages.entry import Entry
from messages.ids import DiskId, Instant, LogIndex, NodeId, Term
from messages.snapshot import Change, Record
from messages.wire import Outbound
from recording.recorder import Recorder


class Network(Protocol):
    """A sender of datagrams that carry the node's logical clock."""

    def transmit(self, message: Outbound, stamp: int) -> None:
        """Send one datagram with the logical time `stamp`. Delivery is not guaranteed."""


class RecordingDatagrams:
    """A `Datagrams` port that records each datagram before sending it."""

    def __init__(self, network: Network, recorder: Recorder) -> None:
        self._network: Final = network
        self._recorder: Final = recorder
        self._clock: Final = recorder.logical_clock

    def send(self, message: Outbound, /) -> None:
        """Record and send a datagram. Under the clock's lock, the record gets the datagram's stamp, and is in order."""
        with self._clock.lock:
            stamp = self._clock.tick()
            self._recorder.did("datagrams", "send", message)
        self._network.transmit(message, stamp)


class RecordingTimer:
    """A `Timer` port that records each `set` call. Timer expiry is recorded as a message to the timer's owner."""

    def __init__(self, timer: Timer, recorder: Recorder) -> None:
        self._timer: Final = timer
        self._recorder: Final = recorder

    def set(self, due: Instant, epoch: int) -> None:
        """Record the call, and set the timer to fire at `due`."""
        self._recorder.did("timer", "set", {"due": due, "epoch": epoch})
        self._timer.set(due, epoch)


class RecordingStorage:
    """A `Storage` port that records each write in the audit trail and passes it on to the real storage.

    Reads are not recorded. Neither is the staging of incoming snapshot records, since no actor depends on it.
    """

    def __init__(self, storage: Storage, recorder: Recorder) -> None:
        self._storage: Final = storage
        self._recorder: Final = recorder
        self.needs_sync: Final = storage.needs_sync
        self.first_index: Final = storage.first_index
        self.last_index: Final = storage.last_index
        self.snapshot_index: Final = storage.snapshot_index
        self.snapshot_size: Final = partial(snapshot_size, storage)
        self.term_at: Final = storage.term_at
        self.read: Final = storage.read
        self.read_snapshot: Final = storage.read_snapshot
        self.stage_records: Final = storage.stage_records

    def save_hard_state(self, term: Term, voted_for: NodeId | None) -> None:
        """Record and write the current term and vote."""
        self._recorder.did("storage", "save_hard_state", {"term": term, "voted_for": voted_for})
        self._storage.save_hard_state(term, voted_for)

    def save_disk(self, replica: NodeId, disk: DiskId) -> None:
        """Record and write the disk ID of a replica."""
        self._recorder.did("storage", "save_disk", {"replica": replica, "disk": disk})
        self._storage.save_disk(replica, disk)

    def save_members(self, members: tuple[NodeId, ...]) -> None:
        """Record and write the cluster membership."""
        self._recorder.did("storage", "save_members", {"members": members})
        self._storage.save_members(members)

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Record and append log entries."""
        self._recorder.did("storage", "append", {"entries": entries})
        self._storage.append(entries)

    def truncate(self, after: LogIndex) -> None:
        """Record the call, and delete all log entries after index `after`."""
        self._recorder.did("storage", "truncate", {"after": after})
        self._storage.truncate(after)

    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Record the call, apply `changes` to the snapshot, and delete the log entries before `first`."""
        self._recorder.did(
            "storage", "save_snapshot", {"last_included": last_included, "changes": changes, "first": first}
        )
        self._storage.save_snapshot(last_included, changes, first)

    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Record the call, and replace the stored snapshot and log with this snapshot and an empty log."""
        self._recorder.did(
            "storage", "install_snapshot", {"last_included": last_included, "term": term, "records": records}
        )
        self._storage.install_snapshot(last_included, term, records)

    def sync(self) -> None:
        """Make all writes durable, and only then record the sync. A failure is recorded as `sync_failed`."""
        try:
            self._storage.sync()
        except OSError as error:
            failed = {"full": isinstance(error, DiskFullError), "reason": str(error)}
            self._recorder.did("storage", "sync_failed", failed)
            raise
        self._recorder.did("storage", "sync", {})
