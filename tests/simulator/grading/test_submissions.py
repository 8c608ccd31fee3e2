"""The grading of a class: `typed-raft grade --submissions`."""

import csv
import json
import os
import signal
import sys
from pathlib import Path

import pytest

from simulator.cli.job import WorkerError
from simulator.grading import command, plan
from simulator.grading.report import Result
from simulator.grading.rules import RULES
from simulator.real.interruption import InterruptedRunError
from tests.layout import ROOT


class Class:
    """A folder of submissions. Instead of running them, it takes each verdict from the text of their file `raft.py`."""

    def __init__(self, folder):
        self.folder, self.out, self.graded, self.interrupts_at = folder / "class", folder / "out", [], None
        self.folder.mkdir()

    def submit(self, name, text="passed"):
        (self.folder / name).mkdir(exist_ok=True)
        (self.folder / name / "raft.py").write_text(text)

    def grade(self, *options):
        self.graded.clear()
        folders = ["--submissions", str(self.folder), "--out", str(self.out)]
        return command.main(["serve", *folders, "--replica", "raft.py", *options])

    def rows(self):
        with (self.out / "grades.csv").open(encoding="utf-8-sig", newline="") as file:
            return {row["name"]: row for row in csv.DictReader(file)}

    def call_in_parallel(self, tasks, at_once, show):
        for name, task in tasks:
            job = task.args[0]
            if job.directory.name == self.interrupts_at:
                raise InterruptedRunError(signal.SIGINT)
            self.graded.append((job.directory.name, job.seed))
            verdict = Path(job.command[-1]).read_text()
            if verdict == "kills":
                raise WorkerError("serve: the worker process exited without a report.")
            if verdict == "hangs":
                raise plan._TimeLimitError
            yield Result.of(RULES[name], verdict, "")


@pytest.fixture
def course(tmp_path, monkeypatch):
    found = Class(tmp_path)
    monkeypatch.setattr(plan, "call_in_parallel", found.call_in_parallel)
    return found


def names(course):
    return [name for name, _ in course.graded]


def test_interrupted_grading_continues_with_the_same_seed(course):
    for name, text in ("ann", "passed"), ("bob", "failed"), ("cat", "passed"):
        course.submit(name, text)
    course.interrupts_at = "bob"
    assert course.grade() == 130
    ((_, seed),) = course.graded
    assert [(row["score"], row["note"]) for row in course.rows().values()] == [("1", ""), *[("", "not graded yet")] * 2]
    course.interrupts_at = None
    assert course.grade() == 0
    assert course.graded == [("bob", seed), ("cat", seed)]
    assert [(row["score"], row["serve"]) for row in course.rows().values()] == [
        ("1", "passed"),
        ("0", "failed"),
        ("1", "passed"),
    ]
    assert (course.out / "reports/bob/report.txt").read_text().startswith("FAILED")


def test_only_changed_submissions_and_damaged_reports_are_graded_again(course):
    for name in "ann", "bob", "cat":
        course.submit(name, "failed")
    course.grade()
    course.submit("bob", "passed")
    (course.out / "reports/cat/report.json").write_text("{")
    course.grade()
    assert names(course) == ["bob", "cat"]
    assert course.rows()["bob"]["score"] == "1"


def test_other_points_change_the_table_without_a_new_grading(course, tmp_path):
    course.submit("ann")
    course.grade()
    (tmp_path / "points.toml").write_text("default = 2.5")
    course.grade("--points", str(tmp_path / "points.toml"))
    assert (course.graded, course.rows()["ann"]["score"]) == ([], "2.5")


def test_longer_time_limit_repeats_only_the_submissions_that_ran_out_of_time(course):
    course.submit("ann")
    course.submit("bob", "hangs")
    course.grade("--time-limit", "1m")
    assert course.rows()["bob"]["note"] == "the time limit of 1 minute had passed"
    course.grade("--time-limit", "1m")
    assert names(course) == []
    course.grade("--time-limit", "2m")
    assert names(course) == ["bob"]


def test_longer_time_limit_completes_the_repetitions_that_were_cut_short(course, monkeypatch):
    def only_first_run(tasks, at_once, show):
        if tasks[0][1].args[0].seed != 1:
            raise plan._TimeLimitError
        yield from course.call_in_parallel(tasks, at_once, show)

    course.submit("ann")
    monkeypatch.setattr(plan, "call_in_parallel", only_first_run)
    course.grade("--seed", "1", "--repeat", "2", "--time-limit", "1m")
    monkeypatch.setattr(plan, "call_in_parallel", course.call_in_parallel)
    course.grade("--repeat", "2", "--time-limit", "2m")
    assert course.graded == [("ann", 1), ("ann", 2)]


def test_submission_is_graded_again_after_its_interpreter_was_installed(course, tmp_path):
    course.submit("ann", f"#!{tmp_path}/interpreter")
    (course.folder / "ann/raft.py").chmod(0o755)
    course.grade()
    assert "does not start" in course.rows()["ann"]["note"]
    (tmp_path / "interpreter").touch()
    course.interrupts_at = "ann"
    assert course.grade() == 130


@pytest.mark.processes
def test_files_that_a_program_writes_do_not_become_submissions(tmp_path):
    course = Class(tmp_path)
    (course.folder / "ann.py").write_text("open('raft.log', 'w')")
    assert command.main(["serve", "--submissions", str(course.folder), "--out", str(course.out)]) == 0
    assert [each.name for each in course.folder.iterdir()] == ["ann.py"]
    assert (course.out / "reports/ann.py/work/raft.log").exists()


def test_submission_that_kills_its_test_does_not_end_the_grading(course):
    course.submit("ann", "kills")
    course.submit("bob")
    assert course.grade() == 0
    assert [row["serve"] for row in course.rows().values()] == ["not tested", "passed"]


@pytest.mark.parametrize("options", [["--durable"], ["--seed", "2"], ["one-vote"], ["--repeat", "2"]])
def test_results_of_other_options_are_not_mixed_or_overwritten(options, course, capsys):
    course.submit("ann")
    course.grade("--seed", "1")
    assert (
        command.main(
            [*options, "serve", "--submissions", str(course.folder), "--out", str(course.out), "--replica", "raft.py"]
        )
        == 2
    )
    assert "differ from this command" in capsys.readouterr().err


def test_table_that_another_program_wrote_is_not_overwritten(course):
    course.submit("ann")
    course.out.mkdir()
    (course.out / "grades.csv").write_text("mine")
    assert course.grade() == 2
    assert (course.out / "grades.csv").read_text() == "mine"


def test_results_inside_the_submissions_and_an_empty_class_are_refused(course, capsys):
    assert course.grade() == 2
    course.out = course.folder / "out"
    assert course.grade() == 2
    empty, inside = capsys.readouterr().err.splitlines()
    assert "no submission found" in empty
    assert "cannot be inside" in inside


def test_names_stay_text_in_a_spreadsheet(course):
    converted = ["=1+1", "+49", "-x", "@SUM(A1)", "\t=1", " =1", "007", "1e5", "3-4", "TRUE", "mar1", "May 5"]
    plain = ["Zoë", 'a,"b";c', "mary", "李"]
    for name in *converted, *plain, "a\n=1":
        course.submit(name)
    assert course.grade() == 0
    assert set(course.rows()) == {*plain, "a =1", *(f"'{name}" for name in converted)}


HANGS = """\
import os, time
if os.fork() == 0:
    os.setsid()
with open("pids", "a") as file:
    print(os.getpid(), file=file)
time.sleep(300)
"""


@pytest.mark.processes
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lets a process adopt orphans")
def test_real_submissions_that_hang_crash_or_do_not_start_get_a_report_and_leave_no_process(tmp_path):
    course = Class(tmp_path)
    course.submit("crashes", "raise KeyError('term')")
    course.submit("empty")
    (course.folder / "empty/raft.py").rename(course.folder / "empty/random.py")
    assert course.grade() == 0
    # The program's own modules must not replace those of the grader.
    (course.folder / "crashes/signal.py").write_text("raise SystemExit(1)")
    assert course.grade() == 0
    assert "KeyError" in course.rows()["crashes"]["note"]
    assert "does not start" in course.rows()["empty"]["note"]
    assert Path(json.loads((course.out / "reports/crashes/report.json").read_text())["rules"][0]["page"]).is_file()
    course.submit("hangs", HANGS)
    pids = course.folder / "hangs/pids"
    for limit in "3s", "10s", "40s":  # a busy machine may need longer to start the processes
        assert course.grade("--time-limit", limit) == 0
        if pids.exists() and len(pids.read_text().split()) == 10:
            break
    assert "time limit" in course.rows()["hangs"]["note"]
    for pid in pids.read_text().split():
        with pytest.raises(ProcessLookupError):
            os.kill(int(pid), 0)


ELECTION = """\
import random
from starter_replica import EVERYBODY, NOBODY, Replica, sys

class Elector(Replica):
    term, vote, votes = 0, None, ()

    def on_timer(self):
        if self.leader != self.name:
            self.term, self.vote, self.votes, self.leader = self.term + 1, self.name, {self.name}, NOBODY
        self.send(EVERYBODY, "beat" if self.leader == self.name else "ask", term=self.term)
        self.set_timer(0.1 if self.leader == self.name else random.uniform(1, 2))

    def on_message(self, message):
        if "term" not in message:
            return super().on_message(message)
        if message["term"] > self.term:
            self.term, self.vote, self.votes, self.leader = message["term"], None, set(), NOBODY
            self.set_timer(random.uniform(1, 2))
        if message["term"] < self.term:
            return
        if message["type"] == "beat":
            self.leader = message["src"]
            self.set_timer(random.uniform(1, 2))
        elif message["type"] == "ask" and self.vote is None:
            self.vote = message["src"]
            self.send(self.vote, "vote", term=self.term)
        elif message["type"] == "vote":
            self.votes.add(message["src"])
            if len(self.votes) == 3:
                self.leader = self.name
                self.on_timer()

Elector(int(sys.argv[1]), sys.argv[2], sys.argv[3:]).run()
"""


@pytest.mark.processes
def test_starter_with_only_an_election_added_passes_the_first_milestone(tmp_path, monkeypatch):
    course = Class(tmp_path)
    (course.folder / "ann's.py").write_text(ELECTION)
    monkeypatch.setenv("PYTHONPATH", f"{ROOT}{os.pathsep}{ROOT / 'examples'}")
    assert command.main(["--milestone", "election", "--submissions", str(course.folder), "--out", str(course.out)]) == 0
    assert course.rows()["ann's.py"]["election"] == "passed"
    assert list((course.out / "reports/ann's.py/trails").iterdir()) == []
