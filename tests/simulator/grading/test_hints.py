"""Every statement of fact in a report is true of its trail, and all advice is marked as a guess. In simulated time."""

from dataclasses import replace

import pytest

from simulator.grading import job
from simulator.grading.attempts import Attempts
from simulator.grading.rules import RULES
from simulator.grading.run import DirectedRun
from tests.simulator.grading import mutants, textbook, thesis
from tests.simulator.grading.base import NOBODY
from tests.simulator.grading.blocking import BlockingRead
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.maelstrom import as_maelstrom
from tests.simulator.grading.statements import false_statements
from tests.simulator.grading.virtual import VirtualCluster, play, report, rules_for
from tests.sizes import sampled, sized

FIXTURES = [
    *((name, rule) for name, (rule, *_) in mutants.MISTAKES.items()),
    *(
        (f"{design.__name__} {bug}", bug)
        for design, bugs in ((textbook.Textbook, textbook.BUGS), (thesis.Thesis, thesis.BUGS))
        for bug in bugs
    ),
]
OF_LIVENESS = [name for name, (rule, *_) in mutants.OTHER_MISTAKES.items() if RULES[rule].milestone == "liveness"]


@pytest.fixture(autouse=True)
def without_pages(monkeypatch):
    monkeypatch.setattr(job.trails, "show", lambda *_: None)


def fixture_named(name):
    """Return a replica class and its switches."""
    design, _, bug = name.partition(" ")
    return (
        ({"Textbook": textbook.Textbook, "Thesis": thesis.Thesis}[design], [bug])
        if bug
        else (mutants.mistaken(name), [])
    )


def first_failure(design, switches, rule, directories):
    results = (report(design, switches, rule, seed, directories.mktemp("trail")) for seed in range(1, 11))
    failure = next((each for each in results if each.verdict == "failed"), None)
    assert failure is not None
    return failure


@pytest.mark.parametrize("name", mutants.OTHER_MISTAKES)
def test_hint_for_a_mistake_has_only_true_facts_and_points_to_the_cause(name, tmp_path_factory):
    rule, words, *_ = mutants.OTHER_MISTAKES[name]
    result = first_failure(mutants.mistaken(name), [], rule, tmp_path_factory)
    assert false_statements(result) == []
    assert words in result.advice
    assert result.advice.startswith("Guess") == (result.evidence == "crash")


@pytest.mark.parametrize(("name", "rule"), FIXTURES)
def test_report_of_a_fixtures_own_rule_has_only_true_facts(name, rule, tmp_path_factory):
    design, switches = fixture_named(name)
    switches += ["empty-heartbeats"] * (name in mutants.MISTAKES)
    assert false_statements(first_failure(design, switches, rule, tmp_path_factory)) == []


@pytest.mark.sweep
@pytest.mark.parametrize("name", sampled([*mutants.OTHER_MISTAKES, *mutants.MISTAKES], every=12))
def test_reports_of_all_rules_have_only_true_facts_and_a_stall_has_no_advice_on_safety(name, tmp_path_factory):
    for rule in rules_for(Figure2):
        result = report(mutants.mistaken(name), [], rule, 1, tmp_path_factory.mktemp(rule))
        if result.verdict == "failed":
            assert false_statements(result) == [], rule
        if result.evidence == "no progress" and rule not in {"election-restriction", "step-down"}:
            assert RULES[rule].advice not in result.advice


def test_check_of_a_report_notices_false_facts_and_unmarked_advice(tmp_path_factory):
    result = first_failure(mutants.mistaken("commit-stops-at-old-term"), [], "match-index", tmp_path_factory)
    assert false_statements(replace(result, advice=result.advice.replace("stays at ", "stays at 9")))
    assert false_statements(replace(result, advice=result.advice.replace("Guess: ", "")))
    assert false_statements(replace(result, events=("   1.000  0000, 0001 and 0002 elect a leader",)))


@pytest.mark.parametrize("name", OF_LIVENESS)
@pytest.mark.parametrize("wrap", [lambda design: design, as_maelstrom])
def test_mistake_with_timers_terms_or_votes_fails_its_rule_and_no_other_of_liveness(name, wrap):
    design, own = wrap(mutants.mistaken(name)), mutants.OTHER_MISTAKES[name][0]
    rules = [each.name for each in RULES.values() if each.milestone in {"election", "liveness"}]
    for seed in range(sized(5)):
        assert [each for each in rules if play(design, [], each, seed).outcome.verdict == "failed"] == [own]


@pytest.mark.parametrize("name", mutants.INVISIBLE_MISTAKES)
def test_mistake_without_a_cost_passes_as_the_manual_says(name):
    rules = [each.name for each in RULES.values() if each.milestone in {"election", "liveness"}] + ["figure-8"]
    assert {play(mutants.mistaken(name), [], each, 1).outcome.verdict for each in rules} == {"passed"}


def test_replica_without_timers_fails_the_election_and_is_sent_no_request(tmp_path):
    result = report(BlockingRead, [], "election", 1, tmp_path)
    assert (result.verdict, false_statements(result)) == ("failed", [])
    assert "blocking read" in result.advice
    assert "request.sent" not in (tmp_path / "network.jsonl").read_text()


@pytest.mark.parametrize("wrap", [lambda design: design, as_maelstrom])
@pytest.mark.parametrize("timeout", [0.15, 0.4, 2, 4])
def test_leader_that_deposes_itself_fails_the_election_whatever_its_timeout(timeout, wrap):
    outcome = play(wrap(mutants.mistaken("leader-times-out")), [f"timeout={timeout}"], "election", 1).outcome
    assert outcome.verdict == "failed"
    assert "The leader's own election timer" in outcome.advice


def test_leader_that_deposes_itself_is_not_said_to_have_voters_that_ignore_candidates():
    outcomes = [play(mutants.mistaken("leader-times-out"), [], "keep-vote", seed).outcome for seed in range(sized(20))]
    assert not [each.reason for each in outcomes if each.verdict == "passed" and each.reason]


def test_quick_second_campaign_is_not_said_to_follow_a_pre_vote():
    class Impatient(mutants.mistaken("votes-before-clearing")):
        def restart_timer(self):
            super().restart_timer()
            self.due = self.now + self.timeout / 3 if self.role == "candidate" else self.due

    assert not [seed for seed in range(4) if "pre-vote" in play(Impatient, [], "stale-votes", seed).outcome.reason]


@pytest.mark.parametrize(("timeout", "delay_s"), [(0.05, 0.02), (8, 0.002), (3, 0.5)])
def test_correct_replica_passes_the_election_with_any_timing(timeout, delay_s):
    for seed in range(sized(10)):
        assert play(Figure2, [f"timeout={timeout}"], "election", seed, delay_s).outcome.verdict == "passed"


def in_dialect(design, kind, field):
    """Return a replica whose vote replies have another type, and their answer in another field."""

    class Renamed(design):
        def send(self, dst, own_kind, **fields):
            if own_kind == "vote":
                own_kind, fields = kind, {"term": fields["term"], field: fields["granted"]}
            super().send(dst, own_kind, **fields)

        def receive(self, message):
            super().receive(message | {"type": "vote", "granted": message[field]} if field in message else message)

    return Renamed


class NeverVotes(Figure2):
    def on_request_vote(self, message):
        self.send(message["src"], "vote", term=self.term, granted=False)


class CountsRefusals(Figure2):
    def on_vote(self, message):
        super().on_vote(message | {"granted": True})


def test_refusal_in_an_unknown_field_is_not_called_a_vote(tmp_path):
    result = report(in_dialect(NeverVotes, "vote_reply", "agree"), [], "serve", 1, tmp_path)
    assert "vote requests." in result.advice
    assert "granted vote" not in result.advice
    elections = [each.partition(": ")[2] for each in result.events if "for votes in term" in each]
    assert any("replies" in each for each in elections)
    assert not any("votes" in each for each in elections)
    outcome = play(in_dialect(CountsRefusals, "vote_reply", "agree"), [], "one-vote", 1).outcome
    assert outcome.advice.startswith("One term had two leaders.")


def test_reply_named_as_in_maelstroms_tutorial_is_not_called_a_request():
    outcome = play(in_dialect(NeverVotes, "request_vote_res", "vote_granted"), [], "serve", 1).outcome
    assert "0 granted votes" in outcome.advice
    assert " 0 refusals" not in outcome.advice


def test_candidate_that_counts_refusals_is_told_so(tmp_path_factory):
    result = first_failure(CountsRefusals, [], "one-vote", tmp_path_factory)
    assert false_statements(result) == []
    assert "refused it, and no vote for it is recognized. Guess: A candidate miscounts" in result.advice


def test_split_votes_are_not_blamed_on_heartbeats(tmp_path):
    class Undecided(Figure2):
        """No campaign but the first wins, until the voters get a client's request."""

        is_asked = False

        def on_put(self, request):
            self.is_asked = True
            super().on_put(request)

        def on_request_vote(self, message):
            if self.is_asked or self.term == 1:
                super().on_request_vote(message)

    result = report(Undecided, [], "election", 1, tmp_path)
    assert false_statements(result) == []
    assert "Guess: The votes are split" in result.advice


class LoyalVoters(Figure2):
    """Voters refuse, and keep their term, while they trust a leader. Here, that trust ends right after a refusal."""

    def receive(self, message):
        if message["type"] == "request_vote" and self.role == "follower" and self.leader != NOBODY:
            self.send(message["src"], "vote", term=self.term, granted=False)
            self.leader = NOBODY
        else:
            super().receive(message)


def test_voter_whose_trust_in_the_leader_ends_between_two_requests_does_not_fail():
    assert "failed" not in {play(LoyalVoters, [], "new-term-vote", seed).outcome.verdict for seed in range(sized(5))}


class RareHeartbeats(Figure2):
    def restart_timer(self):
        self.due = self.now + (2 * self.timeout if self.role == "leader" else self.election_timeout())


@pytest.mark.parametrize(
    ("design", "rule", "share"),
    [(RareHeartbeats, "election", 0.03), (mutants.mistaken("rejection-keeps-timer"), "rejection-timer", 0.5)],
)
def test_needless_elections_fail_a_rule_only_if_the_machine_is_not_busy(design, rule, share):
    assert play(design, [], rule, 1).outcome.evidence == "liveness"
    run = DirectedRun(lambda run: Attempts(RULES[rule], run).play(), 1)
    for tick in range(4000):
        run.scheduler.at(tick / 20, lambda now: run.scheduling_delay.note("0001", 1 + share * now))
    VirtualCluster(run, design, [], 0.002).run_to_end()
    assert run.outcome.verdict == "not reached"
    assert "too busy" in run.outcome.reason
