"""A harmless habit neither hides a bug from the grader, nor costs a correct replica a rule."""

import pytest

from simulator.grading.attempts import Attempts
from simulator.grading.outcomes import STEPS_DOWN_ALONE, NotReachedError
from simulator.grading.proof import Proof
from simulator.grading.rules import RULES
from simulator.grading.run import DirectedRun
from tests.simulator.grading import habits, mutants
from tests.simulator.grading.base import NOBODY
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.habits import BUGS, CORRECT, Case
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.thesis import Thesis
from tests.simulator.grading.virtual import VirtualCluster, play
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
    assert habits.is_right(case, "all", habits.outcome(case, "all", 1))


@pytest.mark.sweep
@pytest.mark.parametrize("case", sampled(BUGS, every=15), ids=str)
def test_leaders_that_keep_stepping_down_hide_no_bug(case):
    assert habits.outcome(case, "restless", 0).verdict != "passed"


@pytest.mark.parametrize(
    ("case", "reason"),
    [
        (Case("serve", "applies-late"), "the leader kept changing while single puts waited"),
        (Case("message-loss", "never-resends"), "before the old one had to send a lost entry again"),
        (Case("reply-term", "ignores-term-of-replies"), "its stepping down proves nothing"),
    ],
    ids=str,
)
def test_check_that_a_new_leader_cuts_short_is_not_reached(case, reason):
    outcome = habits.outcome(case, "restless", 0)
    assert outcome.verdict == "not reached"
    assert reason in outcome.reason


def test_check_of_single_puts_is_repeated_with_the_next_leader():
    class ResignsOnce(Figure2):
        """Steps down instead of answering the first single put."""

        resigned = []  # noqa: RUF012  # shared by the replicas

        def on_put(self, request):
            if "no other request follows" in run.waiting_for and self.role == "leader" and not self.resigned:
                self.resigned.append(self.name)
                self.role = "follower"
                self.restart_timer()
            else:
                super().on_put(request)

    run = DirectedRun(lambda run: Attempts(RULES["serve"], run).play(), 1)
    VirtualCluster(run, ResignsOnce, [], 0.002).run_to_end()
    assert ResignsOnce.resigned
    assert run.outcome.verdict == "passed"
    assert run.journal.entries[-1].text.endswith("acknowledged puts that no other request followed")


def test_first_leader_that_has_stepped_down_does_not_pass_by_voting_for_another():
    class Brief(habits.Restless, mutants.mistaken("first-entry-counts")):
        """Steps down just before it gets the first put, and ignores it."""

        def lead(self):
            super().lead()
            self.resigns_at = self.now + 0.8

        def on_put(self, request):
            if self.role == "leader":
                super().on_put(request)

    assert play(Brief, [], "first-entry", 0).outcome.verdict == "not reached"


@pytest.mark.parametrize("seed", range(5))
def test_leader_counts_as_steady_although_a_deposed_one_named_itself_in_its_term(seed):
    assert play(Textbook, ["sloppy"], "reply-term", seed).outcome.verdict == "passed"


def test_new_leader_may_refuse_reads_until_it_has_committed_an_entry():
    class Refusing(Thesis):
        def on_request(self, request):
            if self.role == "leader" and request["type"] == "get" and self.log[self.commit][0] != self.term:
                self.reply(request, "fail")
            else:
                super().on_request(request)

    assert play(Refusing, ["typed"], "new-leader-reads", 0).outcome.verdict == "passed"


@pytest.mark.parametrize(
    ("rule", "bugs", "verdict"),
    [("stale-acks", [], "passed"), ("follower-ack", [], "passed"), ("stale-acks", ["stale-acks"], "failed")],
)
def test_old_replies_arrive_before_a_strict_check_quorum_deposes_the_leader(rule, bugs, verdict):
    class Strict(Thesis):
        """Sends two heartbeats per timeout, and steps down after one timeout without a majority."""

        def tick(self):
            if self.role != "leader":
                super().tick()
            elif self.now > max(self.confirmed_at(), self.elected_at) + self.timeout:
                self.follow(NOBODY)
            else:
                self.due = self.now + self.timeout / 2
                self.replicate()

    assert play(Strict, ["typed", *bugs], rule, 0).outcome.verdict == verdict


def test_proof_without_an_observation_is_not_reached():
    with pytest.raises(NotReachedError, match="it was not seen that it works"):
        Proof("it works", [])


def test_leader_that_was_deposed_just_before_the_test_is_not_said_to_step_down_by_itself():
    assert habits.outcome(Case("reply-term", "ignores-term-of-replies"), "silent", 1).reason != STEPS_DOWN_ALONE


def test_every_rule_has_a_bug():
    assert {each.rule for each in BUGS} == set(RULES)


def test_grader_learns_the_election_again_if_silent_voters_seemed_sticky():
    assert habits.outcome(Case("self-vote", "keeps-old-vote"), "silent", 1).verdict == "failed"


def test_durable_term_is_tried_again_if_the_old_leader_has_stepped_down() -> None:
    assert habits.outcome(Case("durable-term", "term-from-log"), "silent", 0).verdict == "failed"
