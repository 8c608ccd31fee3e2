"""The simulator's verification and display of the trails of real replicas."""

import os
import signal
import sys
from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from simulator.cli.job import Job, NullDisplay, WorkerError, run_job
from simulator.real.processes import command_of
from simulator.report import trails
from simulator.report.report import Report
from simulator.report.trails import CHECK_NAME, check, show
from simulator.report.verdict import Check
from simulator.scenarios.config import Config, Tests
from simulator.scenarios.loading import ConfigError
from tests.layout import ROOT
from tests.simulator.stage import broken
from tests.simulator.waiting_clock import HANG_S, waiting_clock

FLOOR = ROOT / "tests" / "simulator" / "replicas" / "floor.py"
SHORT = Config(
    lifetime=30.0,
    replicas=3,
    requests=40,
    mix=0.5,
    burst=1,
    start_wait=3.0,
    end_wait=0.1,
    tests=Tests(maximum_get_generation_fail_fraction=1.0),
)
"""It ends as soon as all is answered: a leader that is late, on a busy machine, makes it longer and not worse."""


def job_of(program: Path, **options: object) -> Job:
    command = (sys.executable, *command_of(program))
    job = Job(scenario="test", config=SHORT, seed=1, command=command, program="test")
    return replace(job, **options)  # type: ignore[arg-type]  # the options are those of a job


def trail_check(report: Report) -> Check:
    (found,) = (each for each in report.checks if each.name == CHECK_NAME)
    return found


@pytest.mark.processes
@pytest.mark.parametrize("threads", ["separate", "shared"])
def test_simulator_verify_and_page_options_check_the_audit_trail_and_write_the_html_report(
    tmp_path: Path, threads: str
) -> None:
    config = msgspec.structs.replace(SHORT, environment={"RAFT_THREADS": threads})
    page = tmp_path / "run.html"
    with waiting_clock():
        report = run_job(job_of(ROOT / "node.py", config=config, verify=True, page=page, grace_s=HANG_S), NullDisplay())
    assert report.passed, broken(report)
    assert "of 3 replicas replayed; all as recorded" in trail_check(report).detail
    assert "<title>test, seed 1" in page.read_text(encoding="utf-8")


@pytest.mark.processes
def test_simulator_verify_option_fails_for_a_replica_that_leaves_no_audit_trail() -> None:
    with waiting_clock():
        report = run_job(job_of(FLOOR, verify=True), NullDisplay())
    assert not report.passed
    assert not trail_check(report).held
    assert "this directory has only the network's trail" in trail_check(report).detail


@pytest.mark.processes
def test_simulation_without_the_verify_option_has_no_audit_trail_check() -> None:
    report = run_job(job_of(FLOOR, config=msgspec.structs.replace(SHORT, start_wait=1.0)), NullDisplay())
    assert CHECK_NAME not in {each.name for each in report.checks}


def test_simulator_page_option_without_an_audit_trail_is_a_one_line_error(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"^Cannot create the page: .*no trail found"):
        show(tmp_path, tmp_path / "x.html", "nothing")


def test_simulator_fails_verification_if_the_audit_trail_directory_is_missing(tmp_path: Path) -> None:
    assert not check(tmp_path / "gone").held


@pytest.mark.skipif(sys.platform != "linux", reason="there is no /proc, where nobody may write")
@pytest.mark.parametrize("virtual", [False, True])
def test_simulator_reports_an_unwritable_audit_trail_directory_in_one_line(virtual: bool) -> None:
    with pytest.raises(ConfigError, match=r"^/proc: cannot write trails: [a-z ]+\.$"):
        run_job(job_of(FLOOR, trails=Path("/proc"), virtual=virtual), NullDisplay())


def end_at_once(*_: object) -> None:
    """Exit as a reader does that runs out of memory."""
    os.kill(os.getpid(), signal.SIGKILL)


@pytest.mark.processes
@pytest.mark.parametrize(("option", "read"), [("verify", "check"), ("page", "show")])
def test_simulator_reports_a_crash_of_the_audit_trail_reader_in_one_line(
    option: str, read: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trails, read, end_at_once)
    job = job_of(FLOOR, virtual=True, trails=tmp_path, **{option: tmp_path / "run.html"})
    with pytest.raises(WorkerError, match=r"^test, seed 1: the process reading the trails exited unexpectedly; .*\.$"):
        run_job(job, NullDisplay())
