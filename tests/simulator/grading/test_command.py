"""The command `typed-raft grade`: its arguments, reports and exit codes."""

import io
import json
import shlex
import signal
import sys
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest
from rich.console import Console

from simulator.grading import command, plan
from simulator.grading.display import LiveProgress
from simulator.grading.report import Report, Result, as_json, as_junit
from simulator.grading.rules import MILESTONES, RULES
from simulator.real.interruption import InterruptedRunError
from tests.layout import ROOT
from tests.simulator.grading import textbook
from tests.simulator.grading.real_grading import grade_until_judged

REPLICA = shlex.join([sys.executable, "-S", "-m", textbook.__name__, "--timeout=1"])
USUAL = [name for name, rule in RULES.items() if not rule.needs]
SCORED = [name for name in USUAL if RULES[name].milestone != "liveness"]


@pytest.fixture
def verdicts(monkeypatch):
    """Replace the runs by the verdicts in the returned dictionary; other rules pass."""
    chosen = {}

    def call_in_parallel(tasks, at_once, show):
        for name, task in tasks:
            seed = task.args[0].seed
            verdict, evidence = chosen.get((name, seed)) or chosen.get(name, ("passed", None))
            result = replace(
                Result.of(RULES[name], verdict, "why" * (verdict != "passed")), evidence=evidence, seed=seed
            )
            yield replace(result, had_leader=chosen.get("had_leader", True))

    monkeypatch.setattr(plan, "call_in_parallel", call_in_parallel)
    return chosen


@pytest.mark.processes
def test_grader_reports_a_planted_bug_with_its_events_an_html_report_and_a_command(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(ROOT)
    replica = f"{REPLICA} --confirmed-reads"
    outputs = ["--json", tmp_path / "r.json", "--junit", tmp_path / "r.xml", "--trails", tmp_path]
    assert grade_until_judged(["confirmed-reads", "--replica", replica, "--seed", "5", *map(str, outputs)], capsys) == 1
    (result,) = json.loads((tmp_path / "r.json").read_text())["rules"]
    printed = capsys.readouterr().out
    assert printed.startswith("FAILED       confirmed-reads")
    assert result["evidence"] == "wrong reply"
    assert all(line in printed for line in result["events"])
    assert "<canvas" in Path(result["page"]).read_text()
    assert shlex.split(result["repeat"])[-6:] == ["grade", "confirmed-reads", "--replica", replica, "--seed", "5"]
    assert ElementTree.parse(tmp_path / "r.xml").find(".//failure").get("message") == result["reason"]


@pytest.mark.processes
def test_program_that_exits_before_its_hello_is_not_tested_in_every_report(tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("inner").mkdir()
    Path("inner/broken.py").write_text("import no_such_module\n")
    Path("points").write_text("not_reached = 1")
    outputs = [f"--{each}={each}" for each in ("json", "junit", "gradescope", "points", "trails")]
    assert command.main(["--replica", "broken.py", *outputs]) == 1
    printed = "".join(capsys.readouterr())
    assert f"Verdict: {len(SCORED)} not tested" in printed
    assert not any(word in printed.lower() for word in ("failed", "crashed", "not reached"))
    rules, scores = json.loads(Path("json").read_text())["rules"], json.loads(Path("gradescope").read_text())
    assert all(each["runs"] == 0 and "no_such_module" in each["reason"] for each in rules)
    assert {each["verdict"] for each in rules} == {"not tested"}
    assert "<title>serve: not tested" in Path(rules[0]["page"]).read_text()
    assert scores["score"] == 0
    assert all(each["output"].startswith("Not tested") for each in scores["tests"])
    assert [ElementTree.parse("junit").getroot().get(each) for each in ("failures", "errors")] == ["0", "1"]


def test_grader_exits_with_0_if_all_rules_pass(verdicts, capsys):
    assert command.main([]) == 0
    assert [line.split()[1] for line in capsys.readouterr().out.splitlines()[: len(USUAL)]] == USUAL


def test_grader_tests_restarts_only_with_durable(verdicts, capsys):
    verdicts["durable-vote"] = "failed", "wrong reply"
    assert command.main([]) == 0
    assert command.main(["--durable", "--seed", "3"]) == 1
    assert "grade durable-vote --durable --seed 3" in capsys.readouterr().out


def test_grader_fails_a_repeated_rule_for_one_failed_run_and_names_its_seed(verdicts, capsys):
    verdicts["one-vote", 12] = "failed", "wrong reply"
    verdicts["serve", 11] = "not reached", None
    assert command.main(["serve", "one-vote", "--repeat", "4", "--seed", "10"]) == 1
    serve, one_vote, *details = capsys.readouterr().out.splitlines()
    assert serve.startswith("passed")
    assert one_vote.startswith("FAILED")
    assert one_vote.endswith("3 of 4 runs passed")
    assert any(each.endswith("grade one-vote --seed 12") for each in details)


@pytest.mark.parametrize("rules", [[], ["one-vote", "figure-8", "catch-up"]])
@pytest.mark.parametrize(("verdict", "evidence"), [("failed", "no progress"), ("not reached", None)])
def test_grader_stops_after_the_first_test_if_that_finds_no_leader(rules, verdict, evidence, verdicts, capsys):
    verdicts.update(dict.fromkeys(RULES, (verdict, evidence)), had_leader=False)
    assert command.main(rules) != 0
    printed = capsys.readouterr()
    tested = 3 if verdict == "not reached" and not rules else 1  # two rules need no recognizable leader
    assert printed.err.count("] ") == tested
    assert f"{len(rules or USUAL) - tested} rules not tested: no leader was found" in printed.out
    assert "busy" not in printed.out


def test_elections_are_tested_although_the_leader_serves_no_request(verdicts, capsys):
    verdicts["serve"] = "failed", "no progress"
    assert command.main([]) == 1
    assert [line for line in capsys.readouterr().err.splitlines() if line.startswith("[")] == [
        f"[1/{len(USUAL)}] serve: failed",
        f"[2/{len(USUAL)}] election: passed",
    ]


def test_earlier_milestones_are_tested_first_under_a_time_limit(verdicts, capsys):
    assert command.main(["--time-limit", "9m"]) == 0
    _, *tested = (line.split()[1].rstrip(":") for line in capsys.readouterr().err.splitlines())
    stages = [MILESTONES.index(RULES[name].milestone) for name in tested]
    assert stages == sorted(stages)


def test_milestones_together_test_every_rule_once(verdicts, capsys):
    tested = []
    for name in MILESTONES:
        assert command.main(["--milestone", name, "--protocol", "maelstrom", "--replica", sys.executable]) == 0
        tested += [line.split()[1] for line in capsys.readouterr().out.splitlines() if line.startswith("passed")]
        assert RULES[tested[-1]].milestone == name
    assert sorted(tested) == sorted(RULES)


def test_manual_lists_the_rules_of_the_first_two_milestones():
    manual = (ROOT / "docs" / "grading.md").read_text().splitlines()
    for name in MILESTONES[:2]:
        row = next(line for line in manual if line.startswith(f"| `{name}` |"))
        assert all(f"`{rule.name}`" in row.split("|")[3] for rule in RULES.values() if rule.milestone == name)


def test_gradescope_report_gives_the_points_of_the_file_and_states_the_policy(verdicts, tmp_path):
    verdicts.update({"one-vote": ("failed", "wrong reply"), "figure-8": ("not reached", None)})
    points, results = tmp_path / "points.toml", tmp_path / "results.json"
    points.write_text("default = 2\r\nnot_reached = 0.25\r\n[rules]\r\nserve = 10\r\ndurable-log = 5", "utf-8-sig")
    rules = ["serve", "failover", "one-vote", "figure-8"]
    assert command.main([*rules, "--points", str(points), "--gradescope", str(results)]) == 1
    found = json.loads(results.read_text())
    scores = [(each["score"], each["max_score"], each["status"]) for each in found["tests"]]
    assert scores == [(10, 10, "passed"), (2, 2, "passed"), (0, 2, "failed"), (0.5, 2, "failed")]
    assert found["score"] == 12.5
    assert "earns 25%" in found["tests"][-1]["output"]


@pytest.mark.parametrize(
    ("points", "selection", "added"),
    [
        ("default = 1", [], []),
        ("[rules]\nreply-term = 2", [], ["reply-term"]),
        ("default = 1", [*SCORED, "--milestone", "liveness"], USUAL[len(SCORED) :]),
    ],
)
def test_liveness_counts_for_points_only_if_the_course_asks_for_it(points, selection, added, verdicts, tmp_path):
    (tmp_path / "points").write_text(points)
    assert command.main([*selection, f"--points={tmp_path}/points", f"--gradescope={tmp_path}/results"]) == 0
    tests = json.loads((tmp_path / "results").read_text())["tests"]
    assert [each["name"].partition(":")[0] for each in tests] == SCORED + added


@pytest.mark.parametrize(("replica", "code"), [(sys.executable, 1), ("./absent", 2)])
def test_rules_that_were_not_tested_earn_nothing_whatever_the_policy(replica, code, verdicts, tmp_path):
    verdicts["serve"] = "failed", "crash"
    points, results = tmp_path / "points.toml", tmp_path / "results.json"
    points.write_text("not_reached = 1")
    assert command.main(["--replica", replica, "--points", str(points), "--gradescope", str(results)]) == code
    found = json.loads(results.read_text())
    assert (found["score"], len(found["tests"])) == (0, len(SCORED))
    assert ("program not found" in found["output"]) == (code == 2)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"[rules]\nFigure8 = 1", "Did you mean figure-8?"),
        (b"[rules]\nserve = 1\nfailover = -1", "failover: Expected `float` >= 0"),
        (b"[rules]\nserve = 'ten'", "serve: Expected `float`, got `str`"),
        (b"", "is empty"),
        (b"# points\n[rules]\n", "is empty"),
        (b"rules = 1", "a table [rules]"),
        (b"serve = 1", "unknown field `serve`"),
        (b"default = -1", ">= 0"),
        (b"default = nan", "default"),
        (b"not_reached = 50", "<= 1"),
        (b'{"serve": 1}', "not TOML"),
        (b"# caf\xe9", "not TOML in UTF-8"),
    ],
)
def test_bad_points_file_is_refused_with_the_cause(content, message, tmp_path, capsys):
    (tmp_path / "points.toml").write_bytes(content)
    assert command.main(["--points", str(tmp_path / "points.toml"), "--gradescope", "-"]) == 2
    assert message in capsys.readouterr().err


def test_grader_exits_with_3_if_a_rule_could_not_be_tested(verdicts, capsys):
    verdicts["figure-8"] = "not reached", None
    assert command.main([]) == 3
    printed = capsys.readouterr().out
    assert "figure-8: not reached\n  Obstacle: why" in printed
    assert "--jobs" not in printed


def test_grader_points_to_the_first_of_several_failed_rules(verdicts, capsys):
    verdicts.update(dict.fromkeys(["figure-8", "serve"], ("failed", "wrong reply")))
    assert command.main([]) == 1
    assert "Begin with the report of serve." in capsys.readouterr().out


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["Figure8"], "did you mean figure-8?"),
        (["./mine.py"], "name the program with --replica"),
        (["--replica", "./absent"], "replica program not found"),
        (["--json", "absent/r.json"], "cannot write the report"),
        (["durable-log"], "tested only with --durable"),
        (["--protocol", "maelstrom"], "needs --replica"),
        (["--json", "-", "--junit", "-"], "need different files"),
        (["--junit", "r", "--gradescope", "r"], "--junit and --gradescope need different files"),
        (["partitions"], "did you mean --milestone partitions?"),
        (["--points", "points.toml"], "needs --gradescope or --submissions"),
        (["--submissions", "."], "go together"),
        (["--submissions", ".", "--out", "..", "--json", "-"], "--json is for one program"),
    ],
)
def test_grader_refuses_bad_input_before_any_run(arguments, message, capsys):
    assert command.main(arguments) == 2
    assert message in capsys.readouterr().err


def test_grader_reports_stay_valid_whatever_the_replica_printed():
    text = "<a> & \x1b[2J \x00 \udcff \uffff"
    results = (Result.of(RULES["serve"], "failed", text), Result.of(RULES["failover"], "not reached", text))
    report = Report(program=text, seed=1, passed=False, duration_s=1.0, rules=results)
    suite = ElementTree.fromstring(as_junit(report))[0]
    assert [case[0].tag for case in suite] == ["failure", "skipped"]
    assert suite[0][0].get("message").startswith("<a> & \\x1b")
    assert json.loads(as_json(report))["program"].startswith("<a> & \x1b")


def test_grader_live_display_shows_finished_running_and_waiting_rules():
    screen = io.StringIO()
    progress = LiveProgress(list(RULES.values())[:3], Console(file=screen, force_terminal=True, width=120))
    progress.add(Result.of(RULES["serve"], "passed", ""))
    progress.show({"failover": ""})
    progress.close()
    assert all(text in screen.getvalue() for text in ("passed       serve", "0 s ...      failover", "waiting"))


def test_failure_is_explained_at_once_and_an_interruption_prints_the_report_so_far(monkeypatch, capsys, tmp_path):
    def call_in_parallel(tasks, at_once, show):
        yield replace(Result.of(RULES["figure-8"], "failed", "lost"), evidence="wrong reply", advice="Count less.")
        assert "Hint: Count less.\n  Repeat: " in capsys.readouterr().err
        raise InterruptedRunError(signal.SIGINT)

    monkeypatch.setattr(plan, "call_in_parallel", call_in_parallel)
    assert command.main(["one-vote", "figure-8", "--json", str(tmp_path / "r.json")]) == 130
    printed = capsys.readouterr().out
    assert "Hint: Count less." in printed
    assert "1 rule not tested: the grading was interrupted." in printed
    assert not (tmp_path / "r.json").exists()


def test_live_display_explains_only_the_first_failure_of_a_rule():
    screen = io.StringIO()
    progress = LiveProgress([RULES["serve"]], Console(file=screen, force_terminal=True, width=120), runs=2)
    for _ in range(2):
        progress.add(replace(Result.of(RULES["serve"], "failed", "lost"), advice="[bold]Count less."))
    assert screen.getvalue().count("Hint: [bold]Count less.") == 1


def test_milestone_in_the_points_file_is_refused_with_its_rules(tmp_path, capsys):
    (tmp_path / "points.toml").write_text("[rules]\npersistence = 10\n")
    assert command.main(["--points", str(tmp_path / "points.toml"), "--gradescope", str(tmp_path / "out")]) == 2
    assert "each of its rules instead: durable-log, durable-term, durable-vote." in capsys.readouterr().err
