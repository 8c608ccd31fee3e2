"""Turns the replies of nodes into log segments. It does no I/O, and assumes that each segment will be stored."""

from collections.abc import Iterator
from typing import NamedTuple

from msgspec import UNSET

from kvstore.keyspace.records import GENERATION, is_transient
from kvstore.store.digest import MARKER
from messages.entry import Entry, version_in
from protocol.archiving.log_protocol import Position
from typed_raft.archive.clock_steps import StepDetector
from typed_raft.archive.files import ArchivedEntry, Flush, SegmentHead
from typed_raft.archive.source import Fetched
from util.version import VERSION


class Labels(NamedTuple):
    """The fields of a segment's header that do not follow from the log."""

    cluster: str
    archive: str
    bases: tuple[int, ...]
    members: tuple[str, ...]


class NewSegment(NamedTuple):
    """A segment that is to be written."""

    head: SegmentHead
    entries: list[ArchivedEntry]


class SegmentBuilder:
    """Builds the segments after `latest`, with the numbers after `number`. Times in seconds are monotonic."""

    def __init__(self, latest: SegmentHead | None, number: int) -> None:
        self._latest = latest
        self._number = number
        self._clock = StepDetector(0, None) if latest is None else StepDetector(latest.until_ms, latest.end.unix_ms)
        self._since_ms = self._clock.latest_ms
        self._read_at_s: float | None = None
        """The start of the last fetch whose time is in `_clock`; None if that is from an earlier process."""

    def begin_chain(self, fetched: Fetched, began_s: float, labels: Labels) -> NewSegment:
        """Return an empty segment from which the log is archived anew."""
        self._clock, self._read_at_s = StepDetector(fetched.asked_ms, None), began_s
        self._since_ms = fetched.received_ms
        return self._segment(fetched.end.latest, fetched.end.latest, [], labels, follows_gap=True)

    def append(self, fetched: Fetched, span_s: tuple[float, float], idle_ms: int, labels: Labels) -> NewSegment | None:
        """Return the segment for a fetch that took `span_s`. An empty one follows another only after `idle_ms`."""
        latest, clock = self._latest, self._clock
        assert latest is not None
        elapsed_ms = None if self._read_at_s is None else int(1000 * (span_s[1] - self._read_at_s))
        entries = list(self._converted(fetched, latest.end.index + 1, elapsed_ms))
        end = latest.end
        if fetched.entries:
            last = fetched.entries[-1]
            end = Position(index=end.index + len(entries), term=last.term, unix_ms=_time_of(last))
        # The time was read before the last entries were executed, and possibly before a step that they show.
        is_in_order = not clock.has_steps and fetched.asked_ms >= clock.latest_ms
        if end.index == fetched.end.latest.index:
            if is_in_order or not any(each.has_time for each in entries):
                clock.note_reading(end.index, fetched.asked_ms, elapsed_ms)
            if clock.latest_ms >= fetched.asked_ms:  # otherwise the time since the last entry would count as a step
                self._read_at_s = span_s[0]
        was_idle = latest.after == latest.end and (latest.archive, latest.bases) == (labels.archive, labels.bases)
        if was_idle and not entries and not clock.has_steps and clock.until_ms < latest.until_ms + idle_ms:
            return None
        return self._segment(latest.end, end, entries, labels)

    def _converted(self, fetched: Fetched, first: int, elapsed_ms: int | None) -> Iterator[ArchivedEntry]:
        for index, entry in enumerate(fetched.entries, first):
            logged = () if entry.batch is UNSET else entry.batch.changes
            changes = [each for each in logged if not (is_transient(each[0]) or each[0].startswith(MARKER))]
            if (unix_ms := _time_of(entry)) is None:
                earliest_ms, latest_ms = sorted((self._clock.until_ms, fetched.received_ms))  # reversed by a step back
                latest_ms = max(latest_ms, earliest_ms + 1)
            else:
                earliest_ms = latest_ms = unix_ms
                self._clock.note_entry(index, unix_ms, elapsed_ms)
            yield ArchivedEntry(entry.term, version_in((entry,)), earliest_ms, latest_ms, changes)

    def _segment(
        self, after: Position, end: Position, entries: list[ArchivedEntry], labels: Labels, *, follows_gap: bool = False
    ) -> NewSegment:
        self._number += 1
        self._latest = SegmentHead(
            release=VERSION,
            first=self._number,
            last=self._number,
            after=after,
            end=end,
            since_ms=self._since_ms,
            until_ms=self._clock.until_ms,
            clock_steps=self._clock.take_steps(self._number),
            follows_gap=follows_gap,
            flushes=tuple(_flushes(entries, after.index + 1)),
            **labels._asdict(),
        )
        self._since_ms = self._clock.latest_ms
        return NewSegment(self._latest, entries)


def _time_of(entry: Entry) -> int | None:
    return None if entry.batch is UNSET or entry.batch.unix_ms is UNSET else entry.batch.unix_ms


def _flushes(entries: list[ArchivedEntry], first: int) -> Iterator[Flush]:
    for index, entry in enumerate(entries, first):
        databases = sorted({int(name[len(GENERATION) :]) for name, _ in entry.changes if name.startswith(GENERATION)})
        if databases:
            yield Flush(index=index, unix_ms=entry.latest_ms, is_exact=entry.has_time, databases=tuple(databases))
