"""Scheduling delay on a busy machine is distinguished from replicas that are slow themselves."""

import subprocess
import time
from pathlib import Path

import pytest

from simulator.cli import program
from simulator.network.cluster import State
from simulator.real.processes import waited_s
from simulator.report.report import Report
from simulator.run.clock import RunClock
from simulator.run.scheduling_delay import SchedulingDelay
from tests.simulator.faulty_models import AnswersTwice, Silent
from tests.simulator.stage import LEADER, START_WAIT_S, Obedient, Stage, config, play


class ManualClock:
    """A clock that a test sets."""

    def __init__(self) -> None:
        self.at = 100.0

    def __call__(self) -> float:
        return self.at


def begun(waited: float) -> tuple[Stage, RunClock, ManualClock]:
    """A run without a leader whose replicas have had this scheduling delay."""
    stage, manual = Stage(config()), ManualClock()
    for name in stage.run.cluster.replicas:
        stage.run.scheduling_delay.note(name, waited)
    return stage, RunClock(stage.run, manual), manual


def test_simulator_delays_the_first_request_until_a_leader_exists_on_a_busy_machine() -> None:
    stage, clock, manual = begun(waited=4.0)
    manual.at += START_WAIT_S + 3
    assert clock.now() < START_WAIT_S
    assert clock.is_held
    stage.say(LEADER, "0001", "append", leader=LEADER)
    manual.at += 0.1
    assert clock.now() == START_WAIT_S
    manual.at += 1
    assert clock.now() == pytest.approx(START_WAIT_S + 1)
    assert any("the first request waited 3.1 s" in entry.text for entry in stage.run.journal.entries)


def test_simulator_delays_the_first_request_no_longer_than_the_cpu_scheduling_delay_allows() -> None:
    _, clock, manual = begun(waited=4.0)
    manual.at += START_WAIT_S + 5.9
    assert clock.now() < START_WAIT_S
    manual.at += 0.2
    assert clock.now() == START_WAIT_S


@pytest.mark.parametrize("waited", [0.0, 0.9], ids=["not at all", "as is usual"])
def test_simulator_does_not_delay_the_first_request_for_a_late_leader_on_an_idle_machine(waited: float) -> None:
    _, clock, manual = begun(waited)
    manual.at += START_WAIT_S + 0.01
    assert clock.now() == START_WAIT_S
    assert not clock.is_held


@pytest.mark.parametrize(("waited", "state"), [(0.9, State.LOST), (3.0, State.STARTING)])
def test_simulator_excuses_a_message_to_a_replica_before_its_hello_only_on_a_busy_machine(
    waited: float, state: State
) -> None:
    stage = Stage(config(), hello=False)
    for name in (LEADER, "0001"):
        stage.say(name, "FFFF", "hello")
    stage.run.scheduling_delay.note("0002", waited)
    for _ in range(3):
        stage.say(LEADER, "0002", "append")
    assert sum("0002" in entry.text for entry in stage.run.journal.entries) == 1
    assert stage.run.cluster.replicas[stage.run.cluster.replicas["0002"].name].state is state
    assert bool(stage.run.violations.early) is (state is State.LOST)


@pytest.mark.parametrize(
    ("waited", "serving", "broken", "is_excused"),
    [
        (4.0, 0.0, ["clients had keys to read"], True),
        (2.5, 0.0, ["clients had keys to read"], False),
        (19.0, 2.0, ["clients had keys to read", "some state was stored"], False),
        (4.0, 12.0, ["clients had keys to read", "some state was stored"], True),
        (19.0, 19.0, ["history linearizable", "clients had keys to read"], False),
        (19.0, 19.0, [], False),
    ],
)
def test_simulator_excuses_timing_dependent_checks_after_a_cpu_scheduling_delay(
    waited: float, serving: float, broken: list[str], is_excused: bool
) -> None:
    scheduling_delay = SchedulingDelay()
    scheduling_delay.note("0001", waited)
    scheduling_delay.serve()
    scheduling_delay.note("0001", waited + serving)
    assert bool(scheduling_delay.excuse(broken, 20.0, used_s=3.0)) is is_excused


def test_simulator_does_not_excuse_a_cpu_scheduling_delay_that_the_replicas_caused() -> None:
    scheduling_delay = SchedulingDelay()
    scheduling_delay.processors = 2
    scheduling_delay.note("0001", 15.0)
    assert scheduling_delay.excuse(["clients had keys to read"], 20.0, used_s=19.0)
    assert not scheduling_delay.excuse(["clients had keys to read"], 20.0, used_s=21.0)


def reported(monkeypatch: pytest.MonkeyPatch, *reports: Report) -> int:
    """The exit code of runs with these reports."""
    monkeypatch.setattr(program, "_reports", lambda _: iter(reports))
    return program.main(["steady-writes", "--repeat", str(len(reports))])


def test_simulator_has_a_separate_verdict_and_exit_code_for_an_overloaded_machine(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    serve = SchedulingDelay.serve

    def late(scheduling_delay: SchedulingDelay) -> None:
        serve(scheduling_delay)
        scheduling_delay.note("0001", 90.0)

    monkeypatch.setattr(SchedulingDelay, "serve", late)
    busy, held, broken = play(config(), Silent), play(config(), Obedient), play(config(), AnswersTwice)
    assert reported(monkeypatch, busy) == 3
    assert "Verdict: the machine was too busy to judge: 0001 waited 89.0 s of " in capsys.readouterr().out
    assert reported(monkeypatch, held, busy) == 3
    assert "2 runs: 1 on a machine too busy to judge." in capsys.readouterr().out
    assert reported(monkeypatch, held, busy, broken) == 1
    assert "3 runs: 1 did not hold, 1 on a machine too busy to judge." in capsys.readouterr().out


@pytest.mark.processes
@pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="this system does not tell")
def test_simulator_reads_the_cpu_scheduling_delay_of_a_process_from_the_system() -> None:
    """A process with one thread cannot have waited for longer than it has existed."""
    started_at = time.monotonic()
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
        waited = waited_s(process.pid)
    assert waited is not None
    assert 0 <= waited < time.monotonic() - started_at + 1  # the scheduler has its own clock
    assert waited_s("nobody") is None
