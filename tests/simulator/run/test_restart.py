"""Restart events: the replica's process, the choice of replica, and its messages."""

import pytest

from simulator.network.actions import Action, Exit, Start, Terminate
from simulator.network.cluster import State
from simulator.report.report import make_report
from simulator.scenarios.events import AnyEvent, KillLeader, Pause, Restart, Resume
from simulator.scenarios.ids import NodeId
from tests.simulator.machine import Machine
from tests.simulator.stage import FOLLOWER, LEADER, broken, config, delivered_to, play


def on_processes(actions: list[Action]) -> list[Start | Terminate]:
    return [action for action in actions if isinstance(action, Start | Terminate)]


# --- its process -------------------------------------------------------------------------------------------------


def test_simulator_restart_event_kills_a_replica_and_starts_it_again_later() -> None:
    machine = Machine(Restart(time=1, after_s=0.5))
    assert on_processes(machine.until(1.499)) == [Terminate(replica=LEADER)]
    assert machine.state() is State.KILLED
    assert on_processes(machine.until(1.5)) == [Start(replica=LEADER)]
    assert machine.state() is State.STARTING
    machine.say(LEADER, "FFFF", "hello")
    assert machine.state() is State.UP


def test_simulator_logs_the_kill_and_the_restart_of_a_replica() -> None:
    machine = Machine(Restart(time=1, replica="0001", after_s=0.5))
    machine.until(2.0)
    assert machine.texts[-2:] == ["killed 0001, which did not lead", "0001 is started again"]
    assert [entry.at for entry in machine.run.journal.entries[-2:]] == [1.0, 1.5]


def test_simulated_restart_resets_the_recorded_state_of_the_replica() -> None:
    machine = Machine(Restart(time=1, after_s=0.5))
    replica = machine.run.cluster.replicas[LEADER]
    assert (replica.term, replica.commit_index, replica.incarnation) == (4, 9, 1)
    machine.until(1.5)
    assert (replica.term, replica.commit_index, replica.incarnation) == (None, None, 2)
    assert (replica.started_at, replica.ready_at, replica.exit, replica.restarts_at) == (2.0, None, None, None)


def test_simulated_restart_without_a_delay_waits_until_the_old_process_is_gone() -> None:
    machine = Machine(Restart(time=1, after_s=0))
    machine.ends = False
    assert on_processes(machine.until(2.0)) == [Terminate(replica=LEADER)]
    assert machine.run.exited(2.6, LEADER, Exit(code=0)) == [Start(replica=LEADER)]
    assert (machine.state(), machine.run.violations.deaths) == (State.STARTING, [])


def test_simulated_restart_waits_its_delay_even_if_the_process_exits_early() -> None:
    machine = Machine(Restart(time=1, after_s=2))
    assert on_processes(machine.until(2.99)) == [Terminate(replica=LEADER)]


@pytest.mark.parametrize("after_s", [0.5, 0.6, 600.0])
def test_simulator_restarts_no_replica_at_or_after_the_end_of_the_run(after_s: float) -> None:
    machine = Machine(Restart(time=5, after_s=after_s))
    assert [action.replica for action in on_processes(machine.until(5.5))] == ["0000", "0001", "0002"]
    assert machine.run.over
    assert machine.state() is State.KILLED


def test_simulator_that_runs_late_starts_no_replica_after_the_end_of_the_run() -> None:
    machine = Machine(Restart(time=5, after_s=0.6))
    machine.until(5.0)
    assert Start(replica=LEADER) not in machine.run.advance(60.0)


def test_simulator_does_not_restart_a_process_that_exits_after_the_end_of_the_run() -> None:
    machine = Machine(Restart(time=5, after_s=0))
    machine.ends = False
    machine.until(60.0)
    assert machine.run.exited(60.5, LEADER, Exit(code=0)) == []


def test_simulator_can_restart_a_replica_repeatedly() -> None:
    machine = Machine(*(Restart(time=number, replica="0001", after_s=0.5) for number in (1, 2, 3)))
    for number in (1, 2, 3):
        assert on_processes(machine.until(number + 0.6)) == [Terminate(replica=FOLLOWER), Start(replica=FOLLOWER)]
        machine.say(FOLLOWER, "FFFF", "hello")
    assert machine.run.cluster.replicas[FOLLOWER].incarnation == 4


def test_simulated_kill_after_a_restart_is_permanent() -> None:
    machine = Machine(Restart(time=1, after_s=0.5), KillLeader(time=2))
    machine.until(1.5)
    machine.say(LEADER, "FFFF", "hello")
    machine.say(LEADER, "FFFF", "append", LEADER)
    assert on_processes(machine.until(5.0)) == [Terminate(replica=LEADER)]
    assert machine.state() is State.KILLED


@pytest.mark.parametrize("event", [Restart(time=1.2, replica="0001"), Pause(time=1.2, replica="0001")])
def test_simulated_faults_skip_a_replica_between_its_kill_and_its_new_hello(event: AnyEvent) -> None:
    machine = Machine(Restart(time=1, replica="0001", after_s=0.1), event)
    assert on_processes(machine.until(4.0)) == [Terminate(replica=FOLLOWER), Start(replica=FOLLOWER)]
    assert machine.texts[-1].startswith("there is no such replica to ")


def test_simulator_does_not_resume_a_paused_replica_that_it_has_restarted() -> None:
    machine = Machine(Pause(time=1), Restart(time=2, after_s=0.5), Resume(time=3))
    machine.until(3.0)
    assert machine.state() is State.STARTING
    assert "resumed 0000" not in machine.texts


def test_restarted_replica_that_dies_by_itself_fails_the_simulation() -> None:
    machine = Machine(Restart(time=1, after_s=0.5))
    machine.until(1.6)
    machine.run.exited(machine.now, LEADER, Exit(code=1, last_words="ValueError: no"))
    assert machine.state() is State.DIED
    assert [entry.text for entry in machine.run.violations.deaths] == [
        "0000 died by itself (exit code 1): ValueError: no"
    ]


def test_simulation_continues_without_live_replicas_while_a_restart_is_pending() -> None:
    machine = Machine(Restart(time=1, after_s=1))
    machine.until(1.0)
    for name in ("0001", "0002"):
        machine.run.exited(machine.now, NodeId(name), Exit(code=1))
    assert not machine.run.over


def test_simulator_report_counts_restarts() -> None:
    machine = Machine(Restart(time=1, after_s=0.5))
    machine.until(1.5)
    machine.say(LEADER, "FFFF", "hello")
    machine.until(60.0)
    report = make_report(machine.run, "x", "y")
    assert [(each.state, each.restarts) for each in report.replicas] == [("ended", 1), ("ended", 0), ("ended", 0)]
    assert machine.run.injected == {"restart": 1}


# --- whom it means -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("replica", ["leader", "follower"])
def test_simulated_restart_of_the_leader_or_of_a_follower_waits_until_a_leader_is_known(replica: str) -> None:
    machine = Machine(Restart(time=1, replica=replica), leader=None)
    assert on_processes(machine.until(2.0)) == []
    (action,) = on_processes(machine.ended(machine.say("0001", "FFFF", "append", "0001")))
    assert isinstance(action, Terminate)
    assert (action.replica == "0001") == (replica == "leader")
    assert machine.run.cluster.replicas[action.replica].restarts_at == 2.5 + 1.0


@pytest.mark.parametrize("replica", ["random", "0002"])
def test_simulated_restart_of_a_random_or_named_replica_does_not_wait_for_a_leader(replica: str) -> None:
    machine = Machine(Restart(time=1, replica=replica), leader=None)
    assert len(on_processes(machine.until(1.0))) == 1


def test_simulator_chooses_a_random_replica_to_restart_by_the_seed() -> None:
    names = set()
    for seed in range(20):
        machine = Machine(Restart(time=1, replica="random"), seed=seed)
        names |= {action.replica for action in on_processes(machine.until(1.0))}
    assert names == {"0000", "0001", "0002"}


def test_simulator_only_logs_the_restart_of_a_dead_replica() -> None:
    machine = Machine(KillLeader(time=1), Restart(time=2, replica=LEADER))
    assert on_processes(machine.until(5.0)) == [Terminate(replica=LEADER)]
    assert machine.texts[-1] == "there is no such replica to restart"


# --- its messages ------------------------------------------------------------------------------------------------


def test_simulator_drops_a_message_to_a_restarting_replica_without_a_violation() -> None:
    machine = Machine(Restart(time=1, after_s=0.5))
    for time_s in (1.2, 1.6):
        machine.until(time_s)
        assert delivered_to(machine.say(FOLLOWER, "FFFF", "vote")) == ["0002"]
    assert machine.state() is State.STARTING
    assert machine.run.violations.early == []
    assert machine.run.router.traffic.to_gone == 2


def test_simulator_delivers_messages_to_a_restarted_replica_after_its_hello() -> None:
    machine = Machine(Restart(time=1, after_s=0.5))
    machine.until(1.6)
    machine.say(LEADER, "FFFF", "hello")
    assert delivered_to(machine.say(FOLLOWER, "FFFF", "vote")) == ["0000", "0002"]


def test_simulator_flags_a_message_from_a_restarted_replica_before_its_hello() -> None:
    machine = Machine(Restart(time=1, after_s=0.5))
    machine.until(1.6)
    machine.say(LEADER, "0001", "append")
    assert machine.run.violations.incorrect == 1


def test_correct_cluster_passes_a_simulation_with_a_follower_restart() -> None:
    report = play(config(Restart(time=2, replica="0001", after_s=1), requests=100))
    assert report.passed, broken(report)
    assert [each.restarts for each in report.replicas] == [0, 1, 0]
