"""The Markdown report of a run of mutants."""

from collections import Counter
from collections.abc import Iterator, Sequence
from statistics import median
from typing import Final, TypeAlias

from simulator.explore.generation.generator import generate_scenario
from simulator.virtual import simulate
from tests.mutants import conversation_trial
from tests.mutants.mutant import Mutant
from tests.mutants.trial import Trial

Tried: TypeAlias = tuple[Mutant, Trial]

HEAD: Final = """\
# Mutants

Each mutant is one known bug, injected into a copy of the code (`tests/mutants/`). Random scenarios run on it, from seed
0 upward, until a check fails. `make mutants` writes this page. Without `--afresh`, the recorded seed runs first; if it
catches the mutant, the count is one seed.

Only scenarios that can show the bug are run and counted, such as those with Redis clients for a bug in `kvstore/`.
"""


def markdown(tried: Sequence[Tried]) -> str:
    """Return the whole report."""
    return "\n".join((HEAD, *_summary(tried), "", *_table(tried), "", *_bugs(tried), ""))


def _summary(tried: Sequence[Tried]) -> Iterator[str]:
    caught = [(mutant, trial) for mutant, trial in tried if trial.seed is not None]
    survived = [mutant.name for mutant, trial in tried if trial.seed is None]
    yield f"{len(caught)} of {len(tried)} mutants were caught" + (f"; not {', '.join(survived)}." if survived else ".")
    seeds = [trial.seeds for _, trial in caught]
    if seeds:
        yield f"Seeds needed: median {median(seeds):g}, maximum {max(seeds):,}. Caught first by:"
        by_checker = Counter(trial.checker for _, trial in caught)
        yield ", ".join(f"{checker} {count}" for checker, count in by_checker.most_common()) + "."
    factors = [trial.steps / trial.shrunk_steps for _, trial in caught if trial.shrunk_steps]
    if factors:
        tenth = sum(1 for factor in factors if factor >= 10)
        yield ""
        yield (
            f"Shrinking made the failing scenario {median(factors):.0f} times shorter in the median, in steps until "
            f"the failure; {tenth} of {len(factors)} to a tenth or less. {_on_the_right_code(caught)}"
        )


def _on_the_right_code(caught: Sequence[Tried]) -> str:
    """Return a sentence on whether the shrunk scenarios pass on the unchanged code, as they must."""
    blamed = [mutant.name for mutant, trial in caught if not holds_on_the_right_code(trial)]
    return f"Without the mutants, some of these fail, too: {', '.join(blamed)}." if blamed else "All hold without them."


def holds_on_the_right_code(trial: Trial) -> bool:
    """Return whether the scenario that caught a mutant, shrunk or not, keeps that rule on the unchanged code."""
    if trial.seed is None:
        return True
    if trial.checker == conversation_trial.CHECKER:
        return conversation_trial.tried(1, trial.seed, trial.rule).seed is None
    config, seed = (trial.small, trial.small_seed) if trial.small else (generate_scenario(trial.seed), trial.seed)
    return all(found.rule != trial.rule for found in simulate(config, seed).findings)


def _table(tried: Sequence[Tried]) -> Iterator[str]:
    yield "| mutant | file | seeds | checker | rule | steps | shrunk to |"
    yield "|---|---|---|---|---|---|---|"
    for mutant, trial in tried:
        if trial.seed is None:
            yield f"| {mutant.name} | `{mutant.file}` | **survived {trial.seeds}** | | | | |"
        else:
            shrunk = "" if trial.shrunk_steps is None else f"{trial.shrunk_steps:,}"
            found = f"{trial.seeds} | {trial.checker} | {trial.rule} | {trial.steps:,} | {shrunk}"
            yield f"| {mutant.name} | `{mutant.file}` | {found} |"


def _bugs(tried: Sequence[Tried]) -> Iterator[str]:
    yield "## The bugs"
    yield ""
    for mutant, _ in tried:
        yield f"- **{mutant.name}**: {mutant.bug} {mutant.shows}"
