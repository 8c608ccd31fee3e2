"""`python -m tests.mutants [NAME ...] [OPTION ...]`: checks that random scenarios catch each injected bug."""

import argparse
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from simulator.explore.campaign.arguments import duration_s
from simulator.explore.shrinking.shrinking import SECONDS, TRIES
from tests.mutants.copies import recorded_trial_of, trial_with_hint
from tests.mutants.mutant import Mutant
from tests.mutants.recorded_trial import RecordedTrial
from tests.mutants.remembered import remember, remembered
from tests.mutants.report import Tried, holds_on_the_right_code, markdown
from tests.mutants.table import MUTANTS
from tests.mutants.trial import Trial
from util.systems import usable_cpus

SEEDS: Final = 2_000


def main(arguments: Sequence[str]) -> int:
    """Run the named mutants, or all. Return 0 if every one was caught, and `audit verify` cleared none."""
    asked = _parser().parse_args(arguments)
    chosen = [mutant for mutant in MUTANTS if not asked.names or any(part in mutant.name for part in asked.names)]
    if not chosen:
        print(f"No mutant's name contains {' or '.join(asked.names)}.", file=sys.stderr)
        return 2
    hints = {} if asked.afresh else remembered()
    verified: dict[str, RecordedTrial] = {}

    def tried(mutant: Mutant) -> Tried:
        hint = hints.get(mutant.name)
        trial = trial_with_hint(mutant, hint, seeds=asked.seeds, tries=asked.tries, seconds=asked.seconds)
        print(_line(mutant, trial), flush=True)
        if trial.seed is not None and trial.checker != "liveness" and mutant.played_by is None:
            verified[mutant.name] = recorded_trial_of(mutant, trial.seed)
        return mutant, trial

    with ThreadPoolExecutor(max_workers=asked.jobs) as pool:
        all_tried = list(pool.map(tried, chosen))
    if asked.remember:
        remember({mutant.name: trial.seed for mutant, trial in all_tried if trial.seed is not None})
    if asked.out is not None:
        asked.out.write_text(markdown(all_tried), "utf-8")
    blamed = [mutant.name for mutant, trial in all_tried if not holds_on_the_right_code(trial)]
    survived = [mutant.name for mutant, trial in all_tried if trial.seed is None]
    print(
        f"{len(all_tried) - len(survived)} of {len(all_tried)} mutants caught."
        + "".join(f"\n  not {n}" for n in survived)
        + "".join(f"\n  its scenario fails without it: {n}" for n in blamed)
    )
    cleared = [name for name, recorded in verified.items() if recorded.disagrees]
    confirmed = sum(recorded.is_confirmed for recorded in verified.values())
    print(
        f"Of {len(verified)} runs that broke a safety rule, `audit verify` confirmed {confirmed}, and disagreed with "
        f"{len(cleared)}. It said that it could not check the others." + "".join(f"\n  not {n}" for n in cleared)
    )
    return 1 if survived or blamed or cleared else 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m tests.mutants",
        description="Inject known bugs into copies of the code, and run random scenarios until one catches each bug.",
        epilog="Exit code: 0 if all mutants were caught; 1 if one survived, if its scenario also fails "
        "without the bug, or if `audit verify` clears its recording; 2 if no name matches, or on a usage error.",
    )
    add = parser.add_argument
    add("names", nargs="*", metavar="NAME", help="run the mutants whose names contain NAME (default: all)")
    add("--seeds", type=int, default=SEEDS, metavar="N", help="maximum seeds per mutant (default: %(default)s)")
    add(
        "--tries",
        type=int,
        default=TRIES,
        metavar="N",
        help="maximum runs for shrinking each failure; 0 turns shrinking off (default: %(default)s)",
    )
    add(
        "--for",
        type=duration_s,
        dest="seconds",
        default=SECONDS,
        metavar="TIME",
        help="time limit for shrinking each failure (default: 3m)",
    )
    add("--jobs", type=int, default=usable_cpus(), metavar="J", help="parallel jobs (default: one per core)")
    add(
        "--afresh",
        action="store_true",
        help="ignore the seeds in tests/mutants/seeds.json, which are otherwise run first",
    )
    add("--remember", action="store_true", help="record the catching seeds in tests/mutants/seeds.json")
    add("--out", type=Path, metavar="FILE", help="write a Markdown report to this file")
    return parser


def _line(mutant: Mutant, trial: Trial) -> str:
    if trial.seed is None:
        return f"{mutant.name:<48} SURVIVED {trial.seeds} seeds"
    shrunk = "" if trial.shrunk_steps is None else f" -> {trial.shrunk_steps:,}"
    return f"{mutant.name:<48} seed {trial.seed:<5} {trial.checker}: {trial.rule} ({trial.steps:,}{shrunk} steps)"


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
