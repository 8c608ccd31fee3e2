"""Detection of steps of cluster time, from the times of entries and from readings of `TIME`, in log order.

A step goes undetected if the archiver is stopped and the times of the writes stay in order. Those writes then count as
made at the wrong time.
"""

from typing import Final

from typed_raft.archive.files import ClockStep

TOLERANCE_MS: Final = 1000
"""Maximum difference that is not taken for a step. `TIME` can overtake a write that is being committed."""


class StepDetector:
    """Follows cluster time from `until_ms` on. `entry_ms` is the time of the last entry, if it has one."""

    def __init__(self, until_ms: int, entry_ms: int | None) -> None:
        self.until_ms = until_ms
        """A time since the last step by which no further entry was acknowledged."""
        self._entry_ms = min(entry_ms or 0, until_ms + 1)
        self._steps: list[tuple[int, int, int, int | None]] = []

    @property
    def latest_ms(self) -> int:
        """The latest time since the last step."""
        return max(self.until_ms, self._entry_ms)

    @property
    def has_steps(self) -> bool:
        """True if `take_steps` would return any."""
        return bool(self._steps)

    def note_entry(self, index: int, unix_ms: int, elapsed_ms: int | None = None) -> None:
        """Note the time of the next entry. `elapsed_ms` bounds the real time since the last reading, if it is known."""
        if unix_ms < self._entry_ms or self._is_step(unix_ms, elapsed_ms):
            self._step(index - 1, unix_ms, elapsed_ms)
            self.until_ms = unix_ms - 1
        self.until_ms, self._entry_ms = max(self.until_ms, unix_ms - 1), unix_ms  # the next may have the same time

    def note_reading(self, index: int, unix_ms: int, elapsed_ms: int | None = None) -> None:
        """Note a time that was read after the entry `index`."""
        if self._is_step(unix_ms, elapsed_ms):
            self._step(index, unix_ms, elapsed_ms)
            self.until_ms, self._entry_ms = unix_ms, 0
        self.until_ms = max(self.until_ms, unix_ms)

    def take_steps(self, number: int) -> tuple[ClockStep, ...]:
        """Return the steps since the last call, for the segment with this number."""
        steps, self._steps = self._steps, []
        return tuple(
            ClockStep(index=index, from_ms=old, to_ms=new, number=number, unseen_ms=unseen)
            for index, old, new, unseen in steps
        )

    def _is_step(self, unix_ms: int, elapsed_ms: int | None) -> bool:
        is_forward = elapsed_ms is not None and unix_ms > self.latest_ms + elapsed_ms + TOLERANCE_MS
        return is_forward or unix_ms < self.until_ms - TOLERANCE_MS

    def _step(self, index: int, to_ms: int, elapsed_ms: int | None) -> None:
        self._steps.append((index, self.latest_ms, to_ms, elapsed_ms))
