"""Shared parts of `audit log` and `audit check`: the DATA_DIR argument, and the state read from a data directory."""

import argparse
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import Final, TypeAlias

from audit.reading.files import ReadError, listing
from storage.database.rows import INDEX_MAX, EntryRow, Identity, RecordRow, State
from storage.schema import replicas_in
from util.wording import reason_of

UNREADABLE: Final = 2
"""Exit code for a replica's directory that cannot be read."""

Gap: TypeAlias = tuple[int, int]
"""The first and last index of a range of missing log entries."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredState:
    """The stored state of one replica. `identity` and `state` are None if damaged; rows are not yet verified.

    `first` and `last` are the requested range of entries. `records` is None unless the snapshot's records were
    requested.
    """

    directory: Path
    identity: Identity | None
    state: State | None
    first: int
    last: int
    entries: tuple[EntryRow, ...]
    records: tuple[RecordRow, ...] | None

    def gaps(self) -> tuple[Gap, ...]:
        """Return the ranges of missing entries, including those at either end if the log's bounds are known."""
        indexes = [row[0] for row in self.entries]
        if self.state is not None:
            first, last = max(self.first, self.state.first_index), min(self.last, self.state.last_index)
            indexes = [first - 1, *(index for index in indexes if first <= index <= last), last + 1]
        return tuple((one + 1, other - 1) for one, other in pairwise(indexes) if other > one + 1)

    def lacks_records(self) -> bool:
        """Return True if the number of snapshot records differs from the stored count."""
        return self.records is not None and self.state is not None and len(self.records) != self.state.records


def add_data_directory(parser: argparse.ArgumentParser) -> None:
    """Add the DATA_DIR argument to a command."""
    parser.add_argument(
        "directory",
        metavar="DATA_DIR",
        type=Path,
        help="one replica's directory, or a directory that contains those of replicas",
    )


def replicas_of(parsed: argparse.Namespace) -> tuple[Path, ...]:
    """Return the replica directories that DATA_DIR refers to. Raises ReadError if there are none."""
    directory: Path = parsed.directory
    listing(directory, "the directory of one replica, or its parent (RAFT_DATA)")
    found = replicas_in(directory)
    if not found:
        raise ReadError(f"{directory}: no replica data found; specify the directory that was used as RAFT_DATA.")
    return found


def for_each_replica(replicas: Iterable[Path], show: Callable[[Path], int]) -> int:
    """Call `show` for each replica and return the highest exit code. An unreadable replica is reported and skipped."""
    return max([_of_one(directory, show) for directory in replicas])


def _of_one(directory: Path, show: Callable[[Path], int]) -> int:
    try:
        listing(directory)
        return show(directory)
    except ReadError as error:
        sys.stderr.write(f"{error}\n")
        return UNREADABLE


def unreadable(directory: Path, error: OSError) -> str:
    """Build the error message for an OS error on a file in a replica's directory."""
    return f"{error.filename or directory}: cannot be read: {reason_of(error)}."


def log_index(text: str) -> int:
    """Parse a log index from the command line. Raises `argparse.ArgumentTypeError` unless it is a positive integer."""
    if not (text.isascii() and text.isdigit() and int(text) > 0):
        raise argparse.ArgumentTypeError(f"{text!r} is not a valid log index: expected an integer of at least 1")
    return min(int(text), INDEX_MAX)
