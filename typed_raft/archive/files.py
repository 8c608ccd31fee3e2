"""The files of an archive: their names, and the format of a log segment. See `docs/storage.md`."""

import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple

import msgspec

from messages.snapshot import Change
from server.backup.format import BackupError, BackupReader, BlockReader, Row, encode_blocks
from server.backup.log_protocol import Position
from typed_raft.cli.backup import open_output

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
    """A cluster time by which no entry after `end` was acknowledged."""
    follows_gap: bool = False
    """True if the segment does not continue the one before it, or is the first of the archive."""
    flushes: tuple[Flush, ...] = ()
    bases: tuple[int, ...] = ()
    """The numbers of the base backups that the archive must have. Earlier files are being pruned."""
    members: tuple[str, ...] = ()
    """The nodes' addresses, so that a restarted archiver can fail over."""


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


def base_name(number: int) -> str:
    """Return the name of the base backup that was begun when segment `number` was the latest."""
    return f"base-{number:010}.backup"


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


def write_segment(directory: Path, head: SegmentHead, rows: Iterable[Row]) -> None:
    """Write a segment, which gets its name once it is complete and durable. Raises BackupError."""
    with open_output(directory / segment_name(head.first, head.last), "the log") as write:
        for piece in encode_blocks(_SEGMENT, head, rows):
            write(piece)


@contextmanager
def open_file(path: Path) -> Iterator[BinaryIO]:
    """Open a file for reading. An OSError within the block becomes a BackupError that names the file."""
    try:
        with path.open("rb") as file:
            yield file
    except OSError as error:
        raise BackupError(f"Cannot read {path}: {(error.strerror or str(error)).lower()}.") from None


def segment_head(path: Path) -> SegmentHead:
    """Read only the header of a segment. Raises BackupError."""
    with open_file(path) as file:
        return BlockReader(_SEGMENT, SegmentHead, file, str(path)).head


def segment_rows(path: Path) -> Iterator[Row]:
    """Yield the verified rows of a segment. Raises BackupError."""
    with open_file(path) as file:
        yield from BlockReader(_SEGMENT, SegmentHead, file, str(path)).rows()


def base_rows(path: Path) -> Iterator[Row]:
    """Yield the verified rows of a base backup. Raises BackupError."""
    with open_file(path) as file:
        yield from BackupReader(file, str(path)).rows()


def read_entries(path: Path, head: SegmentHead) -> list[ArchivedEntry]:
    """Read and verify a whole segment. Raises BackupError."""
    entries: list[ArchivedEntry] = []
    try:
        for name, content in segment_rows(path):
            if name == _ENTRY:
                term, version, earliest_ms, latest_ms = map(int, content.split())
                entries.append(ArchivedEntry(term, version, earliest_ms, latest_ms, []))
            else:
                text = content.decode("latin-1") if name.startswith(_PUT) else None
                entries[-1].changes.append((name[1:].decode("latin-1"), text))
    except (ValueError, IndexError):
        raise BackupError(f"{path} is damaged: an entry is malformed.") from None
    if len(entries) != head.end.index - head.after.index:
        raise BackupError(f"{path} is damaged: its entries do not match its header.")
    return entries
