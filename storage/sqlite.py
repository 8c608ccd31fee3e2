"""A log store's storage in a SQLite database: what was synced outlives the process, and the machine's power."""

from collections.abc import Collection, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final, Self

from actors.ports import DiskFullError
from actors.snapshot import configuration_in
from messages.consensus import Restored, RestoredChunk
from messages.entry import Entry, version_in
from messages.ids import DiskId, LogIndex, NodeId, Term
from messages.members import version_of
from messages.snapshot import Change, Record
from storage.checksum import RecordsChecksum
from storage.disk_space import has_free_space, is_out_of_space
from storage.errors import StorageError
from storage.load import load_durable_state
from storage.log import Log
from storage.migrate_records import migrate_records_table
from storage.opening import Connect, OpenDirectory, connect_for_writing, open_directory
from storage.row_reader import RowReader
from storage.rows import State
from storage.schema import VERSION
from storage.snapshot import Snapshot
from storage.snapshot_staging import Staging
from storage.transactions import Transactions

_IDENTIFY: Final = "UPDATE identity SET replica = ?, members = ?, disk = ?, checksum = ?"
SNAPSHOT_RETRY_TRANSACTIONS: Final = 64
"""A snapshot that found no room is tried again after so many transactions: it may take a while to find out."""


class SqliteStorage:
    """Implements the Storage port. What is written waits in memory, and `sync` makes one transaction of it.

    `commits` and `entries_committed` count what this process committed: how well commits are shared (group commit).
    """

    def __init__(self, place: OpenDirectory) -> None:
        """Made by `open`."""
        self._place: Final = place
        self._connection: Final = place.connection
        self._transactions: Final = Transactions(place)
        migrate_records_table(place, self._transactions)
        self._stored: Final = RowReader(place.connection, place.directory)
        self._log: Final = Log(self._stored, place.state, place.term_runs)
        self._staging: Final = Staging(place.connection)
        self._snapshot: Final = Snapshot(self._stored, place.state, self._staging)
        self._hard_state: tuple[Term, NodeId | None] = (place.state.term, place.state.voted_for)
        self._disks: Final = dict(place.state.disks)
        self._identity = self._durable_identity = place.identity
        self._is_dirty = False
        self._has_staged = False
        self._entries_committed = 0
        self._snapshot_delay = 0
        """So many transactions will do without the changes of the snapshot."""

    @classmethod
    def open(
        cls,
        directory: Path,
        *,
        me: NodeId,
        cluster: Collection[NodeId] | None,
        connect: Connect = connect_for_writing,
        version: int = VERSION,
    ) -> Self:
        """Open what replica `me` keeps under `directory`, or begin anew; `cluster` names all replicas, `me` or not.

        With None, they are those that the directory knows (`members`): they may have been replaced.

        Raises StorageError with one sentence: it is in use, somebody else's, damaged (DamageError) or not to be used.
        """
        members = None if cluster is None else tuple(sorted({me, *cluster}))
        place = open_directory(directory / me, me, members, connect, version)
        try:
            return cls(place)
        except StorageError:
            place.close()
            raise

    @property
    def members(self) -> tuple[NodeId, ...]:
        """Who belongs to the cluster, this replica included, in the order of their names."""
        return self._identity.members

    @property
    def commits(self) -> int:
        """How many transactions this process committed."""
        return self._transactions.commits

    @property
    def entries_committed(self) -> int:
        """How many entries were in them."""
        return self._entries_committed

    def restored(self, chunk: int = 1000) -> Iterator[RestoredChunk | Restored]:
        """What is durable, at most `chunk` records or entries a part, verified one by one; raises DamageError.

        Parts of the snapshot, if there is one, then of the log, of which there is at least one; it names the disk.
        """
        return load_durable_state(self._stored, self._transactions.durable, self._identity.disk, chunk)

    def save_hard_state(self, term: Term, voted_for: NodeId | None) -> None:
        """Write term and vote; terms never go back, and a vote is never changed within a term (Raft §5.2)."""
        old_term, old_vote = self._hard_state
        if term < old_term or (term == old_term and old_vote not in {None, voted_for}):
            raise AssertionError("hard state only advances")
        self._hard_state = (term, voted_for)
        self._is_dirty = True

    def save_disk(self, replica: NodeId, disk: DiskId) -> None:
        """Write which disk a replica has, once and for all."""
        if self._disks.setdefault(replica, disk) != disk:
            raise AssertionError("a replica that was met has one disk")
        self._is_dirty = True

    def save_members(self, members: tuple[NodeId, ...]) -> None:
        """Write who belongs to the cluster."""
        self._identity = replace(self._identity, members=tuple(sorted(members)))
        self._is_dirty = True

    def append(self, entries: tuple[Entry, ...]) -> None:
        """Write entries behind the last one."""
        self._log.append(entries)
        self._transactions.need(version_in(entries))
        self._is_dirty = True

    def truncate(self, after: LogIndex) -> None:
        """Drop every entry behind `after`."""
        if after < self._snapshot.index:
            raise AssertionError("what the snapshot includes is never truncated")
        self._log.truncate(after)
        self._is_dirty = True

    def save_snapshot(self, last_included: LogIndex, changes: tuple[Change, ...], first: LogIndex) -> None:
        """Change the snapshot to what it is behind the entry `last_included`; drop the entries before `first`."""
        if not self._snapshot.index < last_included <= self._log.last:
            raise AssertionError("snapshots move forward, within the log")
        if not self._log.first <= first <= last_included + 1:
            raise AssertionError("what is dropped is included in the snapshot")
        self._snapshot.save(last_included, self._log.term_at(last_included), changes)
        self._log.drop(first)
        self._is_dirty = True

    def stage_records(self, offset: int, records: tuple[Record, ...]) -> None:
        """Write records of a snapshot that is still coming, beside the one that is there, as far as there is room."""
        if not all(name for name, _ in records):
            raise AssertionError("records have names")
        self._staging.add(offset, records)
        self._has_staged = True

    def install_snapshot(self, last_included: LogIndex, term: Term, records: tuple[Record, ...]) -> None:
        """Begin anew with a snapshot whose last entry is of `term`, and an empty log."""
        if last_included <= self._snapshot.index:
            raise AssertionError("snapshots move forward")
        self._snapshot.install(last_included, term, records)
        if (configuration := configuration_in(records)) is not None:
            self._transactions.need(version_of(configuration))
        self._log.reset(last_included)
        self._is_dirty = True

    def needs_sync(self) -> bool:
        """Whether anything that was written is not durable yet."""
        return self._is_dirty or self._has_staged

    def first_index(self) -> LogIndex:
        """The index of the first entry that is kept; when there is none, one more than the last index."""
        return self._log.first

    def last_index(self) -> LogIndex:
        """The index of the last entry, kept or included in the snapshot; 0 when there was none."""
        return self._log.last

    def snapshot_index(self) -> LogIndex:
        """The index of the last entry that the snapshot includes, 0 when there is no snapshot."""
        return self._snapshot.index

    def term_at(self, index: LogIndex) -> Term:
        """The term of an entry that is kept, or that is the last which the snapshot includes; 0 at index 0."""
        return self._snapshot.term if index == self._snapshot.index else self._log.term_at(index)

    def read(self, first: LogIndex, count_max: int) -> tuple[Entry, ...]:
        """At most `count_max` entries from `first` on, fewer where they are long.

        Raises StorageError when they cannot be read.
        """
        return self._log.read(first, count_max)

    def read_snapshot(self, offset: int, after: str, count_max: int) -> tuple[Record, ...]:
        """At most `count_max` records behind the first `offset` ones, of which `after` is the last, by name.

        They are fewer where they are long. Raises StorageError when they cannot be read.
        """
        return self._snapshot.read(offset, after, count_max)

    def sync(self) -> None:
        """Commit all that was written; and then what was written aside, which nothing has to wait for.

        Where changes of the snapshot find no room, they wait, and nothing else does: the log says the same.
        Raises DiskFullError when there was no room: nothing changed, and all of it waits for the next `sync`. Raises
        StorageError after any other failure, now and ever after: after a failed fsync nobody knows what is durable, and
        another that succeeds proves nothing.
        """
        transactions = self._transactions
        transactions.check()
        if self._is_dirty:
            self._commit()
            self._is_dirty = False
        self._sync_staging()
        self._has_staged = False

    def close(self) -> None:
        """Let others use the directory; what was not synced is gone."""
        self._place.close()

    def _commit(self) -> None:
        """All but what is aside, and but the changes of the snapshot where there is no room for them."""
        if not (self._snapshot_delay and self._snapshot_can_wait):
            try:
                self._commit_all()
            except DiskFullError:
                if not self._snapshot_can_wait or not is_out_of_space(self._place.directory):
                    raise
                self._snapshot_delay = SNAPSHOT_RETRY_TRANSACTIONS
            else:
                return
        self._transactions.commit(self._write_all_but_snapshot)
        self._log_is_durable()
        self._snapshot_delay -= 1

    @property
    def _snapshot_can_wait(self) -> bool:
        """Whether it has changed, and the log that is in the database says all that it would."""
        return not self._snapshot.is_replaced and self._snapshot.index > self._transactions.durable.snapshot_index

    def _commit_all(self) -> None:
        transactions = self._transactions
        shrinks = self._log.first > transactions.durable.first_index
        removes = shrinks or self._log.is_truncated(transactions.durable) or self._snapshot.has_changed
        transactions.commit(self._write, shrinks=shrinks, removes=removes)
        self._log_is_durable()
        self._snapshot.committed(RecordsChecksum(transactions.durable.records, transactions.durable.records_checksum))
        self._snapshot_delay = 0

    def _log_is_durable(self) -> None:
        self._entries_committed += self._log.waiting
        self._log.committed()
        self._durable_identity = self._identity

    def _write_all_but_snapshot(self) -> tuple[State, int]:
        """Entries that it lets be dropped are kept."""
        durable = self._transactions.durable
        first, written = self._log.write(self._connection, durable, durable.first_index)
        self._write_identity()
        state = replace(
            self._state(first, RecordsChecksum(durable.records, durable.records_checksum)),
            snapshot_index=durable.snapshot_index,
            snapshot_term=durable.snapshot_term,
        )
        return state, written

    def _write(self) -> tuple[State, int]:
        """All but what is aside."""
        first, written = self._log.write(self._connection, self._transactions.durable, self._log.first)
        total, written_of_snapshot = self._snapshot.write(self._connection)
        self._write_identity()
        return self._state(first, total), written + written_of_snapshot

    def _write_identity(self) -> None:
        """Others may belong to the cluster than before."""
        if self._identity is not self._durable_identity:
            self._connection.execute(_IDENTIFY, self._identity.row())

    def _sync_staging(self) -> None:
        """Behind all else, and only while much room is left, for promises need some; otherwise it is given up."""
        staging = self._staging
        if staging.needs_write and not has_free_space(self._place.directory):
            staging.give_up(leave=False)
        if staging.needs_write:
            try:
                self._transactions.commit(self._write_staged)
            except DiskFullError:
                staging.give_up(leave=True)
            else:
                staging.committed()

    def _write_staged(self) -> tuple[State, int]:
        """Behind all else: nothing but what is aside has changed."""
        written = self._staging.write(self._connection)
        return replace(self._transactions.durable, transactions=self._transactions.durable.transactions + 1), written

    def _state(self, first: LogIndex, total: RecordsChecksum) -> State:
        """What the row of the table state will say."""
        term, voted_for = self._hard_state
        return State(
            term=term,
            voted_for=voted_for,
            first_index=first,
            last_index=self._log.last,
            snapshot_index=self._snapshot.index,
            snapshot_term=self._snapshot.term,
            records=total.records,
            records_checksum=total.checksum,
            transactions=self._transactions.durable.transactions + 1,
            disks=tuple(self._disks.items()),
        )
