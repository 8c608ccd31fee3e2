"""The examples of `docs/tutorial-replica.md` run, and print the lines that it shows."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.documents import DOCS

PAGE: Final = (DOCS / "tutorial-replica.md").read_text(encoding="utf-8")
MYPY: Final = ["-m", "mypy", "--config-file", str(DOCS.parent / "mypy.ini")]
MODULES: Final = {"typed-raft": ["-m", "typed_raft"], "mypy": MYPY, "python": []}
EXERCISES: Final = PAGE.partition("## 6. Break a rule")[2]
EDITS: Final = re.findall(r"^\| `(\w+\.py)` \| `(.+?)` \| `(.+?)` \| .+ \| `(.+?)` \|$", EXERCISES, re.MULTILINE)


@pytest.fixture
def run(tmp_path):
    """Runs a command of the page beside the files that it says to save. A package in that directory comes first."""
    for name, source in re.findall(r"Save this as (\S+):\n\n```\w+\n(.*?)```", PAGE, re.DOTALL):
        (tmp_path / name).write_text(source, encoding="utf-8")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("RAFT_")}
    environment |= {"PYTHONPATH": f"{tmp_path}{os.pathsep}{DOCS.parent}", "MYPYPATH": str(DOCS.parent)}
    environment |= {"TMPDIR": str(tmp_path)}  # a failed run keeps its trail

    def run(command):
        program, *arguments = shlex.split(command)
        words = [sys.executable, *MODULES[program], *arguments]
        return subprocess.run(words, cwd=tmp_path, env=environment, capture_output=True, encoding="utf-8", check=False)

    return run


@pytest.mark.processes
def test_every_tutorial_command_prints_the_lines_shown(run) -> None:
    examples = re.findall(r"^\$ (.+)\n((?:[^$`].*\n)*)", PAGE, re.MULTILINE)
    assert examples
    for command, shown in examples:
        done = run(command)
        assert done.returncode == (1 if command.startswith("mypy") else 0), done.stdout + done.stderr
        printed = iter(done.stdout.splitlines())
        assert [line for line in shown.splitlines() if line.strip() != "..." and line not in printed] == [], done.stdout


def test_each_row_of_the_exercises_is_an_edit() -> None:
    assert len(EDITS) == EXERCISES.count("\n| ") - 1 > 0


@pytest.mark.processes
@pytest.mark.parametrize(("file", "right", "wrong", "invariant"), EDITS, ids=[edit[-1] for edit in EDITS])
def test_edit_of_an_exercise_breaks_the_invariant_that_it_names(run, tmp_path: Path, file, right, wrong, invariant):
    """An override in `extended` could hide the edit."""
    shutil.copytree(DOCS.parent / "actors", tmp_path / "actors")
    path = tmp_path / "actors/consensus/paper" / file
    source = path.read_text(encoding="utf-8")
    assert source.count(right) == 1
    path.write_text(source.replace(right, wrong), encoding="utf-8")
    done = run(re.search(r"^\$ (.+)", EXERCISES, re.MULTILINE)[1])
    assert done.returncode == 1, done.stdout + done.stderr
    assert re.search(rf"BROKEN: .* \[{invariant}\]", done.stdout), done.stdout
