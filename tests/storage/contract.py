"""A model of the contract of every durable storage, and the implementations that are tested against it.

A new implementation needs one more line in `FACTORIES`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol, TypeAlias

from actors.ports import Storage
from actors.storage import SyncedMemoryStorage
from messages.consensus import Restored, RestoredChunk
from messages.entry import Entry
from messages.ids import DiskId, LogIndex, NodeId, Term
from messages.snapshot import Chunk, Record
from messages.versions import JOURNALS
from simulator.virtual.world.disk import Disk
from simulator.virtual.world.disk_storage import DiskStorage
from storage import SqliteStorage
from storage.schema import VERSION
from tests.actors.samples import ME, PEERS

_NO_TERM: Final = Term(0)
_FIRST: Final = LogIndex(1)

Parts: TypeAlias = tuple[RestoredChunk | Restored, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Kept:
    """The whole contents of a storage, as a process restores them, except for the disk ID."""

    term: Term = _NO_TERM
    voted_for: NodeId | None = None
    first: LogIndex = _FIRST
    entries: tuple[Entry, ...] = ()
    disks: tuple[tuple[NodeId, DiskId], ...] = ()
    snapshot: tuple[LogIndex, Term] | None = None
    """The index and term of the last entry that the snapshot covers."""
    records: tuple[Record, ...] = ()
    """Sorted by name."""

    @property
    def last(self) -> int:
        """The index of the last entry."""
        return self.first + len(self.entries) - 1


NOTHING: Final = Kept()
"""The contents of a new replica's storage."""


class Factory(Protocol):
    """The durable state of one replica, which gives a storage to each of its successive processes."""

    def start(self) -> tuple[Storage, Parts]:
        """Crash the previous process and start another. Return its storage and the restored messages."""

    def end(self) -> None:
        """End the last process."""


class SqliteFactory:
    """A data directory."""

    version = VERSION

    def __init__(self, directory: Path) -> None:
        self._directory: Final = directory
        self._storage: SqliteStorage | None = None

    def start(self) -> tuple[Storage, Parts]:
        self.end()
        self._storage = SqliteStorage.open(self._directory, me=ME, cluster=PEERS, version=self.version)
        return self._storage, tuple(self._storage.restored(chunk=3))

    def end(self) -> None:
        if self._storage is not None:
            self._storage._place.close()  # as in a crash, which does not empty the journal


class JournalFactory(SqliteFactory):
    """A data directory with a journal."""

    version = JOURNALS


class SimulatedFactory:
    """The simulator's virtual disk."""

    def __init__(self, _: Path) -> None:
        self._disk: Final = Disk()

    def start(self) -> tuple[Storage, Parts]:
        return DiskStorage(self._disk), self._disk.restored()

    def end(self) -> None:
        """Do nothing."""


class Model(SyncedMemoryStorage):
    """The expected contents of a storage: all that was written, and the part that would survive a crash."""

    def __init__(self, durable: Kept = NOTHING) -> None:
        super().__init__()
        self._durable = durable
        self.restart()

    def sync(self) -> None:
        super().sync()
        self._durable = self.kept()

    def restart(self) -> Kept:
        """Restart from the durable state, and return it."""
        durable = self._durable
        self._first = durable.first
        self._entries = list(durable.entries)
        self._hard_state = (durable.term, durable.voted_for)
        self._disks = dict(durable.disks)
        self._snapshot_index, self._snapshot_term = durable.snapshot or (LogIndex(0), Term(0))
        self._records = dict(durable.records)
        self._names = None
        self._is_dirty = self._has_aside = False
        return durable

    def kept(self) -> Kept:
        """All that was written, durable or not."""
        term, voted_for = self._hard_state
        return Kept(
            term=term,
            voted_for=voted_for,
            first=self._first,
            entries=tuple(self._entries),
            disks=tuple(self._disks.items()),
            snapshot=(self._snapshot_index, self._snapshot_term) if self._snapshot_index else None,
            records=tuple(sorted(self._records.items())),
        )

    @property
    def term(self) -> Term:
        """The newest term of the hard state, the last entry and the snapshot."""
        last = self.last_index()
        return max(self._hard_state[0], self.term_at(last) if last else Term(0), self._snapshot_term)

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the snapshot's records."""
        return tuple(sorted(self._records))


class MemoryFactory:
    """The model itself, because the contract also holds for the in-memory storage."""

    def __init__(self, _: Path) -> None:
        self._model = Model()

    def start(self) -> tuple[Storage, Parts]:
        durable = self._model.restart()
        self._model = Model(durable)
        return self._model, tuple(parts_of(durable))

    def end(self) -> None:
        """Do nothing."""


FACTORIES: Final[Mapping[str, Callable[[Path], Factory]]] = {
    "journal": JournalFactory,
    "memory": MemoryFactory,
    "simulated": SimulatedFactory,
    "sqlite": SqliteFactory,
}


def parts_of(kept: Kept) -> Iterator[RestoredChunk | Restored]:
    """Return the restore messages, with one record or entry in each."""
    if kept.snapshot is not None:
        index, term = kept.snapshot
        for offset in range(max(len(kept.records), 1)):
            chunk = Chunk(
                last_included_index=index,
                last_included_term=term,
                offset=offset,
                records=kept.records[offset : offset + 1],
                done=offset + 1 >= len(kept.records),
            )
            yield RestoredChunk(chunk=chunk)
    for offset in range(max(len(kept.entries), 1)):
        yield Restored(
            term=kept.term,
            voted_for=kept.voted_for,
            first=LogIndex(kept.first + offset),
            entries=kept.entries[offset : offset + 1],
            disk=DiskId("memory"),
            disks=kept.disks,
        )


def joined(parts: Iterable[RestoredChunk | Restored]) -> Kept:
    """Join the restore messages, and check their order: the snapshot, then the log, without gaps."""
    whole = Model()
    is_snapshot_done, has_log = True, False
    for part in parts:
        if isinstance(part, RestoredChunk):
            assert not has_log, "the snapshot must come before the log"
            assert part.chunk.offset == len(whole.names), "snapshot chunks must be consecutive"
            is_snapshot_done = part.chunk.done
        else:
            assert is_snapshot_done, "the last snapshot chunk must be marked as done"
            assert not has_log or part.first == whole.last_index() + 1, "restored entries must be consecutive"
            has_log = True
        whole.restore(part)
    assert has_log, "there must be at least one restore message for the log"
    return whole.kept()


def entries_of(storage: Storage) -> tuple[Entry, ...]:
    """Return all retained entries."""
    return storage.read(storage.first_index(), storage.last_index() + 1)


def records_of(storage: Storage, count: int = 2) -> tuple[Record, ...]:
    """Return the whole snapshot, read in chunks of that many records and sorted by name."""
    records: list[Record] = []
    while part := storage.read_snapshot(len(records), records[-1][0] if records else "", count):
        assert len(part) <= count
        records += part
    assert len(dict(records)) == len(records), "a record was read twice"
    return tuple(sorted(records))
