"""Housekeeping of an archive: merges small segments, and finds the files that are no longer needed.

A file is deleted only some time after it was superseded, so that a copy in progress still finds all that it listed.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Final

import msgspec

from typed_raft.archive.catalog import Catalog
from typed_raft.archive.files import Segment, load_segment, number_of, segment_rows, write_segment
from typed_raft.archive.headers import span_of
from typed_raft.archive.store import File

GRACE_S: Final = 3600
"""Seconds for which a superseded file is kept."""

SMALL_BYTES: Final = 4_000_000
MERGED_BYTES: Final = 32_000_000
"""The size below which segments are merged, and the size at which a merged one is complete."""


def expired(catalog: Catalog, oldest: int) -> list[File]:
    """Return the files before the base backup with the number `oldest`, damaged ones too, base backups first."""
    return [each for each in catalog.headers.files if (number_of(each.name) or 0) < oldest]


def replaced(catalog: Catalog, merged_before_ms: int) -> Iterator[tuple[Segment, list[File]]]:
    """Yield each merged segment that was written before this Unix time, with the files that it replaces, if any."""
    spans = sorted((span, each) for each in catalog.headers.files if (span := span_of(each)))
    firsts = [first for (first, _), _ in spans]
    for merged in (segment for each in catalog.chains for segment in each.segments):
        path, head = merged
        within = spans[bisect_left(firsts, head.first) : bisect_left(firsts, head.last + 1)]
        files = [each for (_, last), each in within if last <= head.last and each.name != path.name]
        if files and path.modified_ms < merged_before_ms:
            yield merged, files


def mergeable(catalog: Catalog) -> Iterator[list[Segment]]:
    """Yield the groups of small consecutive segments that have not been merged."""
    for each_chain in catalog.chains:
        groups: list[list[Segment]] = []
        total = 0
        for each in each_chain.segments:
            if each.head.first < each.head.last or each.path.size >= SMALL_BYTES:
                continue
            if not groups or total >= MERGED_BYTES or not _is_next(each, groups[-1][-1]):
                groups.append([])
                total = 0
            groups[-1].append(each)
            total += each.path.size
        yield from (group for group in groups if len(group) > 1)


def _is_next(segment: Segment, before: Segment) -> bool:
    """Return True for the next number, unless only one is from 0.3.0, whose times are read differently."""
    is_alike = (segment.head.since_ms is None) == (before.head.since_ms is None)
    return is_alike and segment.head.first == before.head.last + 1


def merge(group: Sequence[Segment]) -> None:
    """Write one segment with the entries of consecutive ones, which it verifies. Raises BackupError."""
    first = group[0].head
    last, last_rows = load_segment(group[-1].path)  # with its `bases`, which `Headers` leaves out
    head = msgspec.structs.replace(
        last,
        first=first.first,
        after=first.after,
        since_ms=first.since_ms,
        follows_gap=first.follows_gap,
        flushes=tuple(flush for each in group for flush in each.head.flushes),
        clock_steps=tuple(step for each in group for step in each.head.clock_steps),
    )
    write_segment(group[0].path.store, head, chain(*(segment_rows(each.path) for each in group[:-1]), last_rows))
