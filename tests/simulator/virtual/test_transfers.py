"""Leadership is handed over again and again while clients read and write, in virtual time."""

from pathlib import Path
from typing import Final

import pytest
from msgspec.structs import replace

from actors.settings import SIMULATOR
from audit.reading.directory import read
from audit.replaying.comparison import check_replay
from simulator.scenarios.config import Config
from simulator.scenarios.events import HandOver, KillNonLeader
from simulator.virtual import simulate

TIMES: Final = tuple(0.25 * number for number in range(1, 39))


def config(*, replicas: int = 3, durable: bool = False, times: tuple[float, ...] = TIMES) -> Config:
    return Config(
        lifetime=10.0,
        replicas=replicas,
        requests=500,
        mix=0.5,
        shared_keys=3,
        durable=durable,
        extra_events=tuple(HandOver(time=time) for time in times),
    )


@pytest.mark.sweep
@pytest.mark.parametrize("durable", [False, True])
@pytest.mark.parametrize("replicas", [3, 5])
def test_repeated_leadership_transfers_succeed_without_an_election_delay(replicas: int, durable: bool) -> None:
    """Nothing is lost, and histories are linearizable, or there would be findings."""
    run = simulate(config(replicas=replicas, durable=durable), seed=replicas)
    assert run.findings == ()
    assert run.events["leadership.transferred"] == len(TIMES)
    assert run.events["request.answered: ok"] == 500
    assert run.report.served.max_ms < SIMULATOR.heartbeat_ms


def test_leadership_transfers_succeed_with_one_of_three_nodes_down() -> None:
    run = simulate(replace(config(), events=(KillNonLeader(time=0.1),)), seed=1)
    assert run.findings == ()
    assert run.events["leadership.transferred"] == len(TIMES)


def test_recorded_simulation_with_leadership_transfers_replays(tmp_path: Path) -> None:
    assert simulate(config(durable=True, times=TIMES[:4]), seed=1, trails=tmp_path).findings == ()
    trails = read(tmp_path).nodes
    assert [check_replay(trail).divergence for trail in trails] == [None] * 3
