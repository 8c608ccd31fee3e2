"""`typed-raft catalog`: list what an archive can restore. `typed-raft verify`: check an archive or a backup."""

import sys
from collections import deque
from collections.abc import Iterator
from typing import Final

import msgspec

from server.backup.format import BackupError
from server.backup.key_count import KeyCounter
from typed_raft.admin.backup import describe_backup
from typed_raft.archive.catalog import Catalog, Chain, open_catalog
from typed_raft.archive.files import ClockStep, Flush, base_rows, read_entries
from typed_raft.archive.locations import S3_HELP, is_archive, open_backup_file, open_input
from typed_raft.archive.quarantines import suspicion
from typed_raft.archive.store import MissingFileError, UnavailableError
from typed_raft.archive.timeline import describe_step
from typed_raft.archive.times import time_text
from util.arguments import ArgumentParser
from util.exit_codes import exit_code_of
from util.tables import aligned

MISLEADING_STEP_MS: Final = 5000
"""Size from which `verify` fails for a step that 0.3.0 did not record. A slow commit looks like a smaller one."""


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


class StepRow(msgspec.Struct, frozen=True, kw_only=True):
    """A jump of the cluster's clock after the entry `index`."""

    index: int
    from_time: str
    to_time: str


class Listing(msgspec.Struct, frozen=True, kw_only=True):
    """The output of `catalog --json`."""

    cluster: str
    ranges: list[RangeRow]
    flushes: list[FlushRow]
    problems: list[str]
    clock_steps: list[StepRow]


def catalog(arguments: list[str]) -> int:
    """Run `catalog`. Exit code 0; 1 if a file is missing or has a damaged header; 2 if there is no archive."""
    parser = ArgumentParser(
        prog="typed-raft catalog",
        description="List the times and log entries to which an archive can be restored. Also list when FLUSHALL, "
        "FLUSHDB and SWAPDB were run.",
        epilog=f"Only the files' headers are read; 'typed-raft verify' reads everything. {S3_HELP} "
        "Exit code: 1 if a file is damaged or missing, 2 if there is nothing to read.",
    )
    parser.add_argument("archive", metavar="DIR", help="directory or s3://BUCKET/PREFIX of an archive")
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
    flushes = {flush.index: flush for chain in found.chains for each in chain.segments for flush in each.head.flushes}
    return Listing(
        cluster=found.origin.cluster,
        ranges=[*map(_range_row, ranges)],
        flushes=[_flush_row(flush, ranges) for flush in flushes.values()],
        problems=_problems(found),
        clock_steps=[_step_row(step) for each in found.chains for step in each.timeline().steps],
    )


def _problems(found: Catalog) -> list[str]:
    suspicions = (suspicion(each, found.headers.quarantined) for each in found.bases)
    return [*(problem.text for problem in found.problems), *filter(None, suspicions)]


def _step_row(step: ClockStep) -> StepRow:
    return StepRow(index=step.index, from_time=time_text(step.from_ms), to_time=time_text(step.to_ms))


def _range_row(each: Chain) -> RangeRow:
    first, last = (None, None) if each.times is None else map(time_text, each.times)
    return RangeRow(
        first_index=each.first_index,
        last_index=each.last_index,
        first_time=first,
        last_time=last,
        bases=len(each.bases),
    )


def _flush_row(flush: Flush, ranges: list[Chain]) -> FlushRow:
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
    if listing.clock_steps:
        steps = ((each.from_time, each.to_time, str(each.index)) for each in listing.clock_steps)
        yield from ("", *aligned([("clock jumped from", "to", "after entry"), *steps]))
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
    parser = ArgumentParser(
        prog="typed-raft verify",
        description="Read a backup or all files of an archive, and verify the checksums. For an archive, also check "
        "that no file is missing or belongs to another archive, and that the times are in order. Nothing is changed, "
        "and the archiver may be running.",
        epilog="Exit code: 0 if all is intact, 1 if something is damaged, missing or in cold storage, 2 if PATH "
        "cannot be read. " + S3_HELP,
    )
    parser.add_argument("path", metavar="PATH", help="archive or backup: a path, an s3:// URL, or - for stdin")
    path: str = parser.parse_args(arguments).path
    return exit_code_of(lambda: _verify_archive(path) if is_archive(path) else _verify_backup(path), BackupError)


def _verify_backup(path: str) -> int:
    with open_input(path):
        pass  # a file that cannot be opened is not a damaged one
    try:
        with open_backup_file(path) as reader:
            keys = KeyCounter()
            deque(keys.among(reader.rows()), maxlen=0)
    except UnavailableError:
        raise
    except BackupError as error:
        sys.stdout.write(f"{error}\n")
        return 1
    sys.stdout.write(f"{path} is intact: {describe_backup(reader.head, keys, reader.bytes)}.\n")
    return 0


def _verify_archive(location: str) -> int:
    found = open_catalog(location, replaced_max=None)
    problems = [*_problems(found), *_damaged_files(found)]
    if found.is_mixed:
        problems += ["These files do not belong with the others:", *sorted(f"  {each.name}" for each in found.foreign)]
    if not problems and not found.ranges():
        problems.append(f"{location} has no complete base backup.")
    timelines = [each.timeline(is_thorough=True) for each in found.chains]
    if any(step.from_ms - step.to_ms >= MISLEADING_STEP_MS for each in timelines for step in each.unrecorded):
        problems.append(
            f"{location} was written by release 0.3.0 across a clock step, so some of its headers have wrong times. "
            "That release may restore old data for a time near the step or after it. This one restores such a time "
            "correctly or refuses it; every index is safe."
        )
    lines = problems or [
        f"{location} is intact: {len(found.bases) + len(found.segments):,} files.",
        *_range_lines([*map(_range_row, found.ranges())]),
    ]
    lines = [*lines, *(describe_step(step) for each in timelines for step in each.steps)]
    sys.stdout.writelines(f"{line}\n" for line in lines)
    return 1 if problems else 0


def _damaged_files(found: Catalog) -> Iterator[str]:
    """Read every file whole."""
    for path, head in (*((each.path, None) for each in found.bases), *found.segments):
        try:
            deque(base_rows(path) if head is None else read_entries(path, head), maxlen=0)
        except MissingFileError:
            pass  # a running archiver has deleted it since the listing
        except UnavailableError:
            raise
        except BackupError as error:
            yield str(error)
