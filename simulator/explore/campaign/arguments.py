"""Argument parsing for `typed-raft explore`."""

import argparse
import difflib
import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from simulator.explore.campaign.batches import BATCH_SEEDS
from simulator.explore.campaign.campaign import Plan
from simulator.explore.generation.selection import SUMMARIES
from simulator.report.output_paths import check_directory, check_file
from util.arguments import ArgumentParser
from util.durations import seconds_of
from util.installation import document
from util.program_name import command
from util.systems import usable_cpus

_SEEDS_DEFAULT: Final = 1000
_SEEDS_MAX: Final = 10**9
_FIRST_MAX: Final = 2**62
_RANDOM_FIRST_MAX: Final = 2**31
_JOBS_MAX: Final = 256
_DURATION_S_MAX: Final = 7 * 24 * 3600
_SITUATIONS: Final = "\n".join(f"  {name:<26}{summary}" for name, summary in SUMMARIES.items())
_EPILOG: Final = f"""\
situations:
{_SITUATIONS}

Exit code: 0 if all seeds passed, 1 if any failed, 2 for invalid input or unavailable workers, 129 after SIGHUP (the
terminal was closed), 130 after Ctrl-C, 141 if the output pipe was closed, 143 after SIGTERM.
{document("simulator.md")} describes the scenarios, and how to debug a failure."""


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
    jobs: int = asked.jobs or usable_cpus()
    count: int | None = (asked.seeds or _SEEDS_DEFAULT) if asked.seconds is None else None
    first: int | None = asked.seed
    return Options(
        plan=Plan(
            first=random.SystemRandom().randrange(_RANDOM_FIRST_MAX) if first is None else first,
            count=count,
            amnesia=asked.amnesia,
            stop_at_failure=asked.stop,
            batch_seeds=_batch_seeds(count, jobs),
            situation=asked.situation,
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
    parser = ArgumentParser(
        prog=f"{command()} explore",
        description="Run one random scenario per seed in virtual time, and report the seeds that violate an invariant.",
        epilog=_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    until = parser.add_mutually_exclusive_group()
    until.add_argument("--seeds", type=integer_in(1, _SEEDS_MAX), metavar="N", help="number of seeds (default: 1000)")
    until.add_argument(
        "--for", type=duration_s, dest="seconds", metavar="TIME", help="run for this long: 90, 90s, 10m, 2h"
    )
    where = parser.add_mutually_exclusive_group()
    where.add_argument(
        "--jobs", type=integer_in(1, _JOBS_MAX), metavar="N", help="worker processes (default: one per core)"
    )
    where.add_argument("--dask", metavar="ADDRESS", help="run on this Dask scheduler's workers, not locally")
    add("--seed", type=integer_in(0, _FIRST_MAX), metavar="N", help="first seed (default: random; it is printed)")
    add("--stop", action="store_true", help="stop at the first failure")
    what = parser.add_mutually_exclusive_group()
    what.add_argument(
        "--situation",
        type=_situation,
        metavar="NAME",
        help="run only the seeds that generate this situation (see below)",
    )
    what.add_argument(
        "--amnesia", action="store_true", help="restart replicas without persistent state (failures are expected)"
    )
    add("--json", type=Path, metavar="OUT", help="write the full report to this file")
    add("--plain", action="store_true", help="plain lines instead of the live display")
    add("--trails", type=Path, metavar="DIR", help="rerun the first failure and write its audit trails here")
    return parser


def _situation(text: str) -> str:
    if text not in SUMMARIES:
        close = "".join(f"; did you mean {each!r}?" for each in difflib.get_close_matches(text, SUMMARIES, n=1))
        raise argparse.ArgumentTypeError(f"{text!r} is none of the situations that --help lists{close}")
    return text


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
