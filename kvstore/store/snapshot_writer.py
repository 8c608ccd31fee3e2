"""What the last snapshot lacks, told to the log store in steps, between which it has time for what clients write."""

from collections import deque
from typing import Final, NamedTuple

from messages.address import Address
from messages.ids import Instant
from messages.log_store import SaveSnapshot

STEP_S: Final = 0.2
"""The next step comes so long after the last one."""

WAITING_BYTES_MAX: Final = 64_000_000
WRITTEN_MAX: Final = 5_000
"""So much may wait, and so many records that are not just removed: beyond it, steps come as fast as there are new ones.

Whoever writes much is slowed down by that, rather than those who come later.
"""

MERGED_RECORDS_MAX: Final = 500
"""Steps that change so few records are one."""


class SnapshotWriter:
    """Holds steps back that come fast, as when a million keys expire: each keeps the disk busy for some milliseconds.

    Nobody waits for them: until a step is durable, the older snapshot and the log say the same (Raft §7). Small ones
    become one.
    """

    def __init__(self, log_store: Address[SaveSnapshot]) -> None:
        self._log_store: Final = log_store
        self._waiting: Final[deque[_Step]] = deque()
        self._bytes = self._written = 0
        self.next_at = Instant(0.0)
        """When the next step is due, if there is one."""

    def is_in_time(self, at: Instant) -> bool:
        """Whether steps wait, and none of them for too long."""
        return bool(self._waiting) and at < self.next_at + STEP_S

    def add(self, step: SaveSnapshot, size: int) -> None:
        """The step behind the last one, which has so many bytes."""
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
        """Tell the next step if it is due; whether more wait."""
        if self._waiting and at >= self.next_at:
            self._send_first()
            self.next_at = Instant(at + STEP_S)
        return bool(self._waiting)

    def forget(self) -> None:
        """Another snapshot has all of it."""
        self._waiting.clear()
        self._bytes = self._written = 0


class _Step(NamedTuple):
    """One that waits, with its bytes, and the records that it writes, as they were counted."""

    message: SaveSnapshot
    bytes: int
    written: int

    def joined_with(self, later: "_Step") -> "_Step":
        """Both as one: of a record, the later change counts."""
        changes = {**dict(self.message.changes), **dict(later.message.changes)}
        message = SaveSnapshot(last_included_index=later.message.last_included_index, changes=tuple(changes.items()))
        return _Step(message, self.bytes + later.bytes, self.written + later.written)
