"""The contents of an archive according to the names and headers of its files: what can be restored, and what is
missing.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from server.backup.format import BackupError, BackupReader, Head
from typed_raft.archive.files import (
    BASE_NAME,
    SEGMENT_NAME,
    SegmentHead,
    base_name,
    open_file,
    segment_head,
    segment_name,
)
from typed_raft.archive.times import AtIndex, Target, parse_time


class Base(NamedTuple):
    """A base backup. All its entries were executed by `unix_ms`."""

    path: Path
    number: int
    head: Head
    unix_ms: int


class Segment(NamedTuple):
    """A log segment."""

    path: Path
    head: SegmentHead


class Problem(NamedTuple):
    """A file that is missing or unusable. `number` is the number in its name, the last if there are two."""

    number: int
    text: str


@dataclass(frozen=True, slots=True)
class Range:
    """The states that can be restored from some base backups and the unbroken log after the first of them."""

    bases: list[Base]
    segments: list[Segment]

    @property
    def first_index(self) -> int:
        """The index of the earliest state."""
        return self.bases[0].head.index

    @property
    def last_index(self) -> int:
        """The index of the latest state."""
        return self.segments[-1].head.end.index if self.segments else self.first_index

    @property
    def times(self) -> tuple[int, int] | None:
        """The earliest and the latest time; None if the log ends before the first base backup was taken."""
        until_ms = self.segments[-1].head.until_ms if self.segments else 0
        return (self.bases[0].unix_ms, until_ms) if self.bases[0].unix_ms <= until_ms else None

    @property
    def number(self) -> int:
        """The highest number among its files."""
        return max(self.bases[-1].number, self.segments[-1].head.last if self.segments else 0)

    def bases_for(self, target: Target) -> list[Base]:
        """Return the base backups from which `target` can be reached, the latest first."""
        if isinstance(target, AtIndex):
            return [each for each in self.bases[::-1] if each.head.index <= target.index <= self.last_index]
        times = self.times
        return [each for each in self.bases[::-1] if times and each.unix_ms <= target.unix_ms <= times[1]]


class Catalog:
    """A reading of an archive's directory. Raises BackupError if that cannot be listed."""

    def __init__(self, directory: Path) -> None:
        self.directory: Final = directory
        self.problems: Final[list[Problem]] = []
        self.bases: list[Base] = []
        self.segments: list[Segment] = []
        """All readable segments in order, each merged one before those that it replaces."""
        self._numbers: Final[list[tuple[int, int]]] = []
        """The first and last number of every segment file, readable or not."""
        self._base_numbers: Final[set[int]] = set()
        self._read_headers()
        self.cluster: Final = self._keep_one_cluster()
        self.last_number: Final = max((last for _, last in self._numbers), default=0)
        self.chains: Final = self._chains()
        """The sequences of segments that continue each other, without those that a merged one replaces."""
        self.problems.extend(self._missing())
        self.problems.sort()

    @property
    def is_empty(self) -> bool:
        """True if the directory has no file of an archive."""
        return not self._numbers and not self._base_numbers

    @property
    def latest(self) -> SegmentHead | None:
        """The header of the latest readable segment."""
        return self.chains[-1][-1].head if self.chains else None

    def ranges(self) -> list[Range]:
        """Return the ranges in log order. A base backup that no log continues is a range of one state."""
        found: list[Range] = []
        left = sorted(self.bases, key=lambda each: (each.head.index, each.number))
        for chain in self.chains:
            first, last = chain[0].head.after.index, chain[-1].head.end.index
            if bases := [each for each in left if first <= each.head.index <= last]:
                found.append(Range(bases, chain))
                left = [each for each in left if not first <= each.head.index <= last]
        found += (Range([each], []) for each in left)
        return sorted(found, key=lambda each: (each.last_index, each.number))

    def _read_headers(self) -> None:
        try:
            names = sorted(path.name for path in self.directory.iterdir())
        except OSError as error:
            raise BackupError(f"Cannot read {self.directory}: {(error.strerror or str(error)).lower()}.") from None
        for name in names:
            if found := BASE_NAME.fullmatch(name):
                self._read_base(self.directory / name, int(found[1]))
            elif found := SEGMENT_NAME.fullmatch(name):
                self._read_segment(self.directory / name, int(found[1]), int(found[2] or found[1]))
        self.segments.sort(key=lambda each: (each.head.first, -each.head.last))

    def _read_base(self, path: Path, number: int) -> None:
        try:
            with open_file(path) as file:
                head = BackupReader(file, str(path)).head
            self.bases.append(Base(path, number, head, parse_time(head.taken_at)))
        except BackupError as error:
            if not path.exists():
                return  # a running archiver has just pruned it
            self.problems.append(Problem(number, str(error)))
        self._base_numbers.add(number)

    def _read_segment(self, path: Path, first: int, last: int) -> None:
        try:
            head = segment_head(path)
        except BackupError as error:
            if not path.exists():
                return
            self.problems.append(Problem(last, str(error)))
        else:
            if (head.first, head.last) == (first, last):
                self.segments.append(Segment(path, head))
            else:
                self.problems.append(Problem(last, f"{path} has the content of {segment_name(head.first, head.last)}."))
        self._numbers.append((first, last))

    def _keep_one_cluster(self) -> str:
        """Return the ID of the cluster that wrote most files, and set the others aside as problems."""
        files: list[Base | Segment] = [*self.segments, *self.bases]
        counts = Counter(each.head.cluster for each in files)
        cluster = max(counts, key=counts.__getitem__, default="")
        for each in files:
            if each.head.cluster != cluster:
                number = each.number if isinstance(each, Base) else each.head.last
                self.problems.append(Problem(number, f"{each.path} is from another cluster, {each.head.cluster[:8]}."))
        self.bases = [each for each in self.bases if each.head.cluster == cluster]
        self.segments = [each for each in self.segments if each.head.cluster == cluster]
        return cluster

    def _chains(self) -> list[list[Segment]]:
        chains: list[list[Segment]] = []
        for segment in self.segments:
            head, before = segment.head, chains[-1][-1].head if chains else None
            if before is not None and head.last <= before.last:
                continue
            if before is not None and _continues(head, before):
                chains[-1].append(segment)
                continue
            if before is not None and head.first == before.last + 1 and not head.follows_gap:
                self.problems.append(Problem(head.last, f"{segment.path} does not continue the segment before it."))
            chains.append([segment])
        return chains

    def _missing(self) -> Iterator[Problem]:
        """Find the files that the latest segment requires, and that do not exist."""
        required = self.latest.bases if self.latest else ()
        for number in required:
            if number not in self._base_numbers:
                yield Problem(number, f"{self.directory / base_name(number)} is missing.")
        expected = min(required or self._base_numbers or (first for first, _ in self._numbers), default=0)
        end = max((self.last_number, *self._base_numbers)) + 1  # a base backup is named after an existing segment
        for first, last in (*sorted(self._numbers), (end, end)):
            if 0 < expected < first:
                path = self.directory / segment_name(expected, expected)
                others = f" to {segment_name(first - 1, first - 1)} are" if first - 1 > expected else " is"
                yield Problem(first - 1, f"{path}{others} missing.")
            expected = max(expected, first, last + 1)


def _continues(head: SegmentHead, before: SegmentHead) -> bool:
    """Return True if no entry is missing between two segments. Merged segments from different copies may overlap."""
    if head.first <= before.last:
        return head.after.index <= before.end.index <= head.end.index
    return head.after == before.end and not head.follows_gap


def open_catalog(directory: Path) -> Catalog:
    """Read an existing archive. Raises BackupError if the directory is none."""
    catalog = Catalog(directory)
    if catalog.is_empty:
        raise BackupError(f"{directory} is not an archive: it has no file written by 'typed-raft archive'.")
    return catalog
