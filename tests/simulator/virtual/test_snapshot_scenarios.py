"""The built-in snapshot scenarios exercise snapshots, and pass."""

from typing import Final

import pytest

from simulator.scenarios.built_in import SCENARIOS
from simulator.virtual import RunResult, simulate
from tests.sizes import sized

SEEDS: Final = range(sized(3))


def played(name: str, seed: int) -> RunResult:
    run = simulate(SCENARIOS[name].config, seed)
    assert run.findings == ()
    return run


@pytest.mark.parametrize("seed", SEEDS)
def test_simulated_cluster_takes_and_sends_snapshots_while_leaders_are_killed(seed: int) -> None:
    run = played("snapshots", seed)
    assert run.events["snapshot.saved"] > 50
    assert run.events["snapshot.installed"] > 0
    assert run.events["write.repeated"] + run.events["request.repeated"] > 0
    assert run.faults["kill_leader"] == 2
    assert len(run.report.leaders) >= 3


@pytest.mark.parametrize("seed", SEEDS)
def test_follower_catches_up_by_one_snapshot_while_its_leader_keeps_serving(seed: int) -> None:
    run = played("catch-up", seed)
    assert run.events["snapshot.installed"] == 1
    assert run.report.traffic.by_type["install_snapshot"] > 5
    assert len(run.report.leaders) == 1
    assert run.report.served.max_ms < 100
