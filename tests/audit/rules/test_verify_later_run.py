"""`python -m audit verify` of replicas that come back with their disks, and leave their trails in a new directory."""

import shutil
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import TypeAlias

import pytest

from audit.__main__ import main
from tests.audit.restarted_run import RestartedRun
from tests.audit.sealing import lines, write_sealed
from tests.sizes import sized

RunOf: TypeAlias = Callable[[int], RestartedRun]


@pytest.fixture(scope="module")
def run_of(tmp_path_factory: pytest.TempPathFactory) -> RunOf:
    """Return the run of a seed, made once and shared read-only."""
    return cache(lambda seed: RestartedRun(tmp_path_factory.mktemp("run"), seed))


def later(run: RestartedRun, directory: Path) -> Path:
    """Copy the trails of the second processes, as if they were the first."""
    directory.mkdir()
    for path in sorted(run.directory.glob("*.2.jsonl")):
        told = [line.replace(b'"incarnation":2', b'"incarnation":1') for line in lines(path)]
        write_sealed(directory / path.name.replace(".2.", "."), told)
    return directory


@pytest.fixture(params=range(sized(3)))
def directory(request: pytest.FixtureRequest, run_of: RunOf, tmp_path: Path) -> Path:
    return later(run_of(request.param), tmp_path / "later")


def test_audit_verify_trusts_state_restored_from_an_earlier_run(
    directory: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["verify", str(directory)]) == 0, capsys.readouterr().out


@pytest.mark.parametrize("name", ["0000.jsonl", "0001.jsonl", "0002.jsonl", "0001.2.jsonl"])
@pytest.mark.parametrize("seed", range(sized(3)))
def test_audit_verify_reports_no_false_violation_if_the_trail_of_one_process_is_missing(
    name: str, seed: int, run_of: RunOf, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Whether it is the first of its replica or the second."""
    directory = shutil.copytree(run_of(seed).directory, tmp_path / "run")
    (directory / name).unlink()
    assert main(["verify", str(directory)]) == 3
    said = capsys.readouterr().out
    assert "BROKEN" not in said
    assert "DIVERGED" not in said


def test_audit_verify_reports_an_incomplete_check_if_a_trail_of_a_later_run_is_missing(directory, capsys) -> None:
    min(directory.iterdir()).unlink()
    assert main(["verify", str(directory)]) == 3, capsys.readouterr().out
