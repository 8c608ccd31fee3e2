"""The directed tests, in simulated time: each finds its planted bug, and none fails a correct replica."""

import base64
import bz2
import gzip
import json
import re
import zlib

import pytest
from msgspec.structs import replace

from simulator.grading import director
from simulator.grading.attempts import Attempts
from simulator.grading.messages import Message
from simulator.grading.report import Report, as_plain_text
from simulator.grading.rules import RULES
from simulator.grading.run import CONFIG, DirectedRun
from tests.simulator.grading import mutants, textbook, thesis
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.thesis import Thesis
from tests.simulator.grading.tutorial import Tutorial
from tests.simulator.grading.virtual import VirtualCluster, play, report, rules_for
from tests.sizes import SOAK, sampled, sized

PLANTED = [
    *((Textbook, bug, bug) for bug in textbook.BUGS),
    *((Thesis, bug, bug) for bug in thesis.BUGS),
    (Textbook, "no-failover", "failover"),
    (Textbook, "votes-by-length", "election-restriction"),
    (Textbook, "small-majority", "commit-before-reply"),
    (Textbook, "figure-8 forgetful", "figure-8"),
    (Textbook, "figure-8 no-op batch=64", "figure-8"),
    (Textbook, "one-vote timer-first silent", "one-vote"),
    (Thesis, "one-vote encrypt no-pre-vote", "one-vote"),
]
ALSO_BROKEN = {
    "duplicate-acks": ("commit-before-reply", "count each follower once"),
    "delayed-append": ("catch-up", "deletes only entries that conflict"),
    "follower-commit": ("heartbeat-check", "only up to prevLogIndex"),
}
"""The bugs that break an earlier rule too, and the words with which that rule's hint names them."""
CORRECT = [
    (Textbook, "", 0.002),
    (Textbook, "timer-first silent sloppy quiet forgetful rewind batch=20", 0.002),
    (Textbook, "no-op batch=1 forward timeout=3", 0.002),
    (Textbook, "timeout=0.05", 0.01),
    (Thesis, "lease timer-first encrypt", 0.002),
    (Thesis, "", 0.05),
    (Thesis, "lease no-pre-vote timeout=2", 0.002),
    (Figure2, "no-op empty-heartbeats batch=3", 0.002),
    (Figure2, "timer-first", 0.002),
]


@pytest.mark.parametrize(("design", "switches", "rule"), PLANTED)
def test_grader_fails_the_raft_rule_that_a_planted_bug_breaks(design, switches, rule):
    verdicts = [play(design, switches.split(), rule, seed).outcome.verdict for seed in range(sized(10, sample=1))]
    assert set(verdicts) == {"failed"}


@pytest.mark.sweep
@pytest.mark.parametrize(("design", "switches", "delay_s"), sampled(CORRECT, every=4))
def test_grader_passes_a_correct_replica_on_every_rule(design, switches, delay_s):
    for seed in range(sized(5)):
        outcomes = {rule: play(design, switches.split(), rule, seed, delay_s).outcome for rule in rules_for(design)}
        assert {rule: each.reason for rule, each in outcomes.items() if each.verdict != "passed"} == {}


@pytest.mark.sweep
@pytest.mark.parametrize(("design", "switches", "rule"), sampled(PLANTED, every=18))
def test_grader_fails_no_earlier_rule_than_that_of_a_planted_bug_unless_its_hint_names_the_bug(design, switches, rule):
    other, words = ALSO_BROKEN.get(rule, (None, ""))
    for earlier in list(RULES)[: list(RULES).index(rule)]:
        outcome = play(design, switches.split(), earlier, 7).outcome
        assert outcome.verdict != "failed" or (earlier == other and words in outcome.advice), earlier


def test_grader_reaches_figure_8_although_a_deposed_leader_campaigns_as_soon_as_it_steps_down():
    """Unlike `Textbook`, this replica does not restart its election timer when it steps down."""
    for switches in (["timer-first"], ["timer-first", "no-op"]):
        outcome = play(Figure2, switches, "figure-8", 1).outcome
        assert (outcome.verdict, outcome.reached) == ("passed", 2)


@pytest.mark.parametrize("rule", ["commit-before-reply", "election-restriction", "stale-leader", "figure-8"])
@pytest.mark.sweep
def test_grader_does_not_pass_a_rule_if_the_replica_that_took_the_puts_was_no_longer_the_leader(rule):
    class Resigning(Textbook):
        """Steps down when it is asked for a put that it will not be able to commit."""

        def on_put(self, request):
            probes = [Message(src=self.name, dst=each, kind="", leader="", payload=b"", at=0) for each in self.others]
            if self.role == "leader" and sum(run.policy(each) in {"deliver", "copy"} for each in probes) < 2:
                self.role, self.leader, self.due = "follower", "FFFF", self.now + self.election_timeout()
            super().on_put(request)

    run = DirectedRun(lambda run: Attempts(RULES[rule], run).play(), 1)
    VirtualCluster(run, Resigning, ["votes-by-length"], 0.002).run_to_end()
    assert run.outcome.verdict == "not reached"
    journal = "".join(each.text for each in run.journal.entries)
    assert re.search("was sent a put was no longer the leader|stepped down before the fault", journal)


def test_grader_passes_a_leader_that_steps_down_in_a_minority_and_has_one_message_type():
    class OneType(Tutorial):
        def send(self, dst, kind, **fields):
            super().send(dst, "raft" if "term" in fields else kind, inner=kind, **fields)

        def on_raft(self, message):
            getattr(self, "on_" + message["inner"])(message)

    outcome = play(OneType, [], "commit-before-reply", 1).outcome
    assert (outcome.verdict, outcome.reached) == ("passed", outcome.attempts)


def test_grader_does_not_skip_a_situation_because_one_election_looked_like_that_of_another_design():
    def misinformed(run):
        attempts = Attempts(RULES["keep-vote"], run)
        attempts._director.is_sticky = True
        return attempts.play()

    run = DirectedRun(misinformed, 1)
    VirtualCluster(run, mutants.mistaken("append-clears-vote"), [], 0.002).run_to_end()
    assert run.outcome.verdict == "failed"


def test_grader_says_so_if_a_rule_passes_because_the_design_rules_out_its_situations(tmp_path):
    result = report(Thesis, ["no-pre-vote"], "keep-vote", 1, tmp_path)
    text = as_plain_text(Report(program="", seed=1, passed=True, duration_s=1.0, rules=(result,)))
    assert (result.verdict, result.reached) == ("passed", 0)
    assert result.attempts >= 3
    assert "Not tested: a situation that cannot arise because voters elect no candidate" in text


def test_grader_failure_lists_the_steps_and_the_wrong_reply():
    outcome = play(Textbook, ["one-vote"], "one-vote", 1).outcome
    story = "\n".join(each.text for each in outcome.events)
    assert outcome.evidence == "wrong reply"
    assert "returned '' after" in outcome.reason
    assert story.index("campaign in the same term") < story.index("both act as leader") < story.index("returns ''")


def test_grader_retries_a_situation_that_it_cannot_produce_and_reports_the_rule_as_not_reached():
    class TwoCandidates(Thesis):
        """Only two replicas ever campaign, so there are never two candidates besides the leader."""

        def election_timeout(self):
            return super().election_timeout() if self.name in {"0000", "0001"} else 1e6

    outcome = play(TwoCandidates, [], "one-vote", 1).outcome
    assert (outcome.verdict, outcome.reached) == ("not reached", 0)
    assert outcome.attempts >= 3
    assert "did not campaign" in outcome.reason


def test_grader_learns_the_election_again_after_it_mistook_a_second_campaign_for_a_pre_vote():
    def misinformed(run):
        attempts = Attempts(RULES["one-vote"], run)
        attempts._director.election_kinds = ("RequestVote", "RequestVote")
        return attempts.play()

    run = DirectedRun(misinformed, 1)
    VirtualCluster(run, Textbook, ["one-vote"], 0.002).run_to_end()
    assert run.outcome.verdict == "failed"


def reduce_message_limits(monkeypatch):
    """Divide the limits by 50."""
    monkeypatch.setattr(director, "_LIVELOCK_MESSAGES", director._LIVELOCK_MESSAGES // 50)
    monkeypatch.setattr("simulator.grading.run.CONFIG", replace(CONFIG, max_packets=CONFIG.max_packets // 50))


class RetriesAtOnce(Figure2):
    """Repeats a rejected AppendEntries at once, without stepping back."""

    def on_appended(self, message):
        if self.role == "leader" and message["term"] == self.term and not message["success"]:
            self.append_to(message["src"], 0)
        else:
            super().on_appended(message)


@pytest.mark.sweep
@pytest.mark.parametrize(("delay_s", "is_busy"), [(0.0001, False), (0.002, False), (0.05, True)])
def test_grader_fails_a_livelock_at_any_speed_although_it_keeps_the_machine_busy(delay_s, is_busy, monkeypatch):
    if not SOAK:
        reduce_message_limits(monkeypatch)
    run = DirectedRun(lambda run: Attempts(RULES["catch-up"], run).play(), 1)
    for second in range(200 * is_busy):
        run.scheduler.at(second, lambda now: run.scheduling_delay.note("0001", now / 4))
    VirtualCluster(run, RetriesAtOnce, [], delay_s).run_to_end()
    assert run.outcome.evidence == "no progress"
    assert re.search(r"exchanged [\d,]+ messages and acknowledged no put", run.outcome.reason)
    assert any(re.search(r"sent 'append(ed)?' to \w+ [\d,]+ times", each.text) for each in run.outcome.events)
    assert "never agree where their logs match" in run.outcome.advice


def test_grader_waits_longer_for_a_livelock_that_a_busy_machine_slows_down(monkeypatch):
    monkeypatch.setattr(director, "_LIVELOCK_MESSAGES", 5_000)

    class Mute(Textbook):
        """Never replies to a client. Its heartbeats, 50 messages per second, stand in for the slowed flood."""

        def on_put(self, request):
            pass

    run = DirectedRun(lambda run: Attempts(RULES["serve"], run).play(), 1)
    for second in range(200):
        run.scheduler.at(second, lambda now: run.scheduling_delay.note("0001", now / 4))
    VirtualCluster(run, Mute, ["timeout=0.6"], 0.002).run_to_end()
    assert run.outcome.evidence == "no progress"


@pytest.mark.sweep
def test_grader_does_not_fail_a_replica_that_serves_while_it_floods_the_network(monkeypatch):
    reduce_message_limits(monkeypatch)  # within the full limit, this replica passes

    class AnswersEveryReply(Figure2):
        def send_more(self, reply, before):
            self.append_to(reply["src"], self.batch)

    outcome = play(AnswersEveryReply, [], "figure-8", 1).outcome
    assert outcome.verdict == "not reached"
    assert re.search(r"sent more than [\d,]+ messages; \w+ sent 'append(ed)?' to", outcome.reason)


def test_grader_does_not_blame_an_advanced_rule_for_a_failure_before_the_first_fault():
    class Mute(Textbook):
        def on_put(self, request):
            pass

    assert play(Mute, [], "serve", 1).outcome.evidence == "no progress"
    outcome = play(Mute, [], "figure-8", 1).outcome
    assert outcome.evidence == "no progress"
    assert "before the test of this rule began" in outcome.advice
    assert RULES["figure-8"].advice not in outcome.advice


def test_grader_does_not_fail_a_replica_for_lack_of_progress_on_a_busy_machine():
    run = DirectedRun(lambda run: Attempts(RULES["failover"], run).play(), 1)
    for second in range(200):
        run.scheduler.at(second, lambda now: run.scheduling_delay.note("0001", now / 4))
    VirtualCluster(run, Textbook, ["no-failover"], 0.002).run_to_end()
    assert run.outcome.verdict == "not reached"
    assert "too busy" in run.outcome.reason


def test_grader_waits_for_replicas_that_a_busy_machine_restarts_late():
    class LateRestart(Figure2):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self.ready_at = 70 * bool(self.disk.read())
            self.due = max(self.due, self.ready_at)

        def step(self, now, payload):
            return super().step(now, payload) if now >= self.ready_at else []

    run = DirectedRun(lambda run: Attempts(RULES["durable-log"], run).play(), 1)
    run.scheduler.at(30, lambda _: run.scheduling_delay.note("0001", 20))
    VirtualCluster(run, LateRestart, [], 0.002).run_to_end()
    assert run.outcome.verdict == "passed"
    assert any("too busy to start" in each.text for each in run.journal.entries)


def test_grader_fails_a_crashed_replica_and_shows_its_last_line_of_output():
    outcome = play(Textbook, ["crash"], "serve", 1).outcome
    assert outcome.evidence == "crash"
    assert "KeyError" in outcome.reason


def test_grader_fails_a_replica_that_starts_once_but_not_after_a_kill():
    class Unrestorable(Figure2):
        def restore(self, saved):
            if saved:
                raise KeyError("log")

    outcome = play(Unrestorable, [], "durable-log", 1).outcome
    assert (outcome.verdict, outcome.evidence) == ("failed", "crash")


def test_grader_treats_a_reply_with_an_unknown_message_id_as_a_protocol_error():
    class WrongMid(Textbook):
        def reply(self, request, kind, **fields):
            super().reply({**request, "MID": "other"}, kind, **fields)

    assert play(WrongMid, [], "serve", 1).outcome.evidence == "protocol error"


def test_grader_does_not_test_a_replica_that_never_sends_hello():
    class Shy(Textbook):
        def step(self, now, payload):
            self.due = now + 100
            return []

    run = DirectedRun(lambda run: Attempts(RULES["serve"], run).play(), 1)
    run.scheduler.at(30, lambda _: run.scheduling_delay.note("the simulator", 20))  # not the silent process
    VirtualCluster(run, Shy, [], 0.002).run_to_end()
    assert (run.outcome.evidence, run.outcome.verdict) == ("no hello", "not tested")


@pytest.mark.parametrize(
    "encode",
    [
        bytes.decode,
        bytes.hex,
        lambda data: base64.b64encode(data).decode(),
        lambda data: base64.urlsafe_b64encode(gzip.compress(data)).decode().rstrip("="),
        lambda data: base64.b85encode(bz2.compress(data)).decode(),
        lambda data: zlib.compress(data).decode("latin-1"),
    ],
)
def test_grader_recognizes_a_written_value_in_an_encoded_replica_message(encode):
    value = "v1QWERTYUIOPASDFGHJKLZXCVBNMQWER"
    payload = json.dumps({"entries": [encode(json.dumps({"value": value}).encode())]}).encode()
    message = Message(src="0000", dst="0001", kind="append", leader="0000", payload=payload, at=0.0)
    assert message.carries(value)
    assert not message.carries(value.replace("v1", "v2"))


def test_grader_does_not_take_a_deposed_leaders_messages_without_visible_terms_for_an_election():
    outcome = play(Thesis, ["lease", "timer-first", "encrypt"], "self-vote", 12).outcome
    assert (outcome.verdict, outcome.attempts) == ("passed", outcome.reached)
