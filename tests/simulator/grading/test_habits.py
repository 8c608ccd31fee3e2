"""A harmless habit neither hides a bug from the grader, nor costs a correct replica a rule."""

import pytest

from simulator.grading.rules import RULES
from tests.simulator.grading import habits
from tests.simulator.grading.habits import BUGS, CORRECT, Case
from tests.sizes import sampled


@pytest.mark.parametrize(
    "case", [Case("follower-ack", "acknowledges-whole-log"), Case("self-vote", "keeps-old-vote")], ids=str
)
def test_grader_tries_again_without_a_deposed_leader_that_campaigns(case):
    assert habits.outcome(case, "hasty", 0).verdict == "failed"
    assert habits.outcome(case._replace(bug=""), "hasty", 0).verdict == "passed"


def test_silent_refusal_does_not_pass_for_a_granted_vote():
    assert habits.outcome(Case("new-term-vote", "votes-before-clearing"), "all", 0).verdict != "passed"


@pytest.mark.sweep
@pytest.mark.parametrize("case", sampled([*BUGS, *CORRECT], every=15), ids=str)
def test_replica_with_all_habits_passes_a_rule_only_without_its_bug(case):
    assert habits.is_right(case, habits.outcome(case, "all", 1))


def test_every_rule_has_a_bug():
    assert {each.rule for each in BUGS} == set(RULES)


def test_grader_learns_the_election_again_if_silent_voters_seemed_sticky():
    assert habits.outcome(Case("self-vote", "keeps-old-vote"), "silent", 1).verdict == "failed"


def test_durable_term_is_tried_again_if_the_old_leader_has_stepped_down() -> None:
    assert habits.outcome(Case("durable-term", "term-from-log"), "silent", 0).verdict == "failed"
