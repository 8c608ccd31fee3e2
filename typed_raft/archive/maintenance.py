"""Housekeeping of an archive: merges small segments, and deletes the files that are no longer needed.

A file is deleted only some time after it was superseded, so that a copy in progress still finds all that it listed.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final

import msgspec

from typed_raft.archive.catalog import Base, Catalog, Segment
from typed_raft.archive.files import BASE_NAME, SEGMENT_NAME, segment_rows, write_segment

GRACE_S: Final = 3600
"""Seconds for which a superseded file is kept."""

SMALL_BYTES: Final = 4_000_000
MERGED_BYTES: Final = 32_000_000
"""The size below which segments are merged, and the size at which a merged one is complete."""


def oldest_needed(bases: Iterable[Base], since_ms: int) -> int:
    """Return the number of the latest base backup from which all states since `since_ms` can be restored, or 0."""
    return max((each.number for each in bases if each.unix_ms <= since_ms), default=0)


def prune(catalog: Catalog, oldest: int) -> None:
    """Delete the files before the base backup with the number `oldest`, damaged ones too. Raises OSError."""
    for path in sorted(catalog.directory.iterdir()):
        found = BASE_NAME.fullmatch(path.name) or SEGMENT_NAME.fullmatch(path.name)
        if found and int(found[found.lastindex or 1]) < oldest:
            path.unlink(missing_ok=True)


def delete_replaced(catalog: Catalog, merged_before_s: float) -> None:
    """Delete the segments that one replaces which was written before this Unix time. Raises OSError."""
    replaced_up_to = 0
    for path, head in catalog.segments:
        if head.last <= replaced_up_to:
            path.unlink(missing_ok=True)
        elif head.first < head.last and path.stat().st_mtime < merged_before_s:
            replaced_up_to = head.last


def mergeable(catalog: Catalog) -> Iterator[list[Segment]]:
    """Yield the groups of small consecutive segments that have not been merged. Raises OSError."""
    for segments in catalog.chains:
        groups: list[list[Segment]] = []
        total = 0
        for each in segments:
            size = each.path.stat().st_size
            if each.head.first < each.head.last or size >= SMALL_BYTES:
                continue
            if not groups or groups[-1][-1].head.last + 1 != each.head.first or total >= MERGED_BYTES:
                groups.append([])
                total = 0
            groups[-1].append(each)
            total += size
        yield from (group for group in groups if len(group) > 1)


def merge(group: Sequence[Segment]) -> None:
    """Write one segment with the entries of consecutive ones, which it verifies. Raises BackupError."""
    first = group[0].head
    head = msgspec.structs.replace(
        group[-1].head,
        first=first.first,
        after=first.after,
        follows_gap=first.follows_gap,
        flushes=tuple(flush for each in group for flush in each.head.flushes),
    )
    write_segment(group[0].path.parent, head, chain.from_iterable(segment_rows(each.path) for each in group))
