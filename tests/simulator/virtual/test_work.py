"""Work takes virtual time: a handler delays its own output and the core loop, and a hanging store costs the lead."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from actors.runtime.watchdog import WatchdogLimits
from simulator.explore.generation.generator import CORRECTNESS_ONLY
from simulator.explore.shrinking.shrinking import shrink
from simulator.scenarios.config import Config, Redis
from simulator.scenarios.events import Heal, StoreHang
from simulator.scenarios.limits import problems
from simulator.virtual.checks.elections import NO_ELECTION
from simulator.virtual.checks.heartbeats import SHOWS_ITSELF
from simulator.virtual.checks.stuck_stores import IS_REPLACED
from simulator.virtual.redis.transcript import SERVED
from simulator.virtual.runner import simulate

SEED = 1
LARGE = Redis(clients=2, large=100.0, work_ms=10.0)
BUSY = Config(
    lifetime=5,
    replicas=3,
    requests=4,
    mix=0.5,
    start_wait=3.0,
    end_wait=20.0,
    durable=True,
    environment={
        "RAFT_ELECTION_TIMEOUT_MIN_MS": "400",
        "RAFT_ELECTION_TIMEOUT_MAX_MS": "500",
        "RAFT_HEARTBEAT_MS": "130",
    },
    extra_events=(Heal(time=5),),
    redis=LARGE,
    tests=CORRECTNESS_ONLY,
)
HANGING = replace(BUSY, redis=Redis(), events=(StoreHang(time=0.5, lasts_ms=12_000),))


def rules(config: Config) -> set[str]:
    return {finding.rule for finding in simulate(config, SEED).findings}


def test_simulated_commands_that_take_seconds_cause_no_election_and_no_error() -> None:
    instant = simulate(replace(BUSY, redis=replace(LARGE, work_ms=0.0)), SEED)
    busy = simulate(BUSY, SEED)
    assert instant.findings == busy.findings == ()
    assert len(busy.report.leaders) == 1
    assert busy.virtual_s > instant.virtual_s + 5
    assert "slow handlers" in busy.faults.keys() - instant.faults.keys()


def test_simulation_with_cpu_heavy_commands_is_the_same_with_audit_trails(tmp_path: Path) -> None:
    config = replace(BUSY, requests=2, redis=replace(LARGE, work_ms=1.0))
    plain, recorded = simulate(config, SEED), simulate(config, SEED, trails=tmp_path)
    assert (plain.steps, plain.virtual_s, plain.findings) == (recorded.steps, recorded.virtual_s, ())


def test_simulator_reports_and_shrinks_a_store_that_blocks_the_consensus_thread(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("simulator.virtual.world.threaded_node.DETACHABLE", ("gateway",))
    assert rules(BUSY) in ({NO_ELECTION}, {SHOWS_ITSELF})
    small = shrink(BUSY, SEED, play=simulate, tries=15, left=lambda: 1.0)
    assert small is not None
    assert small.after.steps <= small.before.steps
    assert small.after.config.redis is not None
    assert small.after.config.redis.work_ms > 0


def test_simulator_reports_a_gateway_that_times_out_on_a_busy_leader(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kvstore.gateway.deadlines.EXTENSION_MAX_S", 0.0)
    assert rules(BUSY) == {SERVED}


def test_a_leader_whose_store_hangs_is_replaced() -> None:
    played = simulate(HANGING, SEED)
    assert played.findings == ()
    assert len(played.report.leaders) == 2


def test_simulator_reports_a_leader_that_stays_although_its_store_hangs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("simulator.virtual.world.threaded_node.LIMITS", WatchdogLimits(blocked_s=60.0))
    assert rules(HANGING) == {IS_REPLACED}


def test_scenario_can_hang_the_store_only_of_redis_server_nodes() -> None:
    assert list(problems(HANGING)) == []
    assert "requires `redis`" in "".join(problems(replace(HANGING, redis=None)))
