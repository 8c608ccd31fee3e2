"""Explanations of real processes: printed output, hangs, and other languages."""

import re
import shutil
import sys
from pathlib import Path

import msgspec
import pytest

from simulator.report.explanation import Explanation
from simulator.report.report import Report
from simulator.run.run import Run
from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent, KillLeader
from tests.simulator.real_runs import misbehave, run, short
from tests.simulator.stage import broken
from tests.simulator.waiting_clock import Condition
from trail.network.events import PRINTED

pytestmark = pytest.mark.processes

ROOT = Path(__file__).parent.parent.parent.parent
BEGINNERS = ROOT / "tests" / "simulator" / "replicas" / "beginners"


def scenario(*events: AnyEvent, lifetime: float, requests: int = 40) -> Config:
    """A configuration in which the beginners' replicas can start."""
    environment = {"PYTHONPATH": str(ROOT)}  # where beginners' replicas find what they share
    config = short(*events, requests=requests)
    return msgspec.structs.replace(config, lifetime=lifetime, environment=environment)


def play(name: str, trails: Path, *, lifetime: float, until: Condition) -> Report:
    """Run a beginner's replica that is a Python program."""
    return run(scenario(lifetime=lifetime), (sys.executable, str(BEGINNERS / f"{name}.py")), trails=trails, until=until)


def explanation_of(report: Report, check: str) -> Explanation:
    assert check in broken(report)
    return next(each for each in report.explanations if each.check == check)


def test_simulator_diagnosis_of_a_hanging_replica_shows_its_output(tmp_path: Path) -> None:
    def is_printing(_: Run) -> bool:
        return any(path.stat().st_size for path in tmp_path.glob(f"*/0000{PRINTED}"))

    told = explanation_of(play("waits_in_a_loop", tmp_path, lifetime=3.0, until=is_printing), "puts answered")
    assert any(re.search(r"0000 still prints: waiting for a majority to copy 00\w\w-", line) for line in told.events)
    assert "Perhaps 0000 hangs in a loop" in told.guess


def test_simulator_diagnosis_of_a_late_crash_shows_traceback_and_last_message(tmp_path: Path) -> None:
    report = play("dies_late", tmp_path, lifetime=2.0, until=lambda run: bool(run.violations.deaths))
    told = explanation_of(report, "no replica died by itself")
    text = "\n".join(told.events)
    assert re.search(r"000[12] gets 'compact' from 0000: {", text)
    assert re.search(r'\|   File ".*dies_late.py", line \d+, in take', text)
    assert "| KeyError: 'compact'" in text
    assert "the type of a message" in told.guess


@pytest.mark.skipif(shutil.which("perl") is None, reason="there is no perl to run a replica that is written in it")
def test_simulator_diagnoses_a_perl_replica_that_never_replicates(tmp_path: Path) -> None:
    program = (str(shutil.which("perl")), str(BEGINNERS / "keeps_to_itself.pl"))
    config = scenario(KillLeader(time=0.7), lifetime=1.5, requests=100)
    report = run(config, program, trails=tmp_path)
    told = explanation_of(report, "no incorrect response")
    killed = next(each.name for each in report.replicas if each.state == "killed")
    assert re.search(rf"{killed} answers client \w+: ok, '\w+…' is written", "\n".join(told.events))
    assert re.search(rf"{killed} sent '\w+…' to no other replica", told.guess)
    assert "0 messages between replicas" in explanation_of(report, "enough traffic").events[-1]


def test_simulator_diagnosis_names_a_replica_that_ignores_sigterm() -> None:
    told = explanation_of(misbehave("ignores_sigterm", grace_s=0.1), "replicas end on SIGTERM")
    assert re.search(r"000\d did not exit on SIGTERM and was killed", told.events[-1])
    assert "a handler for that signal" in told.guess
