"""The command line of `python -m benchmarks simulator`."""

import argparse
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.simulator_families import PARTS, Part

SECONDS_MIN: Final = 5
"""Minimum duration of a run that the simulator accepts, in seconds."""


class Options(argparse.Namespace):
    """The parsed options of the simulator benchmark."""

    rounds: int
    failovers: int
    only: tuple[Part, ...]
    seconds: int | None
    json: Path | None


def parse(words: Sequence[str] | None, description: str | None) -> Options:
    """Parse the command line; on an error, print a message and exit with code 2."""
    parser = benchmark_parser("simulator", description)
    parser.add_argument(
        "--rounds", type=_at_least(1), default=3, metavar="N", help="runs per scenario family (default: 3)"
    )
    parser.add_argument(
        "--failovers", type=_at_least(1), default=10, metavar="N", help="leader kills per profile (default: 10)"
    )
    parser.add_argument(
        "--only",
        type=_parts,
        default=PARTS,
        metavar="PART[,PART]",
        help=f"parts to run, of {', '.join(PARTS)} (default: all)",
    )
    parser.add_argument(
        "--seconds",
        type=_at_least(SECONDS_MIN),
        metavar="S",
        help=f"shorten each run to S seconds (at least {SECONDS_MIN}); skips the targets for messages",
    )
    parser.add_argument("--json", type=_new_file, metavar="OUT", help="write all measurements to this file")
    return parser.parse_args(words, namespace=Options())


def _at_least(least: int) -> Callable[[str], int]:
    def number(text: str) -> int:
        if not (text.isascii() and text.isdigit() and int(text) >= least):
            raise argparse.ArgumentTypeError(f"{text!r} must be an integer of at least {least}")
        return int(text)

    return number


def _parts(text: str) -> tuple[Part, ...]:
    unknown = [word for word in text.split(",") if word not in PARTS]
    if unknown:
        raise argparse.ArgumentTypeError(f"{unknown[0]!r} is not one of {', '.join(PARTS)}")
    return tuple(part for part in PARTS if part in text.split(","))


def _new_file(text: str) -> Path:
    """Validate the output path before the runs, so that a bad path does not waste them."""
    path = Path(text)
    if path.is_dir() or not path.parent.is_dir():
        raise argparse.ArgumentTypeError(f"{text!r} must be a file in a directory that exists")
    return path
