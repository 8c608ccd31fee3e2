"""A Maelstrom node that does not flush is told so, and a node that flushes is not."""

import sys

import pytest

from simulator.grading.job import GradingJob, grade_rule
from simulator.grading.maelstrom.late_output import LateOutput
from simulator.grading.outcomes import Outcome
from simulator.grading.rules import RULES
from simulator.grading.run import CONFIG

STALLED = Outcome(verdict="failed", evidence="no progress", reason="no put was acknowledged", advice="Check Raft.")
LINE = b'{"src": "n0", "dest": "n1", "body": {}}\n'


def watched(*, reaction_s, at_once, rounds=10):
    """n0 gets a message each second, answers it after `reaction_s`, and writes `at_once` messages later on."""
    late = LateOutput()
    late.note_running(0, "n0")
    for second in range(rounds):
        late.note_input(second, "n0", "n1")
        for at in (reaction_s, *[0.7] * at_once):
            late.note_output(second + at, "n0", LINE, None)
    return late


def test_blocks_without_prompt_reactions_replace_the_reason_of_a_stall():
    outcome = watched(reaction_s=0.7, at_once=2).explained(STALLED)
    assert outcome.evidence == "protocol error"
    assert "n0 does not flush" in outcome.reason
    assert "3 messages came at once" in outcome.reason


@pytest.mark.parametrize(("reaction_s", "at_once"), [(0.001, 50), (0.1, 1)], ids=["retransmits", "polls slowly"])
def test_node_that_flushes_keeps_its_failure(reaction_s, at_once):
    assert watched(reaction_s=reaction_s, at_once=at_once).explained(STALLED) == STALLED


@pytest.mark.parametrize("outcome", [Outcome(verdict="passed"), Outcome(verdict="failed", evidence="wrong reply")])
def test_late_output_excuses_no_wrong_reply_and_fails_no_passed_test(outcome):
    assert watched(reaction_s=0.7, at_once=2).explained(outcome) == outcome


@pytest.mark.parametrize("is_paused", [False, True])
def test_block_after_the_end_of_input_counts_unless_the_node_was_paused(is_paused):
    late = watched(reaction_s=0.001, at_once=1)
    if is_paused:
        late.note_paused("n0")
    for _ in range(2):
        late.note_output(15.1, "n0", LINE, 15)
    assert (late.explained(STALLED) == STALLED) == is_paused


NODE = """
import json, sys
for line in sys.stdin:
    init = json.loads(line)
    print(json.dumps({"src": init["dest"], "dest": "c0", "body": {"type": "init_ok", "in_reply_to": 1}}), OPTIONS)
"""


@pytest.mark.processes
@pytest.mark.parametrize(
    ("options", "fault"),
    [("flush=False", "does not flush its stdout"), ("end='', flush=True", "does not end its messages with a newline")],
)
def test_real_node_that_holds_back_its_first_reply_is_told_why(options, fault, tmp_path, monkeypatch):
    """The rule is graded in this process, where the patches apply. The wait for the last output ends with the nodes."""
    monkeypatch.delenv("PYTHONUNBUFFERED", raising=False)
    monkeypatch.setattr("simulator.grading.director._START_S", 2.0)
    monkeypatch.setattr("simulator.grading.director.Director.excuse", lambda *_: False)
    monkeypatch.setattr("simulator.real.pipe_hub.SILENT_S", 0)
    for module in "real.pipe_hub", "grading.maelstrom.late_output":
        monkeypatch.setattr(f"simulator.{module}.LAST_OUTPUT_S", 60)
    node = {"command": (sys.executable, "-c", NODE.replace("OPTIONS", options)), "program": "mine.py"}
    job = GradingJob(scenario=next(iter(RULES)), config=CONFIG, seed=1, trails=tmp_path, protocol="maelstrom", **node)
    result = grade_rule(job)
    assert fault in result.reason
    assert "End each message with a newline" in result.advice
