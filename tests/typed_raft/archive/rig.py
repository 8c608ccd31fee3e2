"""An archiver and one node's real storage, connected without sockets or threads, in virtual time."""

import io
import os
from contextlib import closing, contextmanager
from pathlib import Path

from msgspec import UNSET

from actors.snapshots.records import TERM
from kvstore.executor import BatchExecutor
from kvstore.keyspace.records import is_transient
from kvstore.store.state import AppliedState
from messages.entry import Entry
from messages.kvstore.batch import Batch
from messages.kvstore.call import Call
from messages.leadership import VersionEnabled
from messages.versions import NEWEST
from protocol.archiving.log_protocol import LogRows
from protocol.net.address import HostPort
from server.backup.format import BackupReader
from server.backup.image import LogPosition, stream_backup
from server.backup.log_sender import LogSender
from storage import SqliteStorage
from storage.database.rows import entry_from
from typed_raft.admin.node_client import Access
from typed_raft.archive import bases
from typed_raft.archive.archiver import Archiver
from typed_raft.archive.local_store import LocalStore
from typed_raft.archive.options import ArchiveOptions
from typed_raft.archive.replay import recover_state
from typed_raft.archive.source import Fetched, Members

START_MS = 1_798_761_600_000
"""2027-01-01T00:00:00Z."""


class Node:
    """A cluster of one that also stands in for the archiver's `LogSource`. `states` has its records by log index."""

    address = HostPort(host="db1", port=7001)
    cluster = "c" * 32
    node = "0001"
    addresses = ()
    ancestors = ()
    quarantined = frozenset[str]()

    def __init__(self, directory: Path) -> None:
        self.directory = directory / "0001"
        self.storage = SqliteStorage.open(directory, me="0001", cluster=(), version=NEWEST)
        self.applied = AppliedState()
        self.states = {}
        self.now_ms, self.term = START_MS, 0
        self.error_ms = 0
        """The sum of the steps of its clock, `now_ms`."""
        self.ages_ms = []
        self.elect()

    @property
    def position(self) -> LogPosition:
        return LogPosition(index=self.applied.last_applied, term=self.applied.last_term)

    @property
    def true_s(self) -> float:
        return (self.now_ms - self.error_ms) / 1000

    def step_clock(self, seconds: float) -> None:
        self.now_ms += round(1000 * seconds)
        self.error_ms += round(1000 * seconds)

    def elect(self) -> None:
        self.term += 1
        self.storage.save_hard_state(self.term, None)
        self.commit(Entry(term=self.term))

    def run(self, *words: str, db: int = 0, has_time: bool = True) -> int:
        """Execute a command 100 ms after the last event, and return its entry's index."""
        self.now_ms += 100
        index, usable = self.applied.last_applied + 1, VersionEnabled(version=NEWEST)
        batch = BatchExecutor(self.applied.keyspace, index=index, now_ms=self.now_ms, usable=usable)
        batch.execute(Call(db=db, protocol=2, arguments=words))
        unix_ms = self.now_ms if has_time else UNSET
        self.commit(Entry(term=self.term, batch=Batch(changes=batch.for_log(), answers=(), unix_ms=unix_ms)))
        return index

    def commit(self, entry: Entry) -> None:
        self.storage.append((entry,))
        self.storage.sync()
        self.applied.apply(entry)
        records = self.applied.keyspace.records()
        self.states[self.applied.last_applied] = {name: content for name, content in records if not is_transient(name)}

    def compact(self) -> None:
        """Take a snapshot, and drop the whole log."""
        self.storage.save_snapshot(self.position.index, self.applied.take_changes(), self.position.index + 1)
        self.storage.sync()
        while self.storage.reclaim_space():
            pass

    def fetch(self, after) -> Fetched:
        *parts, end = LogSender(self.storage.stored_log).reply(after, self.position)
        entries = [entry_from(row) for part in parts if isinstance(part, LogRows) for row in part.rows]
        return Fetched(entries, end, self.now_ms, self.now_ms)

    def close(self) -> None:
        pass

    def members(self) -> Members:
        return Members({f"{n:04}": each for n, each in enumerate(self.addresses, int(self.node))}, self.quarantined)

    def report_age(self, age_ms: int, stored=None, coverage=None) -> None:
        self.stored, self.coverage = stored, coverage
        self.ages_ms.append(age_ms)

    @contextmanager
    def open_backup(self, _address, _access):
        data = b"".join(stream_backup(self.directory, "0.3.0", self.cluster, self.position))
        yield BackupReader(io.BytesIO(data), "The backup")


class TimedDirectory(LocalStore):
    """A directory whose files get their modification time from `clock`."""

    def __init__(self, directory: Path, clock) -> None:
        super().__init__(directory)
        self._clock = clock

    @contextmanager
    def create(self, name, subject):
        with super().create(name, subject) as write:
            yield write
        os.utime(self.directory / name, (self._clock(),) * 2)


def connect(monkeypatch, node) -> None:
    """Make base backups come from `node()`."""
    monkeypatch.setattr(bases, "open_backup", lambda *arguments: node().open_backup(*arguments))
    monkeypatch.setattr(bases, "NodeClient", lambda *_: io.BytesIO())
    monkeypatch.setattr(bases, "cluster_time_ms", lambda *_: node().now_ms)


def records_of(state) -> dict[str, str]:
    with closing(state.records()):
        records = {name.decode("latin-1"): content.decode("latin-1") for name, content in state.rows()}
    return {name: content for name, content in records.items() if not name.startswith(TERM)}


class Rig:
    """A node and its archive, which has a base backup."""

    def __init__(self, directory: Path, monkeypatch, *, keep_s: int = 86_400, base_every_s: int = 3600) -> None:
        self.node = Node(directory / "data")
        self.archive = directory / "archive"
        self.archive.mkdir()
        self.log, self.warnings = [], []
        self.wall_error_s = 0
        """The error of the clock of the archiver's machine."""
        self.options = ArchiveOptions(
            store=TimedDirectory(self.archive, self.wall_clock),
            addresses=(Node.address,),
            access=Access(),
            keep_s=keep_s,
            base_every_s=base_every_s,
            monotonic=lambda: self.node.true_s,
            wall_clock=self.wall_clock,
        )
        connect(monkeypatch, lambda: self.node)
        self.restart()
        self.tick()
        self.tick()

    def wall_clock(self) -> float:
        return self.node.true_s + self.wall_error_s

    def restart(self) -> None:
        self.archiver = Archiver(self.options, self.log.append)

    def tick(self, seconds: int = 1, *, with_bases: bool = True) -> None:
        """Let time pass, and the archiver catch up."""
        self.node.now_ms += 1000 * seconds
        while not self.archiver.step(self.node):
            pass
        self.archiver.bases.watch()
        if with_bases:
            self.archiver.bases.step()

    def state(self, target=None) -> dict[str, str]:
        return records_of(recover_state(self.archive, target, self.warnings.append))

    def files(self, pattern: str = "*") -> list[Path]:
        return sorted(self.archive.glob(pattern))

    def events(self) -> list[str]:
        return [message.event for message in self.log]
