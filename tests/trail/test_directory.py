"""A run's trail directory comes from the environment, or is shared by all children of one process."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from trail import run_directory

ROOT = Path(__file__).resolve().parents[2]
ASK = "from pathlib import Path; from trail import run_directory; print(run_directory({}, Path('here')))"


def test_audit_trail_directory_is_read_from_the_environment(tmp_path: Path) -> None:
    assert run_directory({"RAFT_TRAIL": str(tmp_path)}, Path("elsewhere")) == tmp_path


def test_empty_audit_trail_variable_counts_as_unset(tmp_path: Path) -> None:
    assert run_directory({"RAFT_TRAIL": ""}, tmp_path) == run_directory({}, tmp_path)


def test_default_audit_trail_directory_is_named_after_the_parent_process(tmp_path: Path) -> None:
    directory = run_directory({}, tmp_path)
    assert directory.parent == tmp_path / "runs"
    assert directory.name.startswith(f"run-{os.getppid()}-")
    assert directory.name.rpartition("-")[2].isdigit(), "the name has the start time, because process IDs are reused"


@pytest.mark.processes
def test_children_of_one_process_choose_the_same_audit_trail_directory() -> None:
    command = [sys.executable, "-c", ASK]
    answers = {subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout for _ in range(2)}
    assert len(answers) == 1
    assert answers.pop().startswith(f"here/runs/run-{os.getpid()}-")
