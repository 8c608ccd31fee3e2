"""The archiver: follows the committed log of a cluster, through any of its nodes, and writes it in segments."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from itertools import count
from typing import Final, Never

import msgspec
from msgspec import UNSET

from kvstore.keyspace.records import GENERATION, is_transient
from messages.entry import Entry, version_in
from server.backup.format import BackupError
from server.backup.log_protocol import Position
from server.net.address import Address
from server.net.errors import ClusterError
from typed_raft.archive.bases import ArchiveOptions, BaseKeeper, Progress
from typed_raft.archive.catalog import Catalog
from typed_raft.archive.files import ArchivedEntry, Flush, SegmentHead, entry_rows, write_segment
from typed_raft.archive.source import Fetched, LogSource
from typed_raft.archive.times import time_text
from typed_raft.cli.client import AccessError
from util.log_message import Level, LogMessage
from util.version import VERSION

INTERVAL_S: Final = 1.0
"""Interval in seconds at which new entries are fetched."""

IDLE_SEGMENT_MS: Final = 10_000
"""Interval at which an empty segment records that there was no write."""

MEMBERS_EVERY: Final = 10
"""Number of fetches after which the list of members is updated."""

FIRST_ATTEMPTS: Final = 3
"""Number of attempts to reach a node for a new archive, whose address may be mistyped. Later ones are unlimited."""

RETRY_S: Final = 0.3
REPEAT_LOG_S: Final = 600.0


class WrongArchiveError(Exception):
    """The archive belongs to another cluster or history; the message is for the user."""


class Archiver:
    """Writes one archive, whose directory the caller has locked."""

    def __init__(self, options: ArchiveOptions, log: Callable[[str], None]) -> None:
        catalog = Catalog(options.directory)
        self._options: Final = options
        self._log: Final = log
        self._logged_at: Final[dict[str, float]] = {}
        self.bases: Final = BaseKeeper(options, catalog, log)
        self._cluster = catalog.cluster
        self._number = catalog.last_number
        self._latest = catalog.latest
        """The header of the latest segment."""
        self._since = catalog.chains[-1][0].head.after.index if catalog.chains else 0
        """The entry since which the archived log has no gap."""
        self._members = self._latest.members if self._latest else ()
        self._complete_ms = max((each.times[1] for each in catalog.ranges() if each.times), default=None)
        """The latest time up to which all writes can be restored, or else that of the first fetch."""
        self._compacted: Final[set[Address]] = set()
        """The nodes that no longer have the next entry."""
        self._has_fetched = False
        for problem in catalog.problems:
            self._say("error", "archive.damaged", problem.text)

    def run(self) -> Never:
        """Archive until interrupted. Raises WrongArchiveError, or ClusterError if the options seem to be wrong."""
        threading.Thread(target=self.bases.run, name="bases", daemon=True).start()
        attempts = 0
        while True:
            attempts += 1
            for address in self._addresses():
                try:
                    with closing(LogSource(address, self._options.access)) as source:
                        self._follow(source)
                except ClusterError as error:
                    if not self._has_fetched and isinstance(error, AccessError):
                        raise
                    if self._cluster:
                        self._say("warning", "archive.node_failed", str(error))
                    elif attempts >= FIRST_ATTEMPTS and address == self._options.addresses[-1]:
                        raise
            time.sleep(RETRY_S)

    def _addresses(self) -> Iterator[Address]:
        """Yield the given addresses, and then those of the members that are known by then."""
        yield from self._options.addresses
        yield from (each for each in map(Address.parse, self._members) if each not in self._options.addresses)

    def _follow(self, source: LogSource) -> None:
        """Archive from one node until it lacks the next entry. Raises ClusterError if it fails."""
        if self._cluster not in {"", source.cluster}:
            text = f"{source.address} belongs to cluster {source.cluster[:8]}, but the archive to {self._cluster[:8]}"
            if source.address in self._options.addresses:
                raise WrongArchiveError(f"{text}; use a new directory instead of {self._options.directory}.")
            raise ClusterError(f"{text}.")
        self._cluster = source.cluster
        for number in count(1):
            began = time.monotonic()
            self._members = source.members
            is_current = self.step(source)
            if is_current is None:
                return
            if number == 1:
                text = f"Archiving cluster {self._cluster[:8]} from {source.address} to {self._options.directory}."
                self._log(LogMessage("info", "archive.following", text, address=str(source.address)))
            if number % MEMBERS_EVERY == 0:
                source.update_members()
            if is_current:
                time.sleep(max(0.0, began + INTERVAL_S - time.monotonic()))

    def step(self, source: LogSource) -> bool | None:
        """Fetch and store the next entries. Return True if no more are waiting, and None to try another node."""
        latest = self._latest
        fetched = source.fetch(None if latest is None else latest.end)
        began = time.monotonic()
        if latest is None:
            self._begin_chain(source, fetched)
        elif fetched.end.status == "diverged":
            raise WrongArchiveError(
                f"{self._options.directory} is from another history of this cluster: {source.address} never had its "
                f"entry {latest.end.index}. If the nodes were put back to older copies, use a new directory."
            )
        elif fetched.end.status == "sent" or fetched.entries:
            self._append(source, latest, fetched)
        elif source.address not in self._compacted:  # by the next attempt here, all other nodes were tried
            self._compacted.add(source.address)
            return None
        else:
            self._begin_chain(source, fetched)
            text = (
                f"No reachable node has entry {latest.end.index + 1} any more, so the archive has a gap after "
                f"{time_text(latest.until_ms)}. Taking a new base backup."
            )
            self._log(LogMessage("warning", "archive.gap", text, after=latest.end.index))
        self._has_fetched = True
        self._compacted.clear()
        return self._report(source, fetched, int(1000 * (time.monotonic() - began)))

    def _begin_chain(self, source: LogSource, fetched: Fetched) -> None:
        """Write an empty segment from which the log is archived anew."""
        position = fetched.end.latest
        head = SegmentHead(
            release=VERSION,
            cluster=source.cluster,
            first=self._number + 1,
            last=self._number + 1,
            after=position,
            end=position,
            until_ms=fetched.asked_ms,
            follows_gap=True,
            bases=self.bases.required(fetched.asked_ms),
            members=self._members,
        )
        self._write(source, head, [])
        self._since = position.index

    def _append(self, source: LogSource, latest: SegmentHead, fetched: Fetched) -> None:
        entries, until_ms = _converted(fetched, latest.until_ms)
        end = latest.end
        if fetched.entries:
            last = fetched.entries[-1]
            end = Position(index=end.index + len(entries), term=last.term, unix_ms=_time_of(last))
        if end.index == fetched.end.latest.index:
            until_ms = max(until_ms, fetched.asked_ms)
        bases = self.bases.required(fetched.asked_ms)
        was_idle = latest.after.index == latest.end.index and bases == latest.bases
        if was_idle and not entries and until_ms < latest.until_ms + IDLE_SEGMENT_MS:
            return
        if any(entry.changes and not entry.has_time for entry in entries):
            text = (
                "Some entries have no time, so they can be restored only by index. Entries have times once all nodes "
                "run this release and 'typed-raft upgrade' was run, while the nodes' clocks agree."
            )
            self._say("warning", "archive.no_times", text)
        head = msgspec.structs.replace(
            latest,
            release=VERSION,
            first=self._number + 1,
            last=self._number + 1,
            after=latest.end,
            end=end,
            until_ms=until_ms,
            follows_gap=False,
            flushes=tuple(_flushes(entries, latest.end.index + 1)),
            bases=bases,
            members=self._members,
        )
        self._write(source, head, entries)

    def _write(self, source: LogSource, head: SegmentHead, entries: list[ArchivedEntry]) -> None:
        """Write a segment. While that fails, nothing more is requested from the cluster."""
        began = time.monotonic()
        while True:
            try:
                write_segment(self._options.directory, head, entry_rows(entries))
            except BackupError as error:
                self._say("error", "archive.write_failed", f"{error} Retrying every second.")
            else:
                self._latest, self._number = head, head.last
                return
            if self._number:  # pruning may free the disk
                self._update_bases(source, head.until_ms + int(1000 * (time.monotonic() - began)))
            time.sleep(INTERVAL_S)

    def _report(self, source: LogSource, fetched: Fetched, elapsed_ms: int) -> bool:
        """Tell the node the archive's age, and the base backups the progress. Return True if the log is current."""
        latest = self._latest
        assert latest is not None
        is_current = latest.end.index == fetched.end.latest.index
        self._update_bases(source, fetched.asked_ms)
        if self.bases.latest(self._since) is not None:
            self._complete_ms = fetched.asked_ms if is_current else latest.until_ms
        elif self._complete_ms is None:
            self._complete_ms = fetched.asked_ms
        source.report_age(fetched.received_ms + elapsed_ms - self._complete_ms)
        return is_current

    def _update_bases(self, source: LogSource, now_ms: int) -> None:
        self.bases.update(Progress(source.address, source.cluster, self._number, self._since, now_ms))

    def _say(self, level: Level, event: str, text: str) -> None:
        """Log a message, unless the same was logged in the last `REPEAT_LOG_S`."""
        now = time.monotonic()
        for old in [each for each, at in self._logged_at.items() if now - at >= REPEAT_LOG_S]:
            del self._logged_at[old]
        if text not in self._logged_at:
            self._logged_at[text] = now
            self._log(LogMessage(level, event, text))


def _time_of(entry: Entry) -> int | None:
    return None if entry.batch is UNSET or entry.batch.unix_ms is UNSET else entry.batch.unix_ms


def _converted(fetched: Fetched, until_ms: int) -> tuple[list[ArchivedEntry], int]:
    """Convert entries of which none was acknowledged by `until_ms`, and return that bound for those after them."""
    entries: list[ArchivedEntry] = []
    for entry in fetched.entries:
        changes = [] if entry.batch is UNSET else [each for each in entry.batch.changes if not is_transient(each[0])]
        unix_ms = _time_of(entry)
        earliest_ms, latest_ms = (until_ms, fetched.received_ms) if unix_ms is None else (unix_ms, unix_ms)
        entries.append(ArchivedEntry(entry.term, version_in((entry,)), earliest_ms, latest_ms, changes))
        if unix_ms is not None:
            until_ms = max(until_ms, unix_ms - 1)  # the next entry may have the same time
    return entries, until_ms


def _flushes(entries: list[ArchivedEntry], first: int) -> Iterator[Flush]:
    for index, entry in enumerate(entries, first):
        databases = sorted({int(name[len(GENERATION) :]) for name, _ in entry.changes if name.startswith(GENERATION)})
        if databases:
            yield Flush(index=index, unix_ms=entry.latest_ms, is_exact=entry.has_time, databases=tuple(databases))
