"""The file with a node's table of archivers, and the log that the storage keeps for them."""

import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from messages.ids import LogIndex
from protocol.archiving.archiver_table import ArchiverTable
from protocol.net.errors import ClusterError
from storage.contents.retention import FREE_BYTES_MIN, Release, Retention
from storage.files.atomic_file import write_atomically
from util.log_message import LogMessage
from util.typed_json import decode_json

FILE: Final = "archivers.json"
LOG_BYTES_DEFAULT: Final = 1_000_000_000
_REPEAT_LOG_S: Final = 600.0


class _Saved(msgspec.Struct, frozen=True, kw_only=True):
    cluster: str
    table: ArchiverTable


class ArchiverFile:
    """The stored copy of the table, which follows that of the archivers actor. Any thread may use it."""

    def __init__(
        self, directory: Path, cluster: str, retention: Retention, bytes_max: int, log: Callable[[str], None]
    ) -> None:
        """Load the table from the replica's `directory`, and hold up to `bytes_max` bytes of entries for it."""
        self._path: Final = directory / FILE
        self._cluster: Final = cluster
        self._retention: Final = retention
        self._bytes_max: Final = bytes_max
        self._log: Final = log
        self._logged_at: Final[dict[tuple[str, str], float]] = {}
        self._saving: Final = threading.Lock()
        self.table = self._saved = self._held = self._load()
        self._hold(self.table)

    def replace(self, table: ArchiverTable) -> None:
        """Take the table that the next `step` saves. It does not wait for the disk."""
        self.table = table

    def save(self) -> None:
        """Make the table durable. Raises ClusterError."""
        if (error := self.step()) is not None:
            raise ClusterError(f"cannot write {self._path}: {error.strerror}")

    def step(self) -> OSError | None:
        """Save the table, let the storage follow it, and log what has changed. Return the error of a failed save."""
        with self._saving:
            table, failure = self.table, None
            while self._retention.releases:
                self._log_release(self._retention.releases.popleft())
            if table != self._saved:
                try:
                    write_atomically(self._path, msgspec.json.encode(_Saved(cluster=self._cluster, table=table)))
                    self._saved = table
                except OSError as error:
                    failure = error
                    text = f"Cannot write {self._path}, and will retry: {error.strerror}."
                    self._log_rarely("", LogMessage("warning", "archiver.file_failed", text, path=str(self._path)))
            self._log_changes(table)
            self._hold(table)
            return failure

    def _load(self) -> ArchiverTable:
        try:
            saved = decode_json(self._path.read_bytes(), _Saved)
        except FileNotFoundError:
            return ArchiverTable()
        except (OSError, ValueError, msgspec.DecodeError) as error:
            text = f"Cannot read {self._path}: {error}. No log is kept for an archiver until it or a peer reports it."
            self._log(LogMessage("warning", "archiver.file_failed", text, path=str(self._path)))
            return ArchiverTable()
        return saved.table if saved.cluster == self._cluster else ArchiverTable()

    def _hold(self, table: ArchiverTable) -> None:
        self._held = table
        firsts = [LogIndex(each.index + 1) for each in table.known]
        self._retention.hold(firsts if self._bytes_max else (), self._bytes_max)

    def _log_changes(self, table: ArchiverTable) -> None:
        before, after = ({each.id: each for each in one.known} for one in (self._held, table))
        for each in (each for each in table.known if each.id not in before and self._bytes_max):
            text = f"Keeping up to {self._bytes_max / 1e6:,.0f} MB of the log for the archiver of {each.location}."
            self._log(LogMessage("info", "archiver.known", text, archive=each.id))
        for each in (each for each in before.values() if each.id not in after):
            text = f"The log is no longer kept for the archiver of {each.location}."
            self._log(LogMessage("info", "archiver.forgotten", text, archive=each.id))

    def _log_release(self, release: Release) -> None:
        cause = (
            f"they take over {self._bytes_max / 1e6:,.0f} MB (--archive-log)"
            if release.reason == "limit"
            else f"less than {FREE_BYTES_MIN / 1e6:,.0f} MB of disk space is free"
        )
        for each in (each for each in self._held.known if each.index + 1 == release.first):
            text = (
                f"Deleting the entries after {each.index} that were kept for the archiver of {each.location}, because "
                f"{cause}. Unless another node has them, the archive will have a gap. If that archiver is retired, "
                f"run 'typed-raft archivers ADDRESS --forget {each.id[:8]}'."
            )
            fields = {"archive": each.id, "after": each.index, "reason": release.reason}
            self._log_rarely(each.id, LogMessage("warning", "archiver.log_dropped", text, **fields))

    def _log_rarely(self, subject: str, message: LogMessage) -> None:
        now = time.monotonic()
        for old in [each for each, at in self._logged_at.items() if now - at >= _REPEAT_LOG_S]:
            del self._logged_at[old]
        if (subject, message.event) not in self._logged_at:
            self._logged_at[subject, message.event] = now
            self._log(message)
