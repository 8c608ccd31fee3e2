"""The grader against mistakes in Figure 2, in simulated time."""

import pytest

from simulator.grading.rules import RULES
from tests.simulator.grading import mutants, score
from tests.simulator.grading.maelstrom import as_maelstrom
from tests.simulator.grading.tutorial import TutorialTiming
from tests.simulator.grading.virtual import names_rule, play
from tests.sizes import sampled, sized

HIDDEN = {
    # Every AppendEntries then carries the entry that corrects the follower's log.
    ("commits-to-own-length", ""),
    ("commits-to-own-length", "no-op"),
    ("unchecked-heartbeat", "no-op"),
    ("acknowledges-whole-log", "no-op"),
    # The first entry is the no-op.
    ("first-entry-counts", "no-op"),
    # A voter that has accepted the no-op refuses the rival for its log.
    ("accepted-append-clears-vote", "no-op"),
}
CASES = [
    (name, switches)
    for name in mutants.MISTAKES
    for switches in ("", "no-op", "empty-heartbeats timer-first")
    if (name, switches) not in HIDDEN
]
HARMFUL = [case for case in score.cases() if score.reason_for(*case) is None]


@pytest.mark.parametrize(("name", "switches"), CASES)
def test_grader_finds_a_common_mistake_and_names_it_in_the_hint(name, switches):
    rule = RULES[mutants.MISTAKES[name][0]]
    runs = (play(mutants.mistaken(name), switches.split(), rule.name, seed) for seed in range(sized(10, sample=1)))
    hints = [run.outcome.advice for run in runs if run.outcome.evidence == "wrong reply"]
    assert sum(names_rule(hint, rule.name) for hint in hints) >= 0.9 * sized(10, sample=1)


def test_grader_waits_for_equal_logs_when_the_same_leader_is_elected_again():
    """With this seed, the leader is re-elected between two situations. A candidate that still lags gets no votes."""
    assert play(mutants.mistaken("keeps-old-votes"), [], "stale-votes", 5).outcome.evidence == "wrong reply"


@pytest.mark.parametrize("name", sampled(mutants.MISTAKES, every=3))
def test_grader_finds_a_common_mistake_in_a_maelstrom_node(name):
    rule = RULES[mutants.MISTAKES[name][0]]
    outcome = play(as_maelstrom(mutants.mistaken(name)), ["empty-heartbeats"], rule.name, 1).outcome
    assert (outcome.evidence, names_rule(outcome.advice, rule.name)) == ("wrong reply", True)


@pytest.mark.parametrize("name", [*list(mutants.MISTAKES)[:6], "leads-after-refusing-vote", "keeps-pending-by-index"])
def test_grader_finds_a_common_mistake_in_a_node_with_the_timing_of_maelstroms_tutorial(name):
    rule = RULES[mutants.MISTAKES[name][0]]
    design = type("Mistaken", (TutorialTiming, mutants.mistaken(name)), {})
    for seed in range(sized(5)):
        outcome = play(as_maelstrom(design), ["timeout=2"], rule.name, seed).outcome
        assert (outcome.evidence, names_rule(outcome.advice, rule.name)) == ("wrong reply", True)


@pytest.mark.sweep
@pytest.mark.parametrize(("name", "design"), sampled(HARMFUL, every=29))
def test_grader_catches_a_systematic_mutant_unless_it_is_listed_as_a_survivor(name, design):
    assert score.first_failure(name, design)


def test_every_listed_survivor_is_a_mutant():
    for patterns in score.SURVIVORS.values():
        assert [each for each in patterns if not any(score.matches(each, *case) for case in score.cases())] == []
