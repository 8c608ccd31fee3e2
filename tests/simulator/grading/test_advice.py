"""The hint of a failure follows its evidence, whichever rule was being tested. Most runs are in simulated time."""

import json
import re
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from simulator.grading import command
from simulator.grading.advice import advice_for
from simulator.grading.attempts import Attempts
from simulator.grading.outcomes import FailureError
from simulator.grading.report import Report, as_plain_text
from simulator.grading.rules import RULES
from simulator.grading.run import DirectedRun
from tests.simulator.grading import mutants
from tests.simulator.grading.blocking import BlockingRead
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.maelstrom import as_maelstrom
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.thesis import Thesis
from tests.simulator.grading.virtual import VirtualCluster, names_rule, play, report

NODE_REPLICA = """\
const [port, me] = process.argv.slice(2);
const socket = require("dgram").createSocket("udp4");
const nested = (depth, message) => (depth ? nested(depth - 1, message) + 1 : message.entries.length);
socket.on("message", (data) => nested(20, JSON.parse(data)));
socket.send(JSON.stringify({ src: me, dst: "FFFF", leader: "FFFF", type: "hello" }), Number(port), "127.0.0.1");
"""


def changed(correct, wrong):
    assert mutants.SOURCE.count(correct) == 1
    return mutants.design_of(mutants.SOURCE.replace(correct, wrong))


def printed(*results):
    rules = tuple(replace(each, repeat="typed-raft grade") for each in results)
    return as_plain_text(Report(program="", seed=1, passed=False, duration_s=1.0, rules=rules))


class WithoutValues(Figure2):
    def send(self, dst, kind, **fields):
        if "entries" in fields:
            fields["entries"] = [{name: each[name] for name in each.keys() - {"value"}} for each in fields["entries"]]
        super().send(dst, kind, **fields)


class CrashesAsCandidate(Figure2):
    """Crashes in its first campaign against a leader, which every test provokes while it measures timeouts."""

    def campaign(self):
        if self.log[1:]:
            raise KeyError("lastLogTerm")
        super().campaign()


@pytest.mark.parametrize("wrap", [lambda design: design, as_maelstrom])
@pytest.mark.parametrize("rule", ["failover", "catch-up"])
def test_replica_whose_entries_lack_their_values_is_told_so(rule, wrap):
    outcome = play(wrap(WithoutValues), [], rule, 1).outcome
    assert outcome.evidence == "wrong reply"
    assert "has contained the value of any put" in outcome.advice


def test_replica_that_encrypts_its_entries_is_not_told_that_they_lack_values():
    outcome = play(Thesis, ["encrypt", "commit-before-reply"], "commit-before-reply", 1).outcome
    assert outcome.advice == f"Guess: {RULES['commit-before-reply'].advice}"


@pytest.mark.parametrize("switches", ["", "timer-first", "timeout=2", "timeout=0.15"])
def test_replica_that_checks_its_timers_after_a_blocking_read_is_told_so(switches):
    outcome = play(BlockingRead, switches.split(), "serve", 1).outcome
    assert outcome.verdict == "failed"
    assert "only after a blocking read, such as recvfrom" in outcome.advice


def test_replica_that_starts_slowly_and_campaigns_soon_is_not_taken_for_one_with_a_blocking_read():
    class SlowStart(Figure2):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            self.due = self.ready_at = self.now + 4

        def step(self, now, payload):
            if now < self.ready_at:
                return []
            if self.due == self.ready_at:
                self.restart_timer()
            return super().step(now, payload)

    run = play(SlowStart, ["timeout=0.1"], "serve", 1)
    assert run.outcome.verdict == "passed"
    assert not run.traffic.is_only_prompted(run.now)


def test_crash_during_the_set_up_fails_and_is_not_blamed_on_the_rule_or_the_machine(tmp_path):
    result = report(CrashesAsCandidate, [], "figure-8", 1, tmp_path)
    text = printed(result, replace(result, rule="one-vote"))
    assert (result.verdict, result.evidence) == ("failed", "crash")
    assert text.startswith("CRASHED")
    assert "a replica crashed, so the rule was not judged" in text
    assert "missing dictionary key, 'lastLogTerm'" in text
    assert "The same error as in figure-8." in text
    assert "Begin with the crash in figure-8" in text
    assert "commitIndex" not in text
    assert "busy" not in text


@pytest.mark.parametrize("wrap", [lambda design: design, as_maelstrom])
@pytest.mark.sweep
def test_cluster_that_never_elects_a_leader_is_told_so_with_its_elections(wrap, tmp_path):
    design = changed("self.voted_for is None or ", "")
    result = report(wrap(design), [], "figure-8", 1, tmp_path)
    assert (result.verdict, result.had_leader) == ("failed", False)
    assert result.reason.startswith("no replica was ever seen to lead")
    assert "has not voted" in result.advice
    assert any("for votes in term" in each for each in result.events)


@pytest.mark.parametrize("wrap", [lambda design: design, as_maelstrom])
def test_leader_that_never_replies_is_not_advised_about_elections(wrap):
    outcome = play(wrap(changed("self.commit = index", "pass")), [], "serve", 1).outcome
    assert outcome.had_leader
    assert "names itself leader in term 1. Its commit index stays at 0." in outcome.advice
    assert "to a new commitIndex" in outcome.advice


def test_replica_that_applies_one_entry_late_is_told_so():
    outcome = play(
        changed("self.applied + 1, self.commit + 1", "self.applied + 1, self.commit"), [], "serve", 1
    ).outcome
    assert "only when the next one arrived" in outcome.reason
    assert "off by one" in outcome.advice


def test_wrong_reply_of_a_leader_that_was_never_elected_is_not_blamed_on_replication():
    design = mutants.mistaken("leads-after-vote-request")
    failed = [each for seed in range(6) if (each := play(design, [], "catch-up", seed).outcome).evidence]
    assert failed
    assert all(each.advice.endswith(f"without a campaign. Guess: {RULES['step-down'].advice}") for each in failed)


def test_wrong_reply_after_two_leaders_of_one_term_is_not_blamed_on_the_running_rule():
    run = play(mutants.mistaken("no-self-vote"), [], "self-vote", 1)
    failure = FailureError("wrong reply", "")
    assert "campaigned, and also voted for" in (hint := advice_for(failure, RULES["catch-up"], run).guess)
    assert "Guess: The mistake is in elections" in hint


@pytest.mark.parametrize("rule", ["stale-acks", "follower-ack", "figure-8", "replaced-entry"])
def test_rule_is_not_blamed_for_an_ok_that_came_before_its_own_fault(rule):
    outcome = play(Textbook, ["commit-before-reply"], rule, 1).outcome
    assert outcome.evidence == "wrong reply"
    assert names_rule(outcome.advice, "commit-before-reply")


def test_early_ok_is_reported_although_the_cluster_stalls_before_the_put_can_be_read():
    class Stalls(Textbook):
        def tick(self):
            if self.role != "leader" and run.fault_at < self.now:
                self.due = self.now + self.election_timeout()
            else:
                super().tick()

    run = DirectedRun(lambda run: Attempts(RULES["commit-before-reply"], run).play(), 1)
    VirtualCluster(run, Stalls, ["commit-before-reply"], 0.002).run_to_end()
    assert run.outcome.evidence == "no progress"
    assert re.search(r"\d+ acknowledged v\d+ before a majority could have it\. From ", run.outcome.advice)


def test_wrong_election_explains_a_stall_only_if_it_came_after_the_set_up():
    run = play(mutants.mistaken("no-self-vote"), [], "self-vote", 1)
    stall = FailureError("no progress", "", since=run.now - 0.01)
    assert "Guess: The mistake is in elections" in advice_for(stall, RULES["catch-up"], run).guess
    run.end_set_up()
    facts, _, guess = advice_for(stall, RULES["catch-up"], run).guess.partition("Guess: ")
    assert "campaigned, and also voted for" in facts
    assert "The mistake is in elections" not in guess


@pytest.mark.processes
@pytest.mark.skipif(shutil.which("node") is None, reason="needs Node.js")
def test_crash_of_a_node_js_replica_shows_its_error_and_names_the_file_with_its_output(tmp_path, capsys):
    (tmp_path / "replica.js").write_text(NODE_REPLICA)
    outputs = ["--trails", str(tmp_path), "--json", str(tmp_path / "r.json")]
    assert command.main(["--replica", f"node {tmp_path / 'replica.js'}", *outputs]) == 1
    serve, *others = json.loads((tmp_path / "r.json").read_text())["rules"]
    text = capsys.readouterr().out
    assert "(exit code 1): TypeError: Cannot read propert" in serve["reason"]
    assert any("replica.js:3" in each for each in serve["events"])
    assert f"Output: {serve['output']}" in text
    assert Path(serve["output"]).read_text().count("at nested") > 5
    assert {each["runs"] for each in others} == {0}
