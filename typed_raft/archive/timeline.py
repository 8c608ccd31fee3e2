"""The relation between cluster time and log indexes in an archive. After a step back, a time can occur twice."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final, NamedTuple

import msgspec

from server.backup.format import BackupError
from typed_raft.archive.clock_steps import TOLERANCE_MS, StepDetector
from typed_raft.archive.files import ArchivedEntry, ClockStep, Segment, read_entries
from typed_raft.archive.store import File, UnavailableError
from typed_raft.archive.times import time_text


class Mark(NamedTuple):
    """A point of the log: no entry after `last` was acknowledged by `unix_ms`."""

    last: int
    unix_ms: int


@dataclass(frozen=True, slots=True)
class Period:
    """A part of the log without a clock step. Its marks are in order, and the first and last are its ends."""

    marks: list[Mark]

    def includes(self, unix_ms: int) -> bool:
        """Return True if the clock showed this time during the period."""
        return self.marks[0].unix_ms <= unix_ms <= self.marks[-1].unix_ms


class Timeline:
    """The periods of consecutive segments. `base_ms` is the time of their first base backup, if there is one.

    Release 0.3.0 recorded no steps. If `is_thorough`, all its segments are read to find them. Otherwise only the last
    with entries is, and the others show the steps that last until their end. Raises UnavailableError.
    """

    def __init__(self, segments: list[Segment], base_ms: int | None, *, is_thorough: bool = False) -> None:
        self._segments: Final = segments
        self.steps: Final[list[ClockStep]] = []
        self.unrecorded: Final[list[ClockStep]] = []
        """The steps in segments of 0.3.0, whose `until_ms` stays at the latest time that the clock ever showed."""
        first = segments[0].head
        start_ms = first.since_ms or max(first.after.unix_ms or 0, base_ms or first.until_ms)
        self.periods: Final = [Period([Mark(first.after.index, start_ms)])]
        self._detector = StepDetector(first.after.unix_ms or 0, first.after.unix_ms)
        number = stated_ms = 0
        last = next((each for each in segments[::-1] if each.head.end.index > each.head.after.index), None)
        for segment in segments:
            head = segment.head
            if head.since_ms is None:
                steps = self._find_steps(segment, stated_ms, is_thorough=is_thorough or segment is last)
                self.unrecorded.extend(steps)
            else:  # merged segments may overlap
                steps = tuple(each for each in head.clock_steps if each.number > number)
                self._detector = StepDetector(head.until_ms, head.end.unix_ms)
            for step in steps:
                self.periods[-1].marks.append(Mark(step.index, step.from_ms))
                self.periods.append(Period([Mark(step.index, step.to_ms)]))
            self.steps.extend(steps)
            self.periods[-1].marks.append(Mark(head.end.index, self._detector.until_ms))
            number, stated_ms = head.last, head.until_ms

    @property
    def start_ms(self) -> int:
        """The time at which the segments begin."""
        return self.periods[0].marks[0].unix_ms

    @property
    def end_ms(self) -> int:
        """The time up to which they are complete."""
        return self.periods[-1].marks[-1].unix_ms

    def indexes_at(self, unix_ms: int, log: Sequence[Timeline]) -> list[int]:
        """Return the last index for each moment at which the clock may have shown this time. Raises BackupError.

        `log` has this timeline and those beyond its gaps, in order, because their steps count too.

        A step back ends at the first time that was seen after it, but the clock may have gone back further. That is
        assumed if the log has a pause from `unix_ms` until after that end: the pause may be a step forward.
        Likewise, the clock may have run on after the last time that was seen before a later step. It is assumed to
        have done so for as long as that pause lasts, or for the step's `unseen_ms`. For an earlier step back, see
        `_may_have_run_on`.
        """
        indexes: list[int] = []
        steps = [step for each in log for step in each.steps]
        for number, period in enumerate(self.periods, sum(len(each.steps) for each in log[: log.index(self)])):
            if period.includes(unix_ms):
                index, previous_ms, next_ms = self._index_in(period, unix_ms)
                indexes.append(index)
                for place, step in enumerate(steps):
                    if place < number:
                        may_precede = _may_have_run_on(step, unix_ms, previous_ms)
                    else:
                        may_precede = 0 < unix_ms - step.from_ms < max(next_ms - previous_ms, step.unseen_ms or 0)
                    if may_precede or unix_ms < step.to_ms < min(next_ms, step.from_ms):
                        indexes.append(step.index)
        return indexes

    def _index_in(self, period: Period, unix_ms: int) -> tuple[int, int, int]:
        """Return the last index at a time, and the times of the previous and the next write or mark."""
        marks = period.marks
        next_ms = next((each.unix_ms for each in marks if each.unix_ms > unix_ms), unix_ms)
        # An entry without a time is only known to precede the next later reading, so begin two readings earlier.
        # The first mark is no such reading: it precedes all others in the log, although its time can be later.
        reached_ms = max((each.unix_ms for each in marks[1:] if each.unix_ms <= unix_ms), default=0)
        index = max((each.last for each in marks if each.unix_ms < reached_ms), default=marks[0].last)
        last = next((each for each in marks if each.unix_ms >= unix_ms + TOLERANCE_MS), marks[-1]).last
        previous_ms = max(reached_ms, marks[0].unix_ms)
        limit = marks[-1].last  # a later entry without changes is harmless, unless it may raise the data version
        for entry, _ in entries_between(self._segments, index, last):
            if entry.changes and entry.latest_ms > unix_ms:
                if entry.earliest_ms < unix_ms:
                    raise BackupError(
                        f"The state at {time_text(unix_ms)} is unknown: entry {index + 1} has no time, and was written "
                        f"between {time_text(entry.earliest_ms)} and {time_text(entry.latest_ms)}. The state before it "
                        f"is --until {index}."
                    )
                return min(index, limit), previous_ms, min(next_ms, entry.latest_ms)
            if entry.changes:
                limit = marks[-1].last
            elif entry.version and entry.earliest_ms >= unix_ms:
                limit = min(limit, index)
            index += 1
            if entry.has_time:
                previous_ms = max(previous_ms, min(entry.latest_ms, unix_ms))
        return min(index, limit), previous_ms, next_ms

    def _find_steps(self, segment: Segment, stated_ms: int, *, is_thorough: bool) -> tuple[ClockStep, ...]:
        """Find the steps in a segment of 0.3.0. `stated_ms` is the `until_ms` of the segment before it."""
        head, detector = segment.head, self._detector
        times = _entry_times(segment) if is_thorough and head.end.index > head.after.index else None
        if times is None:
            has_time = head.end.unix_ms is not None and head.end.index > head.after.index
            times = [(head.after.index + 1, head.end.unix_ms or 0)] if has_time else []
        for index, unix_ms in times:
            detector.note_entry(index, unix_ms)
        steps = detector.take_steps(head.last)
        if head.until_ms <= stated_ms:
            return steps
        highest = max(steps, key=lambda each: each.from_ms, default=None)
        if highest is None or highest.from_ms < detector.latest_ms:
            detector.until_ms = max(detector.until_ms, head.until_ms)
        elif highest.from_ms - highest.to_ms > TOLERANCE_MS:  # the header's time may be from before this step
            extended = msgspec.structs.replace(highest, from_ms=max(highest.from_ms, head.until_ms))
            return tuple(extended if each is highest else each for each in steps)
        return steps


def _may_have_run_on(step: ClockStep, unix_ms: int, previous_ms: int) -> bool:
    """Return True if the clock may have reached a time unseen before it stepped back, as well as after that.

    After the step, the log has a pause from `previous_ms` until that time. If the pause began before `from_ms`, it may
    be the step forward that corrected the clock.
    """
    beyond_ms = unix_ms - step.from_ms
    if step.from_ms - step.to_ms <= TOLERANCE_MS or beyond_ms <= 0:
        return False
    is_unseen = step.unseen_ms is None or beyond_ms <= step.unseen_ms
    return is_unseen and (beyond_ms <= TOLERANCE_MS or previous_ms <= step.from_ms)


def _entry_times(segment: Segment) -> list[tuple[int, int]] | None:
    """Return the index and the time of each entry that has one; None if the segment is damaged.

    An entry without a time counts too if 0.3.0 received it before its `earliest_ms`, which shows a step back.
    """
    try:
        entries = enumerate(read_entries(*segment), segment.head.after.index + 1)
        return [
            (index, entry.latest_ms)
            for index, entry in entries
            if entry.has_time or entry.latest_ms < entry.earliest_ms - TOLERANCE_MS
        ]
    except UnavailableError:
        raise
    except BackupError:
        return None


def entries_between(segments: list[Segment], after: int, last: int) -> Iterator[tuple[ArchivedEntry, File]]:
    """Yield the entries after the index `after` up to `last`, each with its file. Raises BackupError."""
    for path, head in segments:
        if after < min(last, head.end.index):
            try:
                for entry in islice(read_entries(path, head), after - head.after.index, last - head.after.index):
                    yield entry, path
                    after += 1
            except UnavailableError:
                raise
            except BackupError as error:
                raise BackupError(f"{error} The latest state before it is --until {after}.") from None


def describe_step(step: ClockStep) -> str:
    """Describe a step in one sentence."""
    return (
        f"The cluster's clock jumped {'forward' if step.to_ms > step.from_ms else 'back'} from "
        f"{time_text(step.from_ms)} to {time_text(step.to_ms)} after entry {step.index}."
    )
