"""The contents of an archive according to the names and headers of its files: what can be restored, and what is
missing.

If a copy mixes two archives, `verify` lists the foreign files, and `restore` needs an `--until` that only one of them
matches.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Final, NamedTuple

from server.backup.format import NoSourceError
from typed_raft.archive.files import Base, Segment, SegmentHead, base_name, number_of, segment_name
from typed_raft.archive.headers import REPLACED_MAX, Headers, Problem, span_of
from typed_raft.archive.locations import Location, store_at
from typed_raft.archive.store import File
from typed_raft.archive.timeline import Timeline


class Origin(NamedTuple):
    """The IDs of the cluster and of the archive that a file belongs to."""

    cluster: str
    archive: str


@dataclass(frozen=True)
class Chain:
    """Segments that continue each other, and the base backups within them, in log order. Either may be empty."""

    origin: Origin
    bases: list[Base]
    segments: list[Segment]

    @property
    def first_index(self) -> int:
        """The index of the earliest state that can be restored. There must be a base backup."""
        return self.bases[0].head.index

    @property
    def last_index(self) -> int:
        """The index of the latest state."""
        return self.segments[-1].head.end.index if self.segments else self.first_index

    @cached_property
    def times(self) -> tuple[int, int] | None:
        """The earliest and the latest time; None if the log ends before the first base backup was taken."""
        if not self.segments:
            return None
        timeline = self.timeline()
        first_ms, last_ms = max(self.bases[0].unix_ms, timeline.start_ms), timeline.end_ms
        if first_ms > last_ms and timeline.steps:
            first_ms = timeline.steps[-1].to_ms
        return (first_ms, last_ms) if first_ms <= last_ms else None

    @property
    def number(self) -> int:
        """The highest number among its files."""
        return max((*(each.number for each in self.bases), *(each.head.last for each in self.segments[-1:])))

    def timeline(self, *, is_thorough: bool = False) -> Timeline:
        """Return the times of its segments, of which there must be one. Raises BackupError."""
        return Timeline(self.segments, self.bases[0].unix_ms if self.bases else None, is_thorough=is_thorough)

    def bases_for(self, index: int) -> list[Base]:
        """Return the base backups from which this index can be reached, the latest first."""
        return [each for each in self.bases[::-1] if each.head.index <= index <= self.last_index]


class Catalog:
    """The archive that these headers describe. If they mix several, the attributes are those of the latest."""

    def __init__(self, headers: Headers) -> None:
        self.headers: Final = headers
        self.store: Final = headers.store
        self.problems: Final = list(headers.problems)
        self.foreign: Final[list[File]] = []
        """The files that belong to another archive, or contradict the rest."""
        self.is_mixed = False
        self._spans: Final = sorted(filter(None, map(span_of, headers.files)))
        """The first and last number of every segment file, readable or not."""
        self.last_number: Final = max((last for _, last in self._spans), default=0)
        (origin, files), *others = _by_origin([*headers.segments, *headers.bases])
        self.origin: Final = origin
        self.bases: Final = [each for each in files if isinstance(each, Base)]
        self.segments: Final = [each for each in files if isinstance(each, Segment)]
        """The segments that were read, in order, each merged one before those that it replaces."""
        self.logs: Final[list[list[Chain]]] = []
        """The chains of each archive, in order. There is more than one only in a mixed copy."""
        self._lone_bases: Final[list[Chain]] = []
        self._add_logs(origin, files)
        for other, its_files in others:
            self._add_logs(other, its_files)
            is_same = other.cluster == origin.cluster
            self._note_foreign(
                its_files, "another archive of this cluster" if is_same else f"another cluster, {other.cluster[:8]}"
            )
        self.chains: Final = self.logs[0]
        self.latest: Final = headers.whole_head(self.chains[-1].segments[-1].path) if self.chains else None
        """The header of the latest readable segment."""
        self.problems.extend(self._missing())
        self.problems.sort()

    def ranges(self) -> list[Chain]:
        """Return the chains from which states can be restored, in log order. A base backup alone has one state."""
        found = [*(each for chains in self.logs for each in chains if each.bases), *self._lone_bases]
        return sorted(found, key=lambda each: (each.last_index, each.number))

    def _add_logs(self, origin: Origin, files: list[Base | Segment]) -> None:
        bases = sorted((each for each in files if isinstance(each, Base)), key=lambda each: each.head.index)
        segments, used = [each for each in files if isinstance(each, Segment)], set[File]()
        while True:
            sequences, segments = self._sequences(segments)
            self.logs.append([])
            for sequence in sequences:
                first, last = sequence[0].head.after.index, sequence[-1].head.end.index
                self.logs[-1].append(Chain(origin, [b for b in bases if first <= b.head.index <= last], sequence))
                used.update(each.path for each in self.logs[-1][-1].bases)
            if not segments:
                break
            self._note_foreign([*segments], "another archive than the segments with the same numbers")
        self._lone_bases.extend(Chain(origin, [each], []) for each in bases if each.path not in used)

    def _sequences(self, segments: list[Segment]) -> tuple[list[list[Segment]], list[Segment]]:
        """Return the sequences without the replaced segments, and those that do not fit their replacement."""
        sequences: list[list[Segment]] = []
        misfits: list[Segment] = []
        for segment in segments:
            head, before = segment.head, sequences[-1][-1].head if sequences else None
            if before is None:
                sequences.append([segment])
            elif head.last <= before.last:
                if not _is_within(head, before):
                    misfits.append(segment)
            elif _continues(head, before):
                sequences[-1].append(segment)
            else:
                if head.first <= before.last + 1 and not head.follows_gap:
                    self.problems.append(Problem(head.last, f"{segment.path} does not continue the segment before it."))
                sequences.append([segment])
        return sequences, misfits

    def _note_foreign(self, files: list[Base | Segment], source: str) -> None:
        self.is_mixed = True
        self.foreign.extend(each.path for each in files)
        subject = f"{files[0].path} is" if len(files) == 1 else f"{files[0].path} and {len(files) - 1:,} more files are"
        self.problems.append(Problem(0, f"{subject} from {source}."))

    def _missing(self) -> Iterator[Problem]:
        """Find the files that the latest segment requires, and that do not exist."""
        bases = {number_of(each.name) or 0 for each in self.headers.files if span_of(each) is None}
        required = self.latest.bases if self.latest else ()
        for number in required:
            if number not in bases:
                yield Problem(number, f"{self.store.describe(base_name(number))} is missing.")
        expected = min(required or bases or (first for first, _ in self._spans), default=0)
        end = max((self.last_number, *bases)) + 1  # a base backup is named after an existing segment
        for first, last in (*self._spans, (end, end)):
            if 0 < expected < first:
                path = self.store.describe(segment_name(expected, expected))
                others = f" to {segment_name(first - 1, first - 1)} are" if first - 1 > expected else " is"
                yield Problem(first - 1, f"{path}{others} missing.")
            expected = max(expected, first, last + 1)


def _by_origin(files: list[Base | Segment]) -> list[tuple[Origin, list[Base | Segment]]]:
    """Group files, beginning with the archive whose log ends latest. There is always one group.

    Files of 0.3.0 have no archive ID. If their cluster has only one, that archive is taken to continue them.
    """
    named = {Origin(each.head.cluster, each.head.archive) for each in files if each.head.archive}
    groups: dict[Origin, list[Base | Segment]] = {}
    for each in files:
        origin = Origin(each.head.cluster, each.head.archive)
        if not origin.archive and len(same := [other for other in named if other.cluster == origin.cluster]) == 1:
            origin = same[0]
        groups.setdefault(origin, []).append(each)

    def end_ms(origin: Origin) -> int:
        return max((each.head.until_ms for each in groups[origin] if isinstance(each, Segment)), default=0)

    return [(each, groups[each]) for each in sorted(groups, key=end_ms, reverse=True)] or [(Origin("", ""), [])]


def _is_within(head: SegmentHead, merged: SegmentHead) -> bool:
    """Return True if a merged segment has all entries of one that it replaces."""
    return merged.after.index <= head.after.index and head.end.index <= merged.end.index


def _continues(head: SegmentHead, before: SegmentHead) -> bool:
    """Return True if no entry is missing between two segments. Merged segments from different copies may overlap."""
    if head.first <= before.last:
        return before.after.index <= head.after.index <= before.end.index <= head.end.index
    if head.first > before.last + 1 and head.since_ms is not None and head.since_ms < before.until_ms:
        return False  # the missing segments have recorded a clock step
    return head.after == before.end and not head.follows_gap


def open_catalog(location: Location, replaced_max: int | None = REPLACED_MAX) -> Catalog:
    """Read an existing archive. Raises BackupError if the location has none."""
    headers = Headers(store_at(location), replaced_max)
    if not headers.files:
        raise NoSourceError(f"{location} is not an archive: it has no file written by 'typed-raft archive'.")
    return Catalog(headers)
