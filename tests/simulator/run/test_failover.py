"""How long clients waited after a leader was taken away."""

from simulator.run.failover import Failovers
from simulator.scenarios.events import KillLeader, PartEnd, PartOneway
from simulator.scenarios.events import Pause as PauseEvent
from simulator.scenarios.events import Resume as ResumeEvent
from simulator.scenarios.ids import NodeId
from tests.simulator.stage import LEADER, Stage, config

A, B = NodeId("0000"), NodeId("0001")


def test_measured_failover_ends_with_the_first_ok_of_another_replica_to_a_later_request() -> None:
    failovers = Failovers()
    failovers.begin(10.0, A, "killed")
    failovers.served(10.1, B, sent_at=9.9)
    failovers.served(10.5, B, sent_at=10.2)
    failovers.served(10.9, B, sent_at=10.6)
    assert failovers.all[0].took_s == 0.5


def test_reply_of_the_old_leader_does_not_end_the_measured_failover() -> None:
    failovers = Failovers()
    failovers.begin(10.0, A, "cut off")
    failovers.served(10.1, A, sent_at=10.05)
    assert failovers.all[0].took_s is None


def test_reply_of_a_reconnected_old_leader_ends_the_measured_failover() -> None:
    failovers = Failovers()
    failovers.begin(10.0, A, "cut off")
    failovers.give_back("paused")
    failovers.served(11.0, A, sent_at=10.9)
    assert failovers.all[0].took_s is None
    failovers.give_back("cut off")
    failovers.served(12.0, A, sent_at=11.9)
    assert failovers.all[0].took_s == 2.0


def test_simulator_starts_timing_a_failover_when_the_leader_is_killed_cut_off_or_paused() -> None:
    stage = Stage(
        config(
            PauseEvent(time=1),
            ResumeEvent(time=2),
            PartOneway(time=3),
            PartEnd(time=4),
            KillLeader(time=4.5),
            requests=1,
        )
    )
    stage.say(LEADER, "0001", "append", leader=LEADER)
    stage.until(5.0)
    causes = [(failover.leader, failover.cause) for failover in stage.run.failovers.all]
    assert causes == [(LEADER, "paused"), (LEADER, "cut off"), (LEADER, "killed")]


def test_simulator_times_no_failover_for_a_paused_follower() -> None:
    stage = Stage(config(PauseEvent(time=1, replica="0002"), requests=1))
    stage.say(LEADER, "0001", "append", leader=LEADER)
    stage.until(2.0)
    assert stage.run.failovers.all == []
