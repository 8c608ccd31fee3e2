"""A few of the mutants, of different families, are caught within a few seeds.

`make mutants` tries all of them, with as many seeds as it takes.
"""

from functools import cache
from types import SimpleNamespace
from typing import Final

import pytest

from tests.mutants.copies import recorded_trial_of, trial_of, trial_with_hint
from tests.mutants.remembered import remembered
from tests.mutants.report import holds_on_the_right_code
from tests.mutants.table import MUTANTS
from tests.mutants.trial import Trial

SEEDS: Final = 20
SHRUNK: Final = "election-timer-not-rearmed"
TRIES: Final = 150
"""Enough runs to shrink the scenario that catches `SHRUNK`."""

CAUGHT_BY: Final = {
    "older-term-committed-by-counting": "Raft's rules",
    "redirect-before-the-outcome-is-known": "answers",
    "election-timer-not-rearmed": "liveness",
    "overwrite-is-ignored": "answers",
    "each-command-on-the-old-state": "linearizability",
}


@cache
def trial(name: str) -> Trial:
    (mutant,) = (each for each in MUTANTS if each.name == name)
    return trial_of(mutant, seeds=SEEDS, tries=TRIES if name == SHRUNK else 0)


@pytest.mark.processes
@pytest.mark.repeat
@pytest.mark.parametrize(("name", "checker"), CAUGHT_BY.items())
def test_simulator_catches_a_classic_raft_bug_within_a_few_seeds(name: str, checker: str) -> None:
    caught = trial(name)
    assert caught.seed is not None, f"{name} survived {SEEDS} seeds"
    assert caught.checker == checker, caught.sentence


@pytest.mark.processes
@pytest.mark.repeat
@pytest.mark.parametrize(
    "name",
    [*CAUGHT_BY, "commit-one-short-of-a-majority", "pre-votes-counted-as-votes", "gateway-on-the-consensus-thread"],
)
def test_verify_confirms_a_violation_of_rafts_rules_and_clears_no_failed_run(name: str) -> None:
    (mutant,) = (each for each in MUTANTS if each.name == name)
    recorded = recorded_trial_of(mutant, trial_with_hint(mutant, remembered().get(name), seeds=200).seed)
    assert recorded.checker
    assert not recorded.disagrees
    assert recorded.checker != "Raft's rules" or recorded.rule in recorded.violated


@pytest.mark.processes
@pytest.mark.repeat
def test_scenario_that_catches_a_mutant_shrinks_to_a_tenth_of_its_steps() -> None:
    caught = trial(SHRUNK)
    assert caught.shrunk_steps is not None
    assert caught.shrunk_steps * 10 <= caught.steps
    assert holds_on_the_right_code(caught)


@pytest.mark.processes
@pytest.mark.repeat
def test_unmutated_code_passes_the_seeds_that_caught_the_mutants() -> None:
    """Otherwise the catches could be false alarms.

    Assertions are off here; `tests/simulator/explore/test_seeds.py` runs the same seeds with them.
    """
    seeds = max(trial(name).seeds for name in CAUGHT_BY)
    assert trial_of(None, seeds=seeds, assertions=False).seed is None


@pytest.mark.processes
@pytest.mark.repeat
def test_conversations_catch_a_bug_in_the_proxy_with_a_seed_that_passes_without_it() -> None:
    caught = trial("proxy-keeps-the-session-of-a-client-that-has-left")
    assert "has not freed a client" in caught.sentence
    assert holds_on_the_right_code(caught)


def test_seed_that_also_fails_without_the_mutant_is_no_catch(monkeypatch) -> None:
    failed = SimpleNamespace(findings=[SimpleNamespace(rule="a rule")])
    monkeypatch.setattr("tests.mutants.report.simulate", lambda *_: failed)
    assert not holds_on_the_right_code(Trial(seeds=1, seed=0, rule="a rule"))
    assert holds_on_the_right_code(Trial(seeds=1, seed=0, rule="another rule"))


@pytest.mark.parametrize(("hint", "seed", "searches"), [(700, 700, [700]), (9, 700, [9, 0]), (None, 700, [0])])
def test_mutant_search_tries_the_remembered_seed_first_and_all_seeds_if_it_catches_nothing(
    hint, seed, searches, monkeypatch
) -> None:
    begun = []

    def caught_by_700(mutant, *, seeds, first=0, **_):
        begun.append(first)
        return Trial(seeds=seeds, seed=700 if 700 in range(first, first + seeds) else None)

    monkeypatch.setattr("tests.mutants.copies.trial_of", caught_by_700)
    assert trial_with_hint(MUTANTS[0], hint, seeds=1000).seed == seed
    assert begun == searches
