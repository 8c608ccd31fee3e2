"""Detection of a stalled disk. A node with a stalled disk neither leads nor campaigns."""

from dataclasses import replace
from typing import Final

from actors.ports import Datagrams
from actors.replication.payload_timeout import estimated_characters, excess_characters, extra_timeout_s
from actors.settings import Settings
from messages.address import Address
from messages.entry import Entry
from messages.ids import NEVER, Instant, LogIndex
from messages.log_store import Flush
from messages.wire import AppendAccepted

DISK_WORKING_S: Final = 2.0
"""Seconds for which the disk counts as working after reported progress. This covers the fsync after a long write."""


class StalledDiskDetector:
    """Measures how long the log store takes to confirm writes, and tells a long write from a stall."""

    def __init__(self, settings: Settings, log_store: Address[Flush], datagrams: Datagrams) -> None:
        self._settings: Final = settings
        self._log_store: Final = log_store
        self._datagrams: Final = datagrams
        self._unconfirmed = 0
        self._waiting_since: Instant | None = Instant(0.0)
        """The start of the wait for the next confirmation. If None, the next current timestamp sets it."""
        self._is_time_current = True
        self._busy_until = Instant(0.0)
        """The time until which a large write may keep the disk busy without counting as a stall."""
        self._working_until = Instant(0.0)
        """The time until which the log store counts as busy with a long operation that is making progress."""
        self._next_reply_at = NEVER

    def note_time(self, now: Instant, *, is_current: bool) -> None:
        """Note a message's timestamp. No wait is measured from an old one, as the disk could wrongly appear stalled."""
        self._is_time_current = is_current
        if is_current and self._waiting_since is None:
            self._waiting_since = now

    def write_started(self, now: Instant, entries: tuple[Entry, ...] = ()) -> None:
        """Record a write that awaits confirmation. Large entries get time for two writes: log and snapshot."""
        if more_s := 2 * extra_timeout_s(excess_characters(estimated_characters(entries))):
            self._busy_until = Instant(max(self._busy_until, now + more_s))
        self._unconfirmed += 1
        if self._unconfirmed == 1:
            self._waiting_since = now if self._is_time_current else None

    def write_confirmed(self) -> None:
        """Record a confirmation. It has no timestamp, so the next wait is measured from a later message."""
        if self._unconfirmed <= 0:
            raise AssertionError("the log store confirmed a write that was not requested")
        self._unconfirmed -= 1
        self._waiting_since, self._is_time_current = None, False

    def note_progress(self, at: Instant) -> None:
        """Record that the log store was making progress at `at`, so that its delay does not count as a stall."""
        self._working_until = Instant(at + DISK_WORKING_S)
        self._busy_until = max(self._busy_until, self._working_until)

    def is_stalled(self, now: Instant) -> bool:
        """Return True if writes are pending and none was confirmed for `long_timeout_ms`."""
        since = now if self._waiting_since is None else max(self._waiting_since, self._busy_until)
        return self._unconfirmed > 0 and (now - since) * 1000 >= self._settings.long_timeout_ms

    def retry(self, now: Instant) -> None:
        """Ask the log store to retry a sync that is pending for a heartbeat interval, in case space was freed."""
        waited_s = 0.0 if self._waiting_since is None else now - self._waiting_since
        if self._unconfirmed > 0 and waited_s * 1000 >= self._settings.heartbeat_ms:
            self._log_store.tell(Flush(moves_on=False))

    def confirm_leader_if_busy(self, reply: AppendAccepted, now: Instant) -> None:
        """During a long write, send a copy of `reply` that acknowledges no entry, twice per heartbeat interval at most.

        It only confirms the leadership. Without it the leader would step down for lack of a majority.
        """
        if self._next_reply_at <= now < self._working_until:
            self._next_reply_at = Instant(now + self._settings.heartbeat_ms / 2000)
            self._datagrams.send(replace(reply, match_index=LogIndex(0)))
