"""Liveness: a run that converges ends early, and convergence is not required during a fault."""

import msgspec
import pytest

from simulator.network.cluster import State
from simulator.scenarios.config import Virtual
from simulator.scenarios.events import (
    AnyEvent,
    Buffers,
    Caption,
    Drops,
    Hostile,
    LateTimers,
    PartOneway,
    Restart,
    Slow,
    Unseat,
)
from simulator.scenarios.ids import NodeId as RunId
from simulator.virtual import simulate as play_run
from tests.simulator.virtual.cases import small
from tests.simulator.virtual.checks.convergence_stage import ENDS_AT, Cluster
from tests.simulator.virtual.stage import FIRST, SECOND, THIRD

# --- a run that settles ------------------------------------------------------------------------------------------


def test_simulation_ends_early_once_the_cluster_has_converged_and_reports_it() -> None:
    cluster = Cluster()
    played = cluster.play()
    assert cluster.found() == []
    assert 2.9 + 0.7 < played.now < 2.9 + 0.7 + 0.5
    described = played.world_check.convergence.describe()
    assert described.startswith("settled 0.1 s after the last fault and request, and quiet for 0.")


def test_simulated_cluster_of_real_actors_converges_and_its_report_says_so() -> None:
    asked = msgspec.structs.replace(small(Virtual()), drops=0.0, end_wait=60.0)
    played = play_run(asked, 1)
    assert played.virtual_s < 20.0
    (check,) = (check for check in played.report.checks if check.name == "settles, and stays quiet")
    assert check.held
    assert check.detail.startswith("settled ")


# --- nothing is asked while anything is wrong --------------------------------------------------------------------


@pytest.mark.parametrize(
    "events",
    [
        (Drops(time=0.1, rate=0.01),),
        (Hostile(time=0.1, per_second=1),),
        (PartOneway(time=0.1, replica=FIRST), PartOneway(time=0.1, replica=SECOND)),
        (Slow(time=0.1),),
        (LateTimers(time=0.1),),
        (Buffers(time=0.1),),
        (Unseat(time=0.1),),
        (Caption(time=5.5, text="the last event"),),
    ],
)
def test_simulator_does_not_require_convergence_while_a_fault_is_active_or_pending(
    events: tuple[AnyEvent, ...],
) -> None:
    cluster = Cluster(*events)
    played = cluster.play(lambda: None)
    assert cluster.found() == []
    assert played.now == pytest.approx(ENDS_AT)


def test_simulation_with_a_fault_until_the_end_reports_convergence_as_unchecked() -> None:
    played = Cluster(Slow(time=0.1)).play(lambda: None)
    assert played.world_check.convergence.describe() == "a fault lasted until the end"


def test_simulator_does_not_require_convergence_while_requests_are_unsent() -> None:
    """A burst sends no more requests until earlier ones are answered."""
    cluster = Cluster(answers=False, burst=2)
    cluster.play(lambda: None)
    assert cluster.world.run.workload.unsent == 8
    assert cluster.found() == []


def test_convergence_check_counts_a_restart_as_a_fault_until_its_process_starts() -> None:
    assert Cluster(Restart(time=0.5, after_s=3.0)).world.world_check.convergence.events_until == 2.0 + 0.5 + 3.0


def test_convergence_check_waits_for_the_last_delay_of_a_slow_actor() -> None:
    cluster = Cluster(Slow(time=-0.9, rate=0.0001, max_ms=4000), Slow(time=0.9, rate=0))
    cluster.play(lambda: None)
    assert cluster.found() == []
    assert cluster.world.disturbances.until == pytest.approx(6.9)


def test_simulator_does_not_require_convergence_without_a_running_majority() -> None:
    cluster = Cluster()

    def pause() -> None:
        for name in (FIRST, SECOND):
            cluster.world.run.cluster.replicas[RunId(name)].state = State.PAUSED

    cluster.play(pause)
    assert cluster.found() == []


def test_simulator_does_not_require_convergence_while_a_restart_is_pending() -> None:
    cluster = Cluster()

    def kill() -> None:
        replica = cluster.world.run.cluster.replicas[RunId(THIRD)]
        replica.state, replica.restarts_at = State.KILLED, 100.0

    cluster.play(kill)
    assert cluster.found() == []


def test_new_fault_restarts_the_simulators_convergence_deadline() -> None:
    cluster = Cluster()
    faults = cluster.world.run.network.faults
    for time in (3.6, 4.5, 5.4, 6.3, 7.2):
        cluster.at(time, lambda: setattr(faults, "drops", 0.1))
        cluster.at(time + 0.15, lambda: setattr(faults, "drops", 0.0))
    cluster.play(lambda: None)
    assert cluster.found() == []


def test_aborted_simulation_blames_no_fault_for_its_unchecked_convergence() -> None:
    report = play_run(msgspec.structs.replace(small(Virtual()), drops=0.0, max_packets=20), 1).report
    (check,) = (check for check in report.checks if check.name == "settles, and stays quiet")
    assert check.detail == "the run ended before the cluster had to settle"
