"""Grading of nodes that speak Maelstrom's protocol."""

import json
import shlex
import sys
from pathlib import Path

import pytest

from audit.__main__ import main as audit
from simulator.grading.maelstrom.leaders import LeaderInference
from tests.layout import ROOT
from tests.simulator.grading import maelstrom, mutants
from tests.simulator.grading.figure_2 import Figure2
from tests.simulator.grading.maelstrom import MaelstromNode, as_maelstrom
from tests.simulator.grading.real_grading import grade_until_judged
from tests.simulator.grading.rewritten_output import rewriting, with_body
from tests.simulator.grading.textbook import Textbook
from tests.simulator.grading.thesis import Thesis
from tests.simulator.grading.tutorial import Tutorial
from tests.simulator.grading.virtual import names_rule, play, report, rules_for
from tests.sizes import sampled, sized

CORRECT = [
    (Figure2, ""),
    (Figure2, "no-op refuse timer-first timeout=2"),
    (Textbook, "silent quiet"),
    (Thesis, "typed"),
    (Tutorial, "timeout=2"),
]
NAMES = ("n0", "n1", "n2")


@pytest.mark.sweep
@pytest.mark.parametrize(("design", "switches"), sampled(CORRECT, every=len(CORRECT)))
def test_grader_passes_a_correct_maelstrom_node_on_every_rule(design, switches):
    node = as_maelstrom(design)
    for seed in range(sized(5)):
        outcomes = {rule: play(node, switches.split(), rule, seed).outcome for rule in rules_for(node)}
        assert {rule: each.reason for rule, each in outcomes.items() if each.verdict != "passed"} == {}


@pytest.mark.parametrize("rule", ["failover", "follower-ack", "follower-commit", "figure-8"])
def test_grader_reaches_its_situations_with_a_leader_that_sends_no_heartbeats_while_a_follower_lags(rule):
    for seed in range(sized(5)):
        outcome = play(as_maelstrom(Tutorial), ["timeout=2", "no-op"], rule, seed).outcome
        assert (outcome.verdict, outcome.reason) == ("passed", "")


@pytest.mark.parametrize(
    ("correct", "wrong", "reason"),
    [
        ('self.data.get(entry["key"]) != entry["expected"]', 'entry["key"] not in self.data', "succeeded after"),
        ('self.data.get(entry["key"]) != entry["expected"]', "True", "got error 22 after"),
        ('self.data.get(entry["key"]) !=', 'self.data.get(entry["key"], entry["expected"]) !=', "which no order"),
        ("entry and not is_rejected", 'entry and (self.role != "leader" or not is_rejected)', "it had no effect"),
    ],
)
def test_grader_fails_a_wrong_cas(correct, wrong, reason):
    node = as_maelstrom(mutants.design_of(mutants.SOURCE.replace(correct, wrong)))
    outcome = play(node, [], "compare-and-set", 1).outcome
    assert reason in outcome.reason
    assert names_rule(outcome.advice, "compare-and-set")


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda _: b"starting up", "is not JSON; print one message per line"),
        (lambda _: b'"\xff"', "line is not"),
        (lambda line: json.dumps({**line, "pad": "x" * 300}).encode() * 2, 'x"}{"src"'),
        (lambda line: json.dumps(line).encode() * 2, "end each message with a newline"),
        (lambda line: {"src": line["src"], "dst": line["dest"], "body": {}}, "missing required field `dest`"),
        (lambda line: {**line, "dest": "lin-kv"}, "no services"),
        (with_body("init_ok", type="error"), "instead of 'init_ok'"),
        (with_body("write_ok", in_reply_to=77), "sent no such 'msg_id'"),
        (with_body("write_ok", in_reply_to=None), "is not a valid reply to a client"),
        (with_body("write_ok", type="ok"), "neither 'write_ok' nor an 'error'"),
    ],
)
def test_grader_names_a_breach_of_maelstroms_protocol(change, reason, tmp_path):
    result = report(rewriting(change), [], "serve", 1, tmp_path)
    assert result.evidence == "protocol error"
    assert reason in result.reason
    assert "stdin" in result.advice


@pytest.mark.parametrize(("convert", "verdict"), [(float, "passed"), (str, "failed")])
def test_grader_accepts_a_value_as_a_float_but_not_as_a_string(convert, verdict):
    def change(line):
        return with_body("read_ok", value=convert(line["body"].get("value", 0)))(line)

    assert play(rewriting(change), [], "serve", 1).outcome.verdict == verdict


def test_timeline_shows_every_field_of_a_body_and_selects_a_restarted_process(tmp_path, capsys):
    report(as_maelstrom(Figure2), [], "durable-vote", 1, tmp_path)
    assert audit(["timeline", str(tmp_path), "--kind", "append", "--limit", "1"]) == 0
    assert " commit 0 prev 0 prev_term 0 entries [0] " in capsys.readouterr().out
    assert (
        audit(["timeline", str(tmp_path), "--kind", "node.started", *(f"--node=n{each}.2" for each in range(5))]) == 0
    )
    assert {line.partition("process ")[2] for line in capsys.readouterr().out.splitlines()} == {"2"}


def test_every_line_to_a_node_has_its_own_id_as_in_maelstrom():
    ids = []

    class RequiresId(MaelstromNode):
        def step(self, now, line):
            ids.extend([json.loads(line)["id"]] if line else [])
            return super().step(now, line)

    assert play(RequiresId, [], "serve", 1).outcome.verdict == "passed"
    assert len(set(ids)) == len(ids) > 0


def test_grader_says_so_if_a_leaders_messages_look_like_its_followers():
    outcome = play(as_maelstrom(Thesis), [], "serve", 1).outcome
    assert (outcome.verdict, outcome.had_leader) == ("not reached", False)
    assert "the leader cannot be recognized" in outcome.reason


@pytest.mark.parametrize(
    ("append", "reply"),
    [
        ({"type": "append"}, {"type": "append_ok"}),
        ({"type": "raft", "msg": {"type": "append"}}, {"type": "raft", "msg": {"type": "reply"}}),
        ({"type": "raft", "msg": {"Append": {}}}, {"type": "raft", "msg": {"Reply": {}}}),
        ({"type": "append", "entries": []}, {"type": "append", "success": True}),
    ],
)
def test_leader_is_inferred_from_the_type_a_nested_tag_or_the_fields_of_its_messages(append, reply):
    leaders = LeaderInference(NAMES)
    for follower in NAMES[1:]:
        leaders.note_sent("n0", follower, append, None)
        leaders.note_sent(follower, "n0", reply, None)
    assert leaders.is_centre("n0")
    assert leaders.learn("n0")
    leaders.note_sent("n1", "n2", append, None)
    leaders.note_delivered("n1", "n2", append, None)
    leaders.note_sent("n2", "n1", reply, None)
    assert [leaders.leader_of(each) for each in NAMES] == ["FFFF", "n1", "n1"]


@pytest.mark.processes
def test_grader_restarts_real_maelstrom_nodes_and_finds_a_forgotten_log(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(ROOT)
    node = shlex.join([sys.executable, "-S", "-m", maelstrom.__name__, "--mistake=forgets-log", "--timeout=1"])
    options = ["--replica", node, "--protocol", "maelstrom", "--durable", "--seed", "5"]
    outputs = ["--trails", str(tmp_path), "--json", str(tmp_path / "r.json")]
    assert grade_until_judged(["durable-log", *options, *outputs], capsys) == 1
    (result,) = json.loads((tmp_path / "r.json").read_text())["rules"]
    assert names_rule(result["advice"], "durable-log")
    assert "n0, n1, n2, n3 and n4 are killed and restarted" in capsys.readouterr().out
    assert shlex.split(result["repeat"])[-len(options) :] == options
    assert Path(result["page"]).is_file()
