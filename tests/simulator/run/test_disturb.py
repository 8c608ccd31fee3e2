"""Machine disturbances, and the count of injected events by type."""

import pytest

from simulator.network.actions import Action, Disturb
from simulator.run.run import Run
from simulator.scenarios.events import (
    AnyEvent,
    Buffers,
    Caption,
    CutLink,
    Delay,
    Drops,
    Heal,
    Hostile,
    KillLeader,
    LateTimers,
    PartEnd,
    PartStar,
    Pause,
    Resume,
    Slow,
)
from tests.simulator.stage import LEADER, Stage, config, play, staged


def disturbances(actions: list[Action]) -> list[AnyEvent | None]:
    return [action.event for action in actions if isinstance(action, Disturb)]


@pytest.mark.parametrize(
    ("event", "text"),
    [
        (Slow(time=1, rate=0.25, max_ms=40), "before 25% of all messages, actors wait up to 40 ms from now on"),
        (
            Slow(time=1, rate=0.25, max_ms=40, actor="log_store"),
            "before 25% of all messages, each log_store waits up to 40 ms from now on",
        ),
        (LateTimers(time=1, max_ms=7.5), "timers fire up to 7.5 ms late from now on"),
        (Buffers(time=1, datagrams=3), "a socket holds 3 datagrams of replicas from now on"),
        (Buffers(time=1, datagrams=0), "a socket holds any number of datagrams of replicas from now on"),
    ],
)
def test_simulator_injects_a_machine_fault_at_its_scheduled_time_and_logs_it(event: AnyEvent, text: str) -> None:
    stage = staged(event, leader=None)
    assert disturbances(stage.until(0.999)) == []
    assert disturbances(stage.until(1.0)) == [event]
    assert [(entry.at, entry.text) for entry in stage.run.journal.entries] == [(1.0, text)]


def test_simulator_heal_event_ends_machine_faults() -> None:
    stage = staged(Slow(time=1), Heal(time=2))
    stage.until(1.0)
    assert disturbances(stage.until(2.0)) == [None]
    assert stage.run.journal.entries[-1].text == "network and machines are healed of everything"


def test_simulator_event_that_ends_partitions_leaves_machine_faults_on() -> None:
    stage = staged(Slow(time=1), PartEnd(time=2))
    stage.until(1.0)
    assert disturbances(stage.until(2.0)) == []


def test_simulator_counts_each_injected_fault_by_its_type_when_it_happens() -> None:
    stage = staged(Slow(time=1), Slow(time=2), Drops(time=1, rate=0.1), PartStar(time=1), Hostile(time=3))
    stage.until(0.9)
    assert stage.run.injected == {}
    stage.until(2.0)
    assert stage.run.injected == {"slow": 2, "drops": 1, "part_star": 1}
    stage.until(3.0)
    assert stage.run.injected["hostile"] == 1


def test_simulator_counts_a_fault_that_waits_for_a_leader_once_and_only_when_it_happens() -> None:
    stage = staged(CutLink(time=1), leader=None)
    stage.until(2.0)
    assert stage.run.injected == {}
    stage.say(LEADER, "FFFF", "append", LEADER)
    assert stage.run.injected == {"cut_link": 1}


def test_simulator_never_counts_a_fault_that_was_cancelled_while_waiting_for_a_leader() -> None:
    stage = staged(CutLink(time=1), KillLeader(time=1), PartEnd(time=2), leader=None)
    stage.until(2.0)
    stage.say(LEADER, "FFFF", "append", LEADER)
    assert stage.run.injected == {"kill_leader": 1}


def test_simulator_does_not_count_harmless_scenario_events_as_faults() -> None:
    stage = staged(Caption(time=1, text="Look."), Resume(time=1), Heal(time=1), PartEnd(time=1))
    stage.until(1.0)
    assert stage.run.injected == {}


def test_injected_faults_do_not_depend_on_their_order_in_the_scenario_file() -> None:
    events = (Pause(time=2, replica="follower"), Delay(time=1), Slow(time=3))
    first, second = staged(*events), staged(*reversed(events))
    for stage in (first, second):
        stage.until(4.0)
    assert first.run.journal.entries == second.run.journal.entries
    assert first.run.injected == second.run.injected == {"pause": 1, "delay": 1, "slow": 1}


def test_correct_model_replicas_pass_a_simulation_with_machine_faults_configured() -> None:
    assert play(config(Slow(time=1), LateTimers(time=1), Buffers(time=1), Heal(time=2))).passed


# --- an end before its time --------------------------------------------------------------------------------------


def ended(stage: Stage) -> tuple[Run, list[str]]:
    """End the run now; return it and the replicas that are terminated."""
    actions = stage.run.end(stage.now)
    return stage.run, [getattr(action, "replica", "") for action in actions]


def test_simulation_can_be_ended_before_its_scheduled_end() -> None:
    stage = staged()
    stage.until(1.0)
    run, names = ended(stage)
    assert run.over
    assert names == list(run.cluster.replicas)
    assert (run.ended_at, run.next_time, run.violations.aborted) == (1.5, None, "")


def test_ending_a_simulation_twice_has_no_further_effect() -> None:
    stage = staged()
    ended(stage)
    stage.now = 3.0
    run, names = ended(stage)
    assert (run.ended_at, names) == (0.0, [])


def test_simulator_logs_faults_that_still_wait_for_a_leader_when_it_is_ended_early() -> None:
    stage = staged(KillLeader(time=1), leader=None)
    stage.until(1.0)
    run, _ = ended(stage)
    assert run.journal.entries[-1].text == "kill_leader of 1 s never happened: no leader was known"
