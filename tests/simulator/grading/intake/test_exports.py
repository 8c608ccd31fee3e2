"""Each student of an export gets one row, from the program that the student has uploaded."""

import csv
import sys
from pathlib import Path

import pytest

from simulator.grading import command, plan
from simulator.grading.intake.exports import Submission
from simulator.grading.intake.gradescope import METADATA, students_in
from simulator.grading.intake.programs import prepare
from simulator.grading.report import Result
from simulator.grading.rules import RULES
from simulator.scenarios.loading import ConfigError
from tests.simulator.grading.intake.packing import tarred, write, zipped

GOOD, BAD = b"passed", b"failed"
UPLOADS = [
    ("passed", "raft.py", GOOD),
    ("failed", "raft.py", BAD),
    ("passed", "raft.ZIP", zipped({"p/src/raft.py": GOOD, "p/src/old/raft.py": BAD, "__MACOSX/raft.py": BAD})),
    ("passed", "a.zip", zipped({"p\\b.tar.bz2": tarred({"raft.py": "real.py", "real.py": GOOD})})),
    ("not tested", "a.zip", zipped({"v1/raft.py": BAD, "v2/src/raft.py": GOOD})),
    ("not tested", "a.zip", zipped({"../raft.py": GOOD})),
    ("not tested", "a.tar", tarred({"raft.py": "x" * 300})),
    ("not tested", "a.rar", b"Rar!"),
    ("not tested", "essay.pdf", b""),
]
LAYOUTS = [
    "lee{n}_10{n}_500{n}_{file}",
    "lee_LATE_10{n}_500{n}_{file}",
    "team_{n}_10{n}_500{n}_{file}",
    ". Zoë_10{n}_assignsubmission_file/{file}",
    "submissions/assignment_7_export/submission_{n}/{file}",
    "LATE_anon_aB3x{n}_500{n}_{file}",
    "Zoë Lee_10{n}_assignsubmission_file_/{file}",
    "Zoë Lee_10{n}_assignsubmission_file_{file}",
    "assignment_7_export/submission_{n}/{file}",
    "raft-submissions/raft-user{n}/project/{file}",
]


@pytest.fixture
def graded(monkeypatch):
    """Take each verdict from the text of the program; return the list of those that were graded."""
    programs = []

    def call_in_parallel(tasks, at_once, show):
        for name, task in tasks:
            programs.append(Path(task.args[0].command[-1]))
            yield Result.of(RULES[name], programs[-1].read_text(), "")

    monkeypatch.setattr(plan, "call_in_parallel", call_in_parallel)
    return programs


def rows_of(source):
    out = source.parent / "out"
    assert command.main(["serve", f"--submissions={source}", f"--out={out}", "--replica=raft.py"]) == 0
    return list(csv.DictReader((out / "grades.csv").read_text("utf-8-sig").splitlines()))


@pytest.mark.parametrize("is_packed", [False, True])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_every_kind_of_upload_in_every_export_is_graded_once_and_left_unchanged(layout, is_packed, graded, tmp_path):
    files = {layout.format(n=n, file=name): content for n, (_, name, content) in enumerate(UPLOADS)}
    source = write(tmp_path, {"c.zip": zipped(files)}) / "c.zip" if is_packed else write(tmp_path / "c", files)
    before, rows = set(source.rglob("*")), rows_of(source)
    assert [row["serve"] for row in rows] == [verdict for verdict, _, _ in UPLOADS]
    assert all(row["note"] for row in rows if row["serve"] == "not tested")
    graded.clear()
    assert (rows_of(source), graded, set(source.rglob("*"))) == (rows, [], before)


def test_canvas_files_of_a_student_run_together_and_a_resubmission_is_graded_again(graded, tmp_path):
    source = write(tmp_path / "c", {"lee_1_98_log_2_3_a-1.py": b"", "lee_1_99_raft.py": BAD, "kim_2_link.html": b""})
    assert [(row["name"], row["serve"]) for row in rows_of(source)] == [("kim_2", "not tested"), ("lee_1", "failed")]
    assert graded[0].with_name("log_2_3_a.py").exists()
    assert rows_of(write(source, {"lee_1_100_raft-1.py": GOOD}))[1]["serve"] == "passed"


def test_online_text_is_no_second_submission_and_an_archive_does_not_hide_a_folder(graded, tmp_path):
    files = {"A_1_assignsubmission_file/raft.py": GOOD, "A_1_assignsubmission_onlinetext/onlinetext.html": b""}
    files |= {"bob/raft.py": GOOD, "bob.zip": zipped({"raft.py": BAD}), "cat.zip": zipped({"raft.py": GOOD})}
    found = {row["name"]: row["score"] for row in rows_of(write(tmp_path / "c", files))}
    assert found == {"A_1_assignsubmission_file": "1", "bob": "1", "bob.zip": "0", "cat": "1"}


def test_archives_with_the_same_numbers_in_their_names_are_separate_submissions(graded, tmp_path):
    files = {"cs_3700_4_ann.zip": zipped({"raft.py": GOOD}), "cs_3700_4_bob.zip": zipped({"raft.py": BAD})}
    found = {row["name"]: row["score"] for row in rows_of(write(tmp_path / "c", files))}
    assert found == {"cs_3700_4_ann": "1", "cs_3700_4_bob": "0"}


def test_canvas_file_that_begins_with_a_number_does_not_replace_the_program(graded, tmp_path):
    files = {"lee_1_7_1_raft.py": BAD, "lee_1_8_raft.py": GOOD, "lee_1_9_2_raft.py": BAD}
    assert [row["serve"] for row in rows_of(write(tmp_path / "c", files))] == ["passed"]


def test_executable_python_file_without_a_shebang_line_is_graded(graded, tmp_path):
    source = write(tmp_path / "c", {"ann/raft.py": GOOD})
    (source / "ann/raft.py").chmod(0o777)  # as every file on a Windows drive under WSL
    assert [row["serve"] for row in rows_of(source)] == ["passed"]


def test_gradescope_rows_name_their_students(graded, tmp_path):
    metadata = (
        b"---\nsubmission_1:\n  :submitters:\n  - :name: 'Ann O''Lee'\n    :sid: '007'\n    :email: a@example.com\n"
        b'  - :name: "Zo\\xEB"\n    :sid:\n    :email: z@example.com\n  :history:\n  - :name: other\n'
    )
    (row,) = rows_of(write(tmp_path / "c", {"submission_metadata.yml": metadata, "submission_1/raft.py": GOOD}))
    assert list(row.values())[-3:] == ["Ann O'Lee; Zoë", "'007; ", "a@example.com; z@example.com"]


def test_gradescope_metadata_may_have_ruby_tags_folded_names_and_crlf(tmp_path):
    text = "s_1:\n  :submitters:\n  - :name: Zoë\n      Lee\n    :sid: 007\n  :output: !binary |-\n    /w==\n"
    (tmp_path / METADATA).write_text(text, "utf-8-sig", newline="\r\n")
    assert students_in(tmp_path) == {"s_1": [{"name": "Zoë Lee", "sid": "007"}]}


def test_gradescope_submission_without_submitters_does_not_stop_the_class(tmp_path):
    (tmp_path / METADATA).write_text("---\ns_1:\n  :submitters:\ns_2:\n  :submitters:\n  - :name: Ann\n")
    assert students_in(tmp_path) == {"s_1": [], "s_2": [{"name": "Ann"}]}


@pytest.mark.parametrize("content", [b"s_1:\n  :submitters:\n  - :name: Zo\xeb\n", b"s_1: [", b"- s_1"])
def test_unreadable_gradescope_metadata_is_refused_by_name(content, tmp_path):
    (tmp_path / METADATA).write_bytes(content)
    with pytest.raises(ConfigError, match=f"{METADATA} is not Gradescope's YAML in UTF-8"):
        students_in(tmp_path)


@pytest.mark.parametrize(
    ("program", "names", "expected"),
    [
        ("./raft", ["raft/raft"], "work/raft"),
        (f"{sys.executable} src/raft.py", ["p/src/raft.py", "notes/a"], "own/p"),
        (f"{sys.executable} -m raft.main", ["p/raft/main.py", "README.md"], "own/p"),
        ("env cargo run", ["p/Cargo.toml", "p/src/run"], "own/p"),
        ("env java -cp build Raft", ["build/Raft.class"], "own"),
        ("sh -c 'cd src && ./raft'", ["src/raft"], "own"),
    ],
)
def test_command_runs_in_the_folder_that_its_paths_refer_to(program, names, expected, tmp_path):
    own = write(tmp_path / "own", dict.fromkeys(names, b"#!/bin/sh\n"))
    assert prepare(Submission(name="", path=own), program, tmp_path / "work")[0] == tmp_path / expected
