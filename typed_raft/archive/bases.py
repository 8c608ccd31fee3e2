"""The archiver's background work: base backups and housekeeping. The log is followed meanwhile, because a node
compacts it faster than a large backup is sent.
"""

import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple, Never

import msgspec

from server.backup.format import BackupError, Row, encode_blocks
from server.backup.key_count import KeyCounter
from server.net.address import Address
from server.net.errors import ClusterError
from typed_raft.archive import maintenance
from typed_raft.archive.catalog import Base, Catalog
from typed_raft.archive.files import base_name, base_rows, segment_rows
from typed_raft.archive.source import cluster_time_ms
from typed_raft.archive.times import time_text
from typed_raft.cli.backup import describe_backup, open_backup, open_output
from typed_raft.cli.client import Access, NodeClient
from util.log_message import LogMessage

HOUSEKEEPING_S: Final = 600.0
RETRY_S: Final = (1.0, 600.0)
"""The first and the longest pause in seconds after a failed base backup. Each further failure doubles it."""

PAUSE_FACTOR: Final = 3
"""Minimum pause after a base backup, as a multiple of its duration, so that repeated gaps cannot occupy a node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ArchiveOptions:
    """The options of `typed-raft archive`."""

    directory: Path
    addresses: tuple[Address, ...]
    access: Access
    keep_s: int
    base_every_s: int


class Progress(NamedTuple):
    """The state of the log's archiving: the node in use, the latest segment, and the last cluster time read.

    The log has no gap since the entry `since`.
    """

    address: Address
    cluster: str
    number: int
    since: int
    now_ms: int


class BaseKeeper:
    """Keeps a recent base backup from which the archived log continues. `update` may be called from another thread."""

    def __init__(self, options: ArchiveOptions, catalog: Catalog, log: Callable[[str], None]) -> None:
        self._options: Final = options
        self._log: Final = log
        self._bases = tuple(catalog.bases)
        self._numbers = {*(catalog.latest.bases if catalog.latest else ()), *(each.number for each in catalog.bases)}
        """The numbers of all base backups, including lost ones, which stay required until they would be pruned."""
        self._unverified = max(catalog.bases, key=lambda each: each.number, default=None)
        """The latest base backup of an earlier run, until it was read once."""
        self._progress: Progress
        self._has_progressed: Final = threading.Event()
        self._retry_s = RETRY_S[0]
        self._base_at = self._housekeeping_at = float("-inf")
        """The monotonic times before which no base backup, and no housekeeping, begins."""
        self._damaged_up_to = 0
        """The number of the latest file that was found damaged. Only a later base backup avoids it."""

    def update(self, progress: Progress) -> None:
        """Note the log's progress, which may make a base backup due."""
        self._progress = progress
        self._has_progressed.set()

    def latest(self, since: int) -> Base | None:
        """Return the latest base backup that the intact log since the entry `since` continues."""
        usable = (each for each in self._bases if each.head.index >= since and each.number > self._damaged_up_to)
        return max(usable, key=lambda each: each.number, default=None)

    def required(self, now_ms: int) -> tuple[int, ...]:
        """Return the numbers of the base backups that `--keep` requires."""
        oldest = maintenance.oldest_needed(self._bases, now_ms - 1000 * self._options.keep_s)
        return tuple(sorted(each for each in self._numbers if each >= oldest))

    def run(self) -> Never:
        """Work on the calling thread, after each `update`."""
        while True:
            self._has_progressed.wait()
            self._has_progressed.clear()
            self.step()

    def step(self) -> None:
        """Do the work that is due. Failures are logged, and retried later."""
        progress = self._progress
        if self._unverified is not None:
            base, self._unverified = self._unverified, None
            self._is_damaged(base.number, base_rows(base.path))
        if time.monotonic() >= self._base_at and self._is_due(progress):
            self._try_base(progress)
        if time.monotonic() >= self._housekeeping_at:
            self._housekeeping_at = time.monotonic() + HOUSEKEEPING_S
            try:
                self._prune(progress.now_ms)
                self._merge()
            except (BackupError, OSError) as error:
                self._log(LogMessage("error", "archive.housekeeping_failed", f"Cannot tidy the archive: {error}"))

    def _is_due(self, progress: Progress) -> bool:
        if any(each.number == progress.number for each in self._bases):
            return False  # its name is taken
        latest = self.latest(progress.since)
        return latest is None or progress.now_ms >= latest.unix_ms + 1000 * self._options.base_every_s

    def _try_base(self, progress: Progress) -> None:
        began, pause_s = time.monotonic(), 0.0
        try:
            self._bases = (*self._bases, self._take_base(progress))
            self._numbers = {*self.required(progress.now_ms), progress.number}
            self._retry_s = RETRY_S[0]
            if len(self._bases) > 1:
                self._housekeeping_at = began
        except (BackupError, ClusterError) as error:
            pause_s, self._retry_s = self._retry_s, min(2 * self._retry_s, RETRY_S[1])
            text = f"The base backup failed, and will be retried: {error}"
            self._log(LogMessage("warning", "archive.base_failed", text))
        ended = time.monotonic()
        self._base_at = ended + max(pause_s, min(PAUSE_FACTOR * (ended - began), RETRY_S[1]))

    def _take_base(self, progress: Progress) -> Base:
        address, access = progress.address, self._options.access
        path, keys = self._options.directory / base_name(progress.number), KeyCounter()
        with open_output(path, f"the backup from {address}") as write, open_backup(address, access) as reader:
            if reader.head.cluster != progress.cluster:
                raise ClusterError(f"{address} belongs to another cluster.")
            # The header has arrived, so the backup contains nothing that is later than the time that is read now.
            with closing(NodeClient(address, access)) as client:
                unix_ms = cluster_time_ms(client, address)
            head = msgspec.structs.replace(reader.head, taken_at=time_text(unix_ms))
            for piece in encode_blocks("backup", head, keys.among(reader.rows())):
                write(piece)
        text = f"Wrote {path}: {describe_backup(head, keys, reader.bytes)}."
        self._log(LogMessage("info", "archive.base_written", text, path=str(path), index=head.index))
        return Base(path, progress.number, head, unix_ms)

    def _prune(self, now_ms: int) -> None:
        catalog, keep_s = Catalog(self._options.directory), self._options.keep_s
        grace_s = min(maintenance.GRACE_S, keep_s)
        oldest = maintenance.oldest_needed(catalog.bases, now_ms - 1000 * (keep_s + grace_s))
        self._damaged_up_to = max((self._damaged_up_to, *(each.number for each in catalog.problems)))
        maintenance.delete_replaced(catalog, time.time() - maintenance.GRACE_S)
        maintenance.prune(catalog, oldest)
        self._bases = tuple(each for each in catalog.bases if each.number >= oldest)

    def _merge(self) -> None:
        for group in maintenance.mergeable(Catalog(self._options.directory)):
            try:
                maintenance.merge(group)
            except BackupError:
                if not any(self._is_damaged(head.last, segment_rows(path)) for path, head in group[::-1]):
                    raise

    def _is_damaged(self, number: int, rows: Iterable[Row]) -> bool:
        """Read the file with this number. If it is damaged, log that, and make a new base backup due."""
        try:
            deque(rows, maxlen=0)
        except BackupError as error:
            self._damaged_up_to = max(self._damaged_up_to, number)
            self._log(LogMessage("error", "archive.damaged", str(error)))
            return True
        return False
