"""The unseat event cuts off each new leader and restores it, a given number of times or until healed."""

import pytest

from simulator.network.actions import Pause, Resume
from simulator.scenarios.events import AnyEvent, Heal, Unseat
from simulator.scenarios.ids import NodeId
from tests.simulator.stage import Stage, config, requests_in, texts

NAMES = ("0000", "0001", "0002", "0003", "0004")


def staged(*events: AnyEvent) -> Stage:
    return Stage(config(*events, replicas=5, requests=1))


def leads(stage: Stage, name: str, term: int) -> None:
    """A replica shows that it leads a term."""
    stage.say(name, "FFFF", "append", name, term=term)


def is_away(stage: Stage, name: str) -> bool:
    """Whether a replica is cut off."""
    return stage.run.network.partition.is_cut(NodeId(name))


def test_repeated_leader_isolation_fault_is_logged_and_starts_with_the_current_leader() -> None:
    stage = staged(Unseat(time=1, times=3, after_ms=10, lasts_ms=60_000))
    leads(stage, "0000", 1)
    stage.until(1.0)
    assert texts(stage)[-1] == "3 leaders, one after another, are taken away from now on"
    assert not is_away(stage, "0000")
    stage.until(1.010)
    assert is_away(stage, "0000")


def test_repeated_leader_isolation_fault_cuts_off_a_leader_on_time_and_reconnects_it() -> None:
    stage = staged(Unseat(time=1, times=1, after_ms=10, lasts_ms=1000))
    stage.until(1.0)
    leads(stage, "0001", 1)
    assert not is_away(stage, "0001")
    stage.until(1.010)
    assert is_away(stage, "0001")
    stage.until(2.010)
    assert not is_away(stage, "0001")
    assert texts(stage)[-1] == "all partitions end"
    assert stage.run.injected == {"unseat": 1, "part_leader": 1}


def test_repeated_leader_isolation_fault_cuts_off_a_leader_once_however_often_it_claims_to_lead() -> None:
    stage = staged(Unseat(time=1, times=5, after_ms=0, lasts_ms=60_000))
    stage.until(1.0)
    for _ in range(3):
        leads(stage, "0001", 1)
        stage.until(1.5)
    assert stage.run.injected["part_leader"] == 1


def test_repeated_leader_isolation_fault_cuts_off_a_restored_leader_again_if_it_has_no_successor() -> None:
    stage = staged(Unseat(time=1, times=3, after_ms=0, lasts_ms=10))
    stage.until(1.0)
    leads(stage, "0001", 1)
    stage.until(2.0)
    assert stage.run.injected["part_leader"] == 3


def test_repeated_leader_isolation_fault_cuts_off_the_successor_and_no_other_replica() -> None:
    """Replicas that do not know the successor still name the old leader."""
    stage = staged(Unseat(time=1, times=2, after_ms=0, lasts_ms=60_000))
    stage.until(1.0)
    leads(stage, "0001", 1)
    stage.until(1.0)
    leads(stage, "0002", 2)
    stage.say("0003", "FFFF", "append_accepted", "0001", term=1)
    stage.until(1.0)
    told = [text.partition(":")[0] for text in texts(stage) if "is cut off" in text]
    assert told == ["0001 is cut off from a majority", "0002 is cut off from a majority"]


def test_repeated_leader_isolation_fault_ends_after_its_number_of_leaders() -> None:
    stage = staged(Unseat(time=1, times=2, after_ms=0, lasts_ms=2_000))
    stage.until(1.0)
    for term in (1, 2, 3):
        assert stage.run.is_unseating
        leads(stage, NAMES[term], term)
        stage.until(1.0)
    stage.until(5.0)
    assert stage.run.injected["part_leader"] == 2
    assert not stage.run.is_unseating


def test_repeated_leader_isolation_fault_is_active_while_a_leader_is_cut_off() -> None:
    stage = staged(Unseat(time=1, times=1, after_ms=0, lasts_ms=3000))
    stage.until(1.0)
    leads(stage, "0001", 1)
    stage.until(1.0)
    assert is_away(stage, "0001")
    assert stage.run.is_unseating


@pytest.mark.parametrize("end", [Heal(time=2), Unseat(time=2, times=0)])
def test_ending_a_repeated_leader_isolation_fault_cancels_its_pending_actions(end: AnyEvent) -> None:
    stage = staged(Unseat(time=1, after_ms=3000, flood=5), end)
    stage.until(1.0)
    leads(stage, "0001", 1)
    stage.until(2.0)
    assert not stage.run.is_unseating
    leads(stage, "0002", 2)
    stage.until(5.0)
    assert "part_leader" not in stage.run.injected


def test_repeated_leader_isolation_fault_floods_requests_while_the_leader_is_cut_off() -> None:
    stage = staged(Unseat(time=1, times=1, after_ms=0, lasts_ms=1000, flood=7))
    stage.until(1.0)
    leads(stage, "0001", 1)
    assert len(requests_in(stage.until(2.5))) == 7


@pytest.mark.parametrize(("way", "kind"), [("hard", "part_hard"), ("oneway", "part_oneway")])
def test_repeated_leader_isolation_fault_can_use_random_and_one_way_partitions(way: str, kind: str) -> None:
    stage = staged(Unseat(time=1, way="hard" if way == "hard" else "oneway", after_ms=0, lasts_ms=3000))
    stage.until(1.0)
    leads(stage, "0001", 1)
    stage.until(1.0)
    assert stage.run.injected[kind] == 1
    assert stage.run.network.partition.active


def test_repeated_leader_isolation_fault_that_pauses_a_leader_also_resumes_it() -> None:
    stage = staged(Unseat(time=1, way="pause", times=1, after_ms=0, lasts_ms=1000))
    stage.until(0.9)
    leads(stage, "0001", 1)
    actions = stage.until(2.0)
    assert [type(action) for action in actions if isinstance(action, Pause | Resume)] == [Pause, Resume]


def test_repeated_one_way_leader_isolation_fault_tries_both_directions() -> None:
    stage = staged(Unseat(time=1, way="oneway", after_ms=0, lasts_ms=0, times=20))
    leads(stage, "0000", 1)
    stage.until(1.5)
    told = " ".join(texts(stage))
    assert "can only send" in told
    assert "can only receive" in told
