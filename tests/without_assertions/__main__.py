"""Runs seeds and mutants: `python -m tests.without_assertions [--seeds N] [--mutants N] [--jobs J]`."""

import argparse
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Final

from tests.mutants.copies import trial_of
from tests.mutants.mutant import Mutant
from tests.mutants.table import MUTANTS
from tests.mutants.trial import Trial
from util.systems import usable_cpus

LOT_SEEDS: Final = 100
MUTANT_SEEDS: Final = 2_000
"""Number of seeds after which a mutant counts as surviving."""


def main(arguments: Sequence[str]) -> int:
    """Run seeds and mutants; return 0 if no seed failed and every mutant was caught."""
    parser = _parser()
    asked = parser.parse_args(arguments)
    if asked.seeds <= 0 and asked.mutants <= 0:
        parser.error("nothing to do: give --seeds, --mutants or both")
    with ThreadPoolExecutor(max_workers=asked.jobs) as pool:
        clean = list(pool.map(lambda lot: _is_clean(lot[0], lot[1]), lots(asked.seeds)))
        caught = list(pool.map(_is_caught, chosen(asked.mutants)))
    if clean:
        print(f"{asked.seeds} seeds played: {'all clean' if all(clean) else 'NOT ALL CLEAN'}.")
    if caught:
        print(f"{sum(caught)} of {len(caught)} mutants caught.")
    return 0 if all(clean) and all(caught) else 1


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m tests.without_assertions",
        description="Run replicas without assertions, as under python -OO, in a simulator that keeps its own.",
    )
    add = parser.add_argument
    add("--seeds", type=int, default=0, metavar="N", help="run the first N seeds of 'explore'")
    add("--mutants", type=int, default=0, metavar="N", help="check that N mutants from all families are still caught")
    add("--jobs", type=int, default=usable_cpus(), metavar="J", help="parallel jobs (default: one per core)")
    return parser


def lots(seeds: int) -> list[tuple[int, int]]:
    """Return the first seed and the size of each batch."""
    return [(first, min(LOT_SEEDS, seeds - first)) for first in range(0, seeds, LOT_SEEDS)]


def chosen(count: int) -> list[Mutant]:
    """Pick this many mutants evenly from the table, which is ordered by family."""
    few = min(count, len(MUTANTS))
    return [MUTANTS[number * len(MUTANTS) // few] for number in range(few)]


def _is_clean(first: int, seeds: int) -> bool:
    trial = trial_of(None, seeds=seeds, first=first, assertions=False)
    _say(f"seeds {first} to {first + seeds - 1}", trial, otherwise="clean")
    return trial.seed is None


def _is_caught(mutant: Mutant) -> bool:
    trial = trial_of(mutant, seeds=MUTANT_SEEDS, assertions=False)
    _say(mutant.name, trial, otherwise="SURVIVED")
    return trial.seed is not None


def _say(what: str, trial: Trial, *, otherwise: str) -> None:
    found = otherwise if trial.seed is None else f"seed {trial.seed} {trial.checker}: {trial.rule} ({trial.sentence})"
    print(f"{what:<48} {found}", flush=True)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
