"""Paced snapshot writing: sends changed records to the log store in steps, so that it can append entries in between."""

from collections import deque
from typing import Final, NamedTuple

from messages.address import Address
from messages.ids import Instant
from messages.log_store import SaveSnapshot

STEP_S: Final = 0.2
"""Seconds between two snapshot steps, each of which writes a set of changed records to disk."""

WAITING_BYTES_MAX: Final = 16_000_000
WRITTEN_MAX: Final = 5_000
"""Maximum backlog, in bytes and in written (not deleted) records; beyond it, steps are sent as fast as they are added.

This slows down the clients that write heavily, rather than those that come later.
"""

_CHANGE_BYTES: Final = 150
"""Estimated memory overhead of a queued change in bytes. Deletions of garbage have no other size."""

MERGED_RECORDS_MAX: Final = 500
"""Maximum number of changed records for which two consecutive steps are merged into one."""


class SnapshotWriter:
    """A queue that paces bursts of snapshot steps, as when a million keys expire: each occupies the disk for
    milliseconds.

    No request waits for a step: until it is durable, the older snapshot and the log hold the same state (Raft §7).
    Small steps are merged.
    """

    def __init__(self, log_store: Address[SaveSnapshot]) -> None:
        self._log_store: Final = log_store
        self._waiting: Final[deque[_Step]] = deque()
        self._bytes = self._written = 0
        self._is_shrinking = False
        """True if a step that frees memory was added since one was last due. The next one is then postponed."""
        self.next_at = Instant(0.0)
        """The earliest time at which the next step is sent."""

    def is_in_time(self, at: Instant) -> bool:
        """Return True if steps are queued and the next one is not overdue."""
        return bool(self._waiting) and at < self.next_at + STEP_S

    def add(self, step: SaveSnapshot, size: int, freed: int = 0) -> None:
        """Queue a step of `size` bytes, and send the oldest steps immediately if the backlog exceeds its limits.

        A step that has `freed` about as much of the keyspace as it takes here does not count towards the byte limit,
        and makes the queue wait. So the deletions of a mass expiry reach the disk after it, and at the usual pace.
        """
        size += _CHANGE_BYTES * len(step.changes)
        if freed > size // 2:
            size, self._is_shrinking = 0, True
        new = _Step(step, size, sum(content is not None for _, content in step.changes))
        self._bytes += size
        self._written += new.written
        if self._waiting and len(self._waiting[-1].message.changes) + len(step.changes) <= MERGED_RECORDS_MAX:
            new = self._waiting.pop().joined_with(new)
        self._waiting.append(new)
        while self._bytes > WAITING_BYTES_MAX or self._written > WRITTEN_MAX:
            self._send_first()

    def _send_first(self) -> None:
        step = self._waiting.popleft()
        self._bytes -= step.bytes
        self._written -= step.written
        self._log_store.tell(step.message)

    def send_due(self, at: Instant) -> bool:
        """Send the next step to the log store if it is due; return True if more are queued."""
        if self._waiting and at >= self.next_at:
            if not self._is_shrinking:
                self._send_first()
            self._is_shrinking = False
            self.next_at = Instant(at + STEP_S)
        return bool(self._waiting)

    def forget(self) -> None:
        """Discard the queued snapshot writes, because a snapshot that was just installed includes their changes."""
        self._waiting.clear()
        self._bytes = self._written = 0


class _Step(NamedTuple):
    """A queued snapshot step, with the bytes and written records that it adds to the backlog."""

    message: SaveSnapshot
    bytes: int
    written: int

    def joined_with(self, later: _Step) -> _Step:
        """Merge this step with a later one; for a record in both, the later change wins."""
        changes = {**dict(self.message.changes), **dict(later.message.changes)}
        message = SaveSnapshot(last_included_index=later.message.last_included_index, changes=tuple(changes.items()))
        return _Step(message, self.bytes + later.bytes, self.written + later.written)
