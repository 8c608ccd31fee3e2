"""The files of an archive: their names, and the format of a log segment.

A segment has the blocks of a backup file (`server.backup.format`), with `SegmentHead` as its header. Each log entry
begins with a record named `=`, which has the four numbers of an `ArchivedEntry`. Its changes follow: `+NAME` sets a
record, and `-NAME` deletes one. The content of a file `QUARANTINED-0003` does not matter.

Files of release 0.3.0 have no `since_ms`, `clock_steps` or `archive`, and their `until_ms` never goes back. One archive
may have files of both kinds.

An archive has base backups, and the log in numbered segments. Replies, pub/sub messages and client sessions are not
archived.

- `log-0000000007.segment`: Segment 7: consecutive log entries, or none. No number is skipped.
- `log-0000000007-0000000606.segment`: Segments 7 to 606. The archiver merges segments every ten minutes.
- `base-0000000007.backup`: A backup that began after segment 7 was written.
- `QUARANTINED-0003`: Marks that node 0003 was quarantined.
"""

import io
import re
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

import msgspec

from messages.snapshot import Change
from protocol.archiving.log_protocol import Position
from server.backup.format import BackupError, BackupReader, BlockReader, Head, Row, encode_blocks
from typed_raft.archive.store import File, FileStore

BASE_NAME: Final = re.compile(r"base-([0-9]{10})\.backup")
SEGMENT_NAME: Final = re.compile(r"log-([0-9]{10})(?:-([0-9]{10}))?\.segment")

_SEGMENT: Final = "log segment"
_ENTRY: Final = b"="
_PUT: Final = b"+"
_DELETE: Final = b"-"


class Flush(msgspec.Struct, frozen=True, kw_only=True):
    """An entry that emptied databases: `FLUSHALL`, `FLUSHDB` or `SWAPDB`."""

    index: int
    unix_ms: int
    is_exact: bool = True
    """False if the entry has no time. `unix_ms` is then the time by which it had been executed."""
    databases: tuple[int, ...]


class ClockStep(msgspec.Struct, frozen=True, kw_only=True):
    """A jump of cluster time after the entry `index`: the last time that was read before it, and the first after it."""

    index: int
    from_ms: int
    to_ms: int
    number: int
    """The number of the segment in which the step was first recorded."""
    unseen_ms: int | None = None
    """The longest time for which the clock may have run on after `from_ms`; None if that is unknown."""


class BaseHead(Head, frozen=True, kw_only=True):
    """The header of a base backup. None of its entries is later than `taken_at`."""

    archive: str = ""
    """As in `SegmentHead`."""
    node: str = ""
    """The ID of the node that sent it. Empty up to 0.5.0."""


class SegmentHead(msgspec.Struct, frozen=True, kw_only=True):
    """The header of a log segment, which holds the entries after `after`, up to `end`. There may be none."""

    release: str
    cluster: str
    first: int
    last: int
    """Segments are numbered consecutively. A merged one replaces those from `first` to `last`."""
    after: Position
    end: Position
    until_ms: int
    """A cluster time by which no entry after `end` was acknowledged. It goes back if cluster time does."""
    follows_gap: bool = False
    """True if the segment does not continue the one before it, or is the first of the archive."""
    flushes: tuple[Flush, ...] = ()
    bases: tuple[int, ...] = ()
    """The numbers of the base backups that the archive must have, with all later segments. Earlier files are pruned."""
    members: tuple[str, ...] = ()
    """The nodes' addresses, so that a restarted archiver can fail over."""
    archive: str = ""
    """The archive's random ID, which tells its files from those of another in the same copy. Empty in 0.3.0."""
    since_ms: int | None = None
    """A cluster time by which all entries up to `after` were executed. None in 0.3.0, which recorded no clock steps."""
    clock_steps: tuple[ClockStep, ...] = ()


class ArchivedEntry(NamedTuple):
    """The part of a log entry that a restore needs. `version` is the data version that it sets, or 0.

    It was not acknowledged before `earliest_ms`, and was executed by `latest_ms`.
    """

    term: int
    version: int
    earliest_ms: int
    latest_ms: int
    changes: list[Change]

    @property
    def has_time(self) -> bool:
        """True if the leader wrote its time into the entry."""
        return self.earliest_ms == self.latest_ms


class Base(NamedTuple):
    """A base backup. All its entries were executed by `unix_ms`."""

    path: File
    number: int
    head: BaseHead
    unix_ms: int


class Segment(NamedTuple):
    """A log segment."""

    path: File
    head: SegmentHead


def base_name(number: int) -> str:
    """Return the name of the base backup that was begun when segment `number` was the latest."""
    return f"base-{number:010}.backup"


def number_of(name: str) -> int | None:
    """Return the last number in the name of an archive's file, or None for any other name."""
    found = BASE_NAME.fullmatch(name) or SEGMENT_NAME.fullmatch(name)
    return None if found is None else int(found[found.lastindex or 1])


def segment_name(first: int, last: int) -> str:
    """Return the name of a segment."""
    return f"log-{first:010}.segment" if first == last else f"log-{first:010}-{last:010}.segment"


def entry_rows(entries: Iterable[ArchivedEntry]) -> Iterator[Row]:
    """Encode entries as the rows of a segment: one that begins each entry, and one for each of its changes."""
    for entry in entries:
        yield _ENTRY, b"%d %d %d %d" % entry[:4]
        for name, content in entry.changes:
            if content is None:
                yield _DELETE + name.encode("latin-1"), b""
            else:
                yield _PUT + name.encode("latin-1"), content.encode("latin-1")


def segment_pieces(head: SegmentHead, rows: Iterable[Row]) -> Iterator[bytes]:
    """Encode a segment."""
    return encode_blocks(_SEGMENT, head, rows)


def write_segment(store: FileStore, head: SegmentHead, rows: Iterable[Row]) -> None:
    """Write a segment, which gets its name once it is complete and durable. Raises BackupError."""
    with store.create(segment_name(head.first, head.last), "the log") as write:
        for piece in segment_pieces(head, rows):
            write(piece)


def is_stored(store: FileStore, head: SegmentHead, rows: Iterable[Row]) -> bool:
    """Return True if the existing segment of this name has exactly this content. Raises BackupError."""
    with store.open(segment_name(head.first, head.last)) as file:
        return all(file.read(len(piece)) == piece for piece in segment_pieces(head, rows))


def segment_head(path: File) -> SegmentHead:
    """Read only the header of a segment. Raises BackupError."""
    with path.store.open(path.name, only_start=True) as file:
        return BlockReader(_SEGMENT, SegmentHead, file, str(path)).head


def base_head(path: File) -> BaseHead:
    """Read only the header of a base backup. Raises BackupError."""
    with path.store.open(path.name, only_start=True) as file:
        return BlockReader("backup", BaseHead, file, str(path)).head


def segment_rows(path: File) -> Iterator[Row]:
    """Yield the verified rows of a segment. Raises BackupError."""
    with path.store.open(path.name) as file:
        yield from BlockReader(_SEGMENT, SegmentHead, file, str(path)).rows()


def load_segment(path: File) -> tuple[SegmentHead, Iterator[Row]]:
    """Read a small segment with one request, and return its header and its verified rows. Raises BackupError."""
    with path.store.open(path.name) as file:
        reader = BlockReader(_SEGMENT, SegmentHead, io.BytesIO(file.read(path.size)), str(path))
    return reader.head, reader.rows()


def base_rows(path: File) -> Iterator[Row]:
    """Yield the verified rows of a base backup. Raises BackupError."""
    with path.store.open(path.name) as file:
        yield from BackupReader(file, str(path)).rows()


def read_entries(path: File, head: SegmentHead) -> Iterator[ArchivedEntry]:
    """Yield the entries of a segment. Each is whole and verified, even if a later one raises BackupError."""
    entry, count = None, 0
    for name, content in segment_rows(path):
        if name == _ENTRY:
            if entry is not None:
                yield entry
            try:
                term, version, earliest_ms, latest_ms = map(int, content.split())
            except ValueError:
                raise BackupError(f"{path} is damaged: an entry is malformed.") from None
            entry, count = ArchivedEntry(term, version, earliest_ms, latest_ms, []), count + 1
        elif entry is None:
            raise BackupError(f"{path} is damaged: an entry is malformed.")
        else:
            text = content.decode("latin-1") if name.startswith(_PUT) else None
            entry.changes.append((name[1:].decode("latin-1"), text))
    if count != head.end.index - head.after.index:
        raise BackupError(f"{path} is damaged: its entries do not match its header.")
    if entry is not None:
        yield entry
