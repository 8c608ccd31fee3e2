"""Which trail a command reads: the directory that was named, or the newest one."""

import argparse
import sys
from pathlib import Path
from typing import Final

from audit.reading.directory import read
from audit.reading.files import ReadError, holds_a_trail, listing, reason_of, trail_file
from audit.reading.problems import Severity
from audit.reading.trails import Trails
from capture.events import FILE

RUNS: Final = Path("runs")
"""Where replicas write when nothing else is said."""


def add_directory(parser: argparse.ArgumentParser) -> None:
    """Let the command take the directory of a trail."""
    parser.add_argument(
        "directory",
        metavar="TRAIL_DIR",
        type=Path,
        nargs="?",
        help="the directory of the run's trails (default: the newest under ./runs)",
    )


def directory_of(parsed: argparse.Namespace) -> Path:
    """The directory that was named, or the newest, which is said on stderr; raises ReadError."""
    named: Path | None = parsed.directory
    if named is not None:
        return named
    newest = newest_run(RUNS)
    sys.stderr.write(f"Reading {newest}, the newest run.\n")
    return newest


def newest_run(runs: Path) -> Path:
    """The directory under `runs` whose trail was written to last; raises ReadError."""
    names = listing(runs).others if runs.is_dir() else ()
    found = [runs / name for name in names if holds_a_trail(runs / name)]
    if not found:
        raise ReadError(
            f"There is no trail under ./{runs}; name the directory of one, or simulate with --trails {runs}."
        )
    try:
        return max(found, key=_last_written)
    except OSError as error:
        raise ReadError(f"{error.filename or runs}: it cannot be read: {reason_of(error)}.") from None


def _last_written(directory: Path) -> float:
    return max(path.stat().st_mtime for path in directory.iterdir() if trail_file(path.name) or path.name == FILE)


def read_replica_trails(directory: Path, command: str) -> Trails:
    """The same for a command that runs replicas again; raises ReadError where these left no trails of their own."""
    trails = read_and_warn(directory)
    require_replica_trails(trails, command)
    return trails


def require_replica_trails(trails: Trails, command: str) -> None:
    """Raise ReadError when only what the network saw of the replicas is known."""
    if trails.is_seen_only:
        raise ReadError(
            f"{trails.directory}: there is no trail in this directory but that of the network, and {command} looks "
            "inside replicas; these were seen from outside only. summary, timeline and page show this run."
        )


def read_and_warn(directory: Path) -> Trails:
    """Read the trail, and say on stderr what is wrong with it; raises ReadError."""
    trails = read(directory)
    for problem in trails.problems:
        kind = "damage: " if problem.severity is Severity.DAMAGE else ""
        sys.stderr.write(f"{kind}{problem}\n")
    return trails
