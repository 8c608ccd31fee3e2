"""The archiver's background work: base backups and housekeeping. The log is followed meanwhile, because a node
compacts it faster than a large backup is sent.
"""

import threading
from collections.abc import Callable
from contextlib import closing
from typing import Final, NamedTuple

import msgspec

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from server.backup.format import BackupError, encode_blocks
from server.backup.key_count import KeyCounter
from typed_raft.admin.backup import describe_backup, open_backup
from typed_raft.admin.node_client import NodeClient
from typed_raft.archive.catalog import Catalog, Origin
from typed_raft.archive.files import Base, BaseHead, base_name, base_rows
from typed_raft.archive.housekeeping import Housekeeper
from typed_raft.archive.inventory import Inventory
from typed_raft.archive.options import ArchiveOptions
from typed_raft.archive.quarantines import marker_name, record_quarantine, suspicion
from typed_raft.archive.source import Members, cluster_time_ms
from typed_raft.archive.store import File, NameTakenError
from typed_raft.archive.times import time_text
from util.log_message import LogMessage

HOUSEKEEPING_S: Final = 600.0
RETRY_S: Final = (1.0, 600.0)
"""The first and the longest pause in seconds after a failed base backup. Each further failure doubles it."""

PAUSE_FACTOR: Final = 3
"""Minimum pause after a base backup, as a multiple of its duration, so that repeated gaps cannot occupy a node."""


class Progress(NamedTuple):
    """The state of the log's archiving: the node in use, the latest segment, and the last cluster time read.

    The log has no gap since the entry `since`. `read_at_s` is the monotonic time at which `now_ms` was read.
    """

    address: HostPort
    node: str
    origin: Origin
    number: int
    since: int
    now_ms: int
    read_at_s: float
    last_index: int
    """The last entry that is stored."""


class BaseKeeper:
    """Keeps a recent base backup from which the archived log continues.

    `run` and `step` are for its thread, and `watch` is for another, since a base backup can take hours.
    """

    def __init__(self, options: ArchiveOptions, catalog: Catalog, log: Callable[[LogMessage], None]) -> None:
        self._options: Final = options
        self._log: Final = log
        self._housekeeper: Final = Housekeeper(options, catalog, log)
        self._checked_index = 0
        self._inventory: Final = Inventory(options, log, max((each.number for each in catalog.problems), default=0))
        self._bases = tuple(catalog.bases)
        self._numbers = {*(catalog.latest.bases if catalog.latest else ()), *(each.number for each in catalog.bases)}
        """The numbers of all base backups, including lost ones, which stay required until they would be pruned."""
        self._unverified = max(catalog.bases, key=lambda each: each.number, default=None)
        """The latest base backup of an earlier run, until it was read once."""
        self._quarantined = self._recorded = catalog.headers.quarantined
        """The nodes that were ever seen quarantined, and those of them that the archive records."""
        self._members = frozenset[str]()
        self._is_health_unknown = False
        self._progress: Progress | None = None
        self._has_progressed: Final = threading.Event()
        self._is_stopped = False
        self.failures = 0
        """The number of base backups that have failed in a row, while one is due."""
        self._retry_s = RETRY_S[0]
        self._base_at = self._housekeeping_at = float("-inf")
        """The monotonic times before which no base backup, and no housekeeping, begins."""

    def update(self, progress: Progress) -> None:
        """Note the log's progress, which may make a base backup due."""
        self._progress = progress
        self._has_progressed.set()

    def note_members(self, members: Members) -> None:
        """Record each new quarantine in the archive. After a failure, the next call tries again."""
        if members.health_error and not self._is_health_unknown:
            text = f"{members.health_error} Archiving continues, but notices no quarantine of a node."
            self._log(LogMessage("warning", "archive.health_unknown", text))
        self._members, self._is_health_unknown = frozenset(members.addresses), bool(members.health_error)
        self._quarantined |= members.quarantined
        for node in sorted(self._quarantined - self._recorded) if self._bases else ():
            if node not in self._members and not any(suspicion(each, {node}) for each in self._bases):
                continue
            try:
                record_quarantine(self._options.store, node)
            except BackupError as error:
                self._log(LogMessage("error", "archive.write_failed", f"{error} Retrying every second."))
            else:
                self._recorded |= {node}
                text = f"Node {node} is quarantined. Its base backups may hold wrong values, and are no longer used."
                self._log(LogMessage("warning", "archive.node_quarantined", text, member=node))

    def stop(self) -> None:
        """Make `run` return, and abandon a base backup that is in progress."""
        self._is_stopped = True
        self._has_progressed.set()

    @property
    def unusable_up_to(self) -> int:
        """The number of the latest file that is damaged, lost or in cold storage."""
        return max(self._housekeeper.damaged_up_to, self._inventory.lost_up_to)

    @property
    def checked_at(self) -> float | None:
        """The monotonic time of the latest check for lost files, if there was one."""
        return self._inventory.listed_at

    def latest(self, since: int) -> Base | None:
        """Return the latest base backup that the intact log since the entry `since` continues."""
        return max(self._usable(since), key=lambda each: each.number, default=None)

    def restorable_since_ms(self, since: int) -> int | None:
        """Return the time of the earliest such base backup that is not about to be pruned."""
        usable = sorted(self._usable(since), key=lambda each: each.number)
        kept = [each for each in usable if each.number >= self._housekeeper.oldest] or usable
        return kept[0].unix_ms if kept else None

    def _usable(self, since: int) -> list[Base]:
        trusted = (each for each in self._bases if not suspicion(each, self._quarantined))
        return [each for each in trusted if each.head.index >= since and each.number > self.unusable_up_to]

    def watch(self) -> None:
        """Check that the files still exist, if that is due. A failure is logged."""
        progress = self._progress
        if progress is not None and self._inventory.is_due(is_idle=progress.last_index == self._checked_index):
            self._checked_index = progress.last_index
            self.check_files(progress.number)

    def check_files(self, number: int) -> bool:
        """Check now that the files up to the segment `number` exist. Return False if they cannot be listed."""
        try:
            self._inventory.check(number, self.required(), lambda: self._housekeeper.oldest)
        except BackupError as error:
            self._log(LogMessage("warning", "archive.check_failed", f"Cannot check the archive's files: {error}"))
            return False
        return True

    def required(self) -> tuple[int, ...]:
        """Return the numbers of the base backups that `--keep` requires."""
        return tuple(sorted(each for each in self._numbers if each >= self._housekeeper.oldest))

    def run(self) -> None:
        """Work on the calling thread, after each `update`."""
        while self._has_progressed.wait() and not self._is_stopped:
            self._has_progressed.clear()
            self.step()

    def step(self) -> None:
        """Do the work that is due. Failures are logged, and retried later."""
        monotonic = self._options.monotonic
        if self._progress is None:
            return
        if not self._is_due(self._progress):
            self.failures = 0
        elif monotonic() >= self._base_at:
            self._try_base(self._progress)
        if monotonic() >= self._housekeeping_at and not self._is_stopped:
            self._housekeeping_at = monotonic() + HOUSEKEEPING_S
            try:
                self._tidy(self._progress)
            except BackupError as error:
                self._log(LogMessage("error", "archive.housekeeping_failed", f"Cannot tidy the archive: {error}"))

    def _tidy(self, progress: Progress) -> None:
        housekeeper = self._housekeeper
        if self._unverified is not None:
            housekeeper.is_damaged(self._unverified.number, base_rows(self._unverified.path))
            self._unverified = None
        before = housekeeper.catalog
        try:
            housekeeper.tidy(progress.now_ms, progress.read_at_s)
        finally:
            if housekeeper.catalog is not before:
                self._bases = tuple(housekeeper.catalog.bases)
                self._numbers = {*self.required(), *(each.number for each in self._bases)}

    def _is_due(self, progress: Progress) -> bool:
        if progress.number in self._numbers or progress.number <= self.unusable_up_to:
            return False  # its name is taken, or it would be as useless as the last
        latest = self.latest(progress.since)
        if latest is None:
            return True
        if progress.node in self._members and latest.head.node not in {"", *self._members}:
            return True  # that node may have been removed for a fault that no comparison has found
        # A base backup from the future was taken while the clock was ahead.
        return abs(progress.now_ms - latest.unix_ms) >= 1000 * self._options.base_every_s

    def _try_base(self, progress: Progress) -> None:
        began, pause_s = self._options.monotonic(), 0.0
        try:
            self._bases = (*self._bases, self._take_base(progress))
            self._numbers = {*self._numbers, progress.number}
            self._retry_s, self.failures = RETRY_S[0], 0
            if len(self._bases) > 1:
                self._housekeeping_at = began
        except (BackupError, ClusterError) as error:
            if self._is_stopped:
                return
            if isinstance(error, NameTakenError):  # the reply to an attempt was lost: housekeeping finds the file
                self._housekeeping_at = began
            self.failures += 1
            pause_s, self._retry_s = self._retry_s, min(2 * self._retry_s, RETRY_S[1])
            text = f"The base backup failed, and will be retried: {error}"
            self._log(LogMessage("warning", "archive.base_failed", text))
        ended = self._options.monotonic()
        self._base_at = ended + max(pause_s, min(PAUSE_FACTOR * (ended - began), RETRY_S[1]))

    def _take_base(self, progress: Progress) -> Base:
        address, access, store = progress.address, self._options.access, self._options.store
        if progress.node in self._quarantined:
            marker = store.describe(marker_name(progress.node))
            raise ClusterError(f"{address} was quarantined. Replace it, or delete {marker} and restart the archiver.")
        name, keys = base_name(progress.number), KeyCounter()
        with store.create(name, f"the backup from {address}") as write, open_backup(address, access) as reader:
            if reader.head.cluster != progress.origin.cluster:
                raise ClusterError(f"{address} belongs to another cluster.")
            # The header has arrived, so the backup contains nothing that is later than the time that is read now.
            with closing(NodeClient(address, access)) as client:
                unix_ms = cluster_time_ms(client, address)
            fields = msgspec.structs.asdict(reader.head)
            fields["taken_at"] = time_text(unix_ms)
            head = BaseHead(**fields, archive=progress.origin.archive, node=progress.node)
            for piece in encode_blocks("backup", head, keys.among(reader.rows())):
                if self._is_stopped:
                    raise BackupError("The archiver is stopping.")
                write(piece)
        path = File(store, name, reader.bytes, unix_ms)
        text = f"Wrote {path}: {describe_backup(head, keys, reader.bytes)}."
        self._log(LogMessage("info", "archive.base_written", text, path=str(path), index=head.index))
        return Base(path, progress.number, head, unix_ms)
