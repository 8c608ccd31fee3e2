"""Argument parsing for `typed-raft explore`."""

from __future__ import annotations

import argparse
import os
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from simulator.explore.campaign.batches import BATCH_SEEDS
from simulator.explore.campaign.campaign import Plan
from simulator.report.output_paths import check_directory, check_file
from util.durations import seconds_of
from util.installation import document
from util.program_name import command

_SEEDS_DEFAULT: Final = 1000
_SEEDS_MAX: Final = 10**9
_FIRST_MAX: Final = 2**62
_RANDOM_FIRST_MAX: Final = 2**31
_JOBS_MAX: Final = 256
_DURATION_S_MAX: Final = 7 * 24 * 3600
_EPILOG: Final = f"""\
Exit code: 0 when everything held for every seed, 1 when something did not, 2 for bad input or workers that cannot be
had, 129 after SIGHUP (the terminal was closed), 130 after Ctrl-C, 141 when whoever reads the output leaves, 143
after SIGTERM.
{document("exploring.md")} says what is drawn and injected, what is checked, and how to go on from a failure."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """The parsed options of `typed-raft explore`."""

    plan: Plan
    seconds: float | None
    """Time limit in seconds, or None to run all planned seeds."""
    jobs: int
    dask: str | None
    json: Path | None
    plain: bool
    trails: Path | None


def parse_arguments(arguments: Sequence[str]) -> Options:
    """Parse the command line. Usage errors exit with code 2; unusable paths raise `ConfigError`."""
    asked = _parser().parse_args(arguments)
    if asked.json is not None:
        check_file(asked.json, "the report")
    if asked.trails is not None:
        check_directory(asked.trails)
    jobs: int = asked.jobs or os.cpu_count() or 1
    count: int | None = (asked.seeds or _SEEDS_DEFAULT) if asked.seconds is None else None
    first: int | None = asked.seed
    return Options(
        plan=Plan(
            first=random.SystemRandom().randrange(_RANDOM_FIRST_MAX) if first is None else first,
            count=count,
            amnesia=asked.amnesia,
            stop_at_failure=asked.stop,
            batch_seeds=_batch_seeds(count, jobs),
        ),
        seconds=asked.seconds,
        jobs=jobs,
        dask=asked.dask,
        json=asked.json,
        plain=asked.plain,
        trails=asked.trails,
    )


def _batch_seeds(count: int | None, jobs: int) -> int:
    """Choose the batch size, smaller when there are so few seeds that some workers would idle."""
    return BATCH_SEEDS if count is None else max(1, min(BATCH_SEEDS, count // (2 * jobs)))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog=f"{command()} explore",
        description="Play random scenarios in virtual time, seed after seed, and name those in which a rule breaks.",
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    until = parser.add_mutually_exclusive_group()
    until.add_argument("--seeds", type=integer_in(1, _SEEDS_MAX), metavar="N", help="so many (default: 1000)")
    until.add_argument(
        "--for", type=duration_s, dest="seconds", metavar="TIME", help="as many as fit: 90, 90s, 10m, 2h"
    )
    where = parser.add_mutually_exclusive_group()
    where.add_argument(
        "--jobs", type=integer_in(1, _JOBS_MAX), metavar="N", help="processes (default: one for each core)"
    )
    where.add_argument("--dask", metavar="ADDRESS", help="let the workers of this Dask scheduler play, not processes")
    add("--seed", type=integer_in(0, _FIRST_MAX), metavar="N", help="the first seed (default: random, and shown)")
    add("--stop", action="store_true", help="end at the first failure (default: play on)")
    add("--amnesia", action="store_true", help="restart replicas that keep nothing on disk: it should find what breaks")
    add("--json", type=Path, metavar="OUT", help="write the whole report to this file")
    add("--plain", action="store_true", help="plain lines instead of the live display")
    add("--trails", type=Path, metavar="DIR", help="play the first failure again, and keep its replicas' trails here")
    return parser


def integer_in(low: int, high: int) -> Callable[[str], int]:
    """Return an argparse type that accepts integers from `low` to `high`."""

    def read(text: str) -> int:
        if not text.isascii() or not text.isdigit() or not low <= int(text) <= high:
            raise argparse.ArgumentTypeError(f"{text!r} must be a whole number from {low} to {high}")
        return int(text)

    return read


def duration_s(text: str) -> float:
    """Parse a duration such as 90, 90s, 10m or 2h into seconds."""
    seconds = seconds_of(text)
    if seconds is None or not 1 <= seconds <= _DURATION_S_MAX:
        raise argparse.ArgumentTypeError(f"{text!r} must be a time from 1s to 168h, such as 90, 90s, 10m or 2h")
    return float(seconds)
