"""`typed-raft catalog`: list what an archive can restore. `typed-raft verify`: check an archive or a backup."""

import argparse
import sys
from collections import deque
from collections.abc import Iterator
from pathlib import Path

import msgspec

from server.backup.format import BackupError
from server.backup.key_count import KeyCounter
from typed_raft.archive.catalog import Catalog, Range, open_catalog
from typed_raft.archive.files import Flush, base_rows, open_file, read_entries
from typed_raft.archive.times import time_text
from typed_raft.cli.backup import describe_backup
from typed_raft.cli.restore import open_backup_file
from util.exit_codes import exit_code_of
from util.tables import aligned
from util.text_files import STANDARD_STREAM


class RangeRow(msgspec.Struct, frozen=True, kw_only=True):
    """Consecutive states that can be restored. The times are None if only indexes can."""

    first_index: int
    last_index: int
    first_time: str | None
    last_time: str | None
    bases: int


class FlushRow(msgspec.Struct, frozen=True, kw_only=True):
    """A flush. `until` is the index of the state before it, or None if that cannot be restored."""

    index: int
    time: str
    is_exact: bool
    """False if the entry has no time, and was executed at some moment before `time`."""
    databases: tuple[int, ...]
    until: int | None


class Listing(msgspec.Struct, frozen=True, kw_only=True):
    """The output of `catalog --json`."""

    cluster: str
    ranges: list[RangeRow]
    flushes: list[FlushRow]
    problems: list[str]


def catalog(arguments: list[str]) -> int:
    """Run `catalog`. Exit code 0; 1 if a file is missing or has a damaged header; 2 if there is no archive."""
    parser = argparse.ArgumentParser(
        prog="typed-raft catalog",
        description="List the times and log entries to which an archive can be restored, and its flushes: FLUSHALL, "
        "FLUSHDB and SWAPDB.",
        epilog="Only the files' headers are read; 'typed-raft verify' reads everything.",
    )
    parser.add_argument("archive", metavar="DIR", type=Path, help="directory written by 'typed-raft archive'")
    parser.add_argument("--json", action="store_true", help="print one line of JSON")
    parsed = parser.parse_args(arguments)

    def do() -> int:
        listing = _listing(open_catalog(parsed.archive))
        lines = [msgspec.json.encode(listing).decode()] if parsed.json else [*_lines(listing), *listing.problems]
        sys.stdout.writelines(f"{line}\n" for line in lines)
        return 1 if listing.problems else 0

    return exit_code_of(do, BackupError)


def _listing(found: Catalog) -> Listing:
    ranges = found.ranges()
    flushes = {flush.index: flush for chain in found.chains for each in chain for flush in each.head.flushes}
    return Listing(
        cluster=found.cluster,
        ranges=[*map(_range_row, ranges)],
        flushes=[_flush_row(flush, ranges) for flush in flushes.values()],
        problems=[problem.text for problem in found.problems],
    )


def _range_row(each: Range) -> RangeRow:
    first, last = (None, None) if each.times is None else map(time_text, each.times)
    return RangeRow(
        first_index=each.first_index,
        last_index=each.last_index,
        first_time=first,
        last_time=last,
        bases=len(each.bases),
    )


def _flush_row(flush: Flush, ranges: list[Range]) -> FlushRow:
    before = flush.index - 1
    return FlushRow(
        index=flush.index,
        time=time_text(flush.unix_ms),
        is_exact=flush.is_exact,
        databases=flush.databases,
        until=before if any(each.first_index <= before <= each.last_index for each in ranges) else None,
    )


def _lines(listing: Listing) -> Iterator[str]:
    yield f"Archive of cluster {listing.cluster[:8]}"
    yield from _range_lines(listing.ranges)
    if not listing.flushes:
        yield "No flushes."
        return
    rows = (
        (
            each.time if each.is_exact else f"before {each.time}",
            str(each.index),
            ",".join(map(str, each.databases)),
            "not restorable" if each.until is None else f"--until {each.until}",
        )
        for each in listing.flushes
    )
    yield ""
    yield from aligned([("flushed at", "entry", "databases", "state before it"), *rows])


def _range_lines(ranges: list[RangeRow]) -> Iterator[str]:
    if not ranges:
        yield "Nothing can be restored: there is no complete base backup."
        return
    rows = [("from", "to", "entries", "base backups")]
    for each in ranges:
        if len(rows) > 1:
            rows.append(("(gap)", "", "", ""))
        entries = f"{each.first_index}-{each.last_index}"
        rows.append((each.first_time or "-", each.last_time or "-", entries, str(each.bases)))
    yield from aligned(rows)


def verify(arguments: list[str]) -> int:
    """Run `verify`. Exit code 0 if all is intact, 1 if something is damaged or missing, 2 if nothing can be read."""
    parser = argparse.ArgumentParser(
        prog="typed-raft verify",
        description="Read a backup or all files of an archive, and check their checksums and that none is missing. "
        "Nothing is changed, and the archiver may be running.",
        epilog="Exit code: 0 if all is intact, 1 if something is damaged or missing, 2 if PATH cannot be read.",
    )
    parser.add_argument("path", metavar="PATH", type=Path, help="directory of an archive, or backup file (- for stdin)")
    path: Path = parser.parse_args(arguments).path
    return exit_code_of(lambda: _verify_archive(path) if path.is_dir() else _verify_backup(path), BackupError)


def _verify_backup(path: Path) -> int:
    if str(path) != STANDARD_STREAM:
        with open_file(path):
            pass  # a file that cannot be opened is not a damaged one
    try:
        with open_backup_file(path) as reader:
            keys = KeyCounter()
            deque(keys.among(reader.rows()), maxlen=0)
    except BackupError as error:
        sys.stdout.write(f"{error}\n")
        return 1
    sys.stdout.write(f"{path} is intact: {describe_backup(reader.head, keys, reader.bytes)}.\n")
    return 0


def _verify_archive(directory: Path) -> int:
    found = open_catalog(directory)
    problems = [*(problem.text for problem in found.problems), *_damaged_files(found)]
    if not problems and not found.ranges():
        problems.append(f"{directory} has no complete base backup.")
    if problems:
        sys.stdout.writelines(f"{text}\n" for text in problems)
        return 1
    sys.stdout.write(f"{directory} is intact: {len(found.bases) + len(found.segments):,} files.\n")
    sys.stdout.writelines(f"{line}\n" for line in _range_lines([*map(_range_row, found.ranges())]))
    return 0


def _damaged_files(found: Catalog) -> Iterator[str]:
    """Read every file whole. One that a running archiver has deleted since the listing is no problem."""
    for path, head in (*((each.path, None) for each in found.bases), *found.segments):
        try:
            deque(base_rows(path) if head is None else read_entries(path, head), maxlen=0)
        except BackupError as error:
            if path.exists():
                yield str(error)
