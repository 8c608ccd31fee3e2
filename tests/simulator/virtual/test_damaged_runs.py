"""Runs with disk damage: a replica that detects it stops for good, and the others continue."""

from typing import Final

import pytest

from simulator.network.cluster import State
from simulator.report.report import Report
from simulator.scenarios.config import Config
from simulator.scenarios.events import AnyEvent, DiskFlip, DiskMisdirect, DiskRow, PartEasy, PartEnd, Restart, Wipe
from simulator.virtual import RunResult, simulate

VICTIM: Final = "0001"


def played(
    *events: AnyEvent, replicas: int = 3, seed: int = 3, every: int = 5, requests: int = 60, mix: float = 0.3
) -> RunResult:
    config = Config(
        lifetime=5,
        replicas=replicas,
        requests=requests,
        mix=mix,
        shared_keys=10,
        start_wait=3.0,
        durable=True,
        environment={"RAFT_SNAPSHOT_ENTRIES": str(every), "RAFT_SNAPSHOT_MARGIN": "30"},
        extra_events=events,
    )
    return simulate(config, seed)


def flip(row: DiskRow, at: float = 3.0) -> DiskFlip:
    return DiskFlip(time=at, replica=VICTIM, row=row)


def restart(at: float) -> Restart:
    return Restart(time=at, replica=VICTIM, after_s=0.2)


def state(report: Report) -> str:
    (found,) = (replica.state for replica in report.replicas if replica.name == VICTIM)
    return found


@pytest.mark.parametrize("row", ["any", "entry", "record", "state"])
def test_simulated_replica_whose_disk_is_damaged_is_not_started_again(row: DiskRow) -> None:
    run = played(flip(row), restart(3.0))
    assert run.findings == ()
    assert state(run.report) == State.KILLED.value
    assert any("0001 ended itself: the disk 0001-1 is damaged: " in entry.text for entry in run.report.journal)
    assert sum(count for name, count in run.faults.items() if name.startswith("damaged: ")) == 1
    assert run.faults["stopped by damage"] == 1


def test_simulated_replica_with_a_misdirected_write_is_not_started_again() -> None:
    run = played(DiskMisdirect(time=3.0, replica=VICTIM, row="entry"), restart(3.0))
    assert (run.findings, state(run.report)) == ((), State.KILLED.value)
    assert any(entry.text == "on the disk of 0001, data is written to the wrong place" for entry in run.report.journal)


def test_simulated_replica_that_never_reads_the_damaged_row_keeps_running() -> None:
    run = played(flip("entry"))
    assert (run.findings, state(run.report)) == ((), State.ENDED.value)


def test_simulated_leader_that_reads_a_damaged_entry_stops_and_is_replaced() -> None:
    """All entries are kept, and the partitioned follower lacks some that the leader must read."""
    away = (PartEasy(time=1.0), PartEnd(time=4.0))
    flips = [DiskFlip(time=3.9, replica="leader", row="entry") for _ in range(40)]
    run = played(away[0], *flips, away[1])
    assert run.findings == ()
    assert any("ended itself: " in entry.text for entry in run.report.journal)
    assert len(run.report.leaders) > 1


def test_simulated_replica_with_a_damaged_disk_recovers_after_a_wipe() -> None:
    run = played(flip("record"), Wipe(time=3.2, replica=VICTIM, after_s=0.2), restart(4.5))
    assert (run.findings, state(run.report)) == ((), State.ENDED.value)


def test_simulated_disk_damage_to_a_missing_row_type_hits_another_row_and_stops_the_replica() -> None:
    run = played(flip("record"), restart(3.0), every=1000)
    assert (run.findings, state(run.report)) == ((), State.KILLED.value)
    assert "damaged: record" not in run.faults


@pytest.mark.sweep
def test_simulated_restarts_sometimes_tear_a_disk_transaction() -> None:
    """The more writes are in flight, the more often a power loss interrupts one."""
    restarts = [Restart(time=float(number), replica="random", after_s=0.05) for number in range(1, 5)]
    runs = [played(*restarts, replicas=5, seed=seed, requests=1000, mix=0.05) for seed in (2, 19)]
    assert [run.findings for run in runs] == [()] * 2
    assert sum(run.faults.get("torn transactions", 0) for run in runs) > 0
