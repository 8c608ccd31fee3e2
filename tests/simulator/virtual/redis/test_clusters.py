"""Clusters that serve Redis clients under the simulator's checks: correct ones pass, and a bug is detected."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from audit.reading.directory import read
from audit.rules.verify import HELD, verify
from kvstore.store.leader import LeaderState
from messages.versions import FLOOR, NEWEST
from simulator.explore.generation.generator import CORRECTNESS_ONLY
from simulator.scenarios.config import Config, Redis
from simulator.scenarios.events import AnyEvent, KillLeader, PartEnd, PartLeader, Restart
from simulator.virtual import RunResult, simulate
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.redis.history_check import ONE_COPY
from simulator.virtual.redis.order import TAKES_EFFECT_IN_ORDER
from tests.sizes import sized


def config(*events: AnyEvent, **wishes: float) -> Config:
    return Config(
        lifetime=6,
        replicas=3,
        requests=80,
        mix=0.5,
        start_wait=3.0,
        durable=True,
        extra_events=events,
        environment={"RAFT_PROFILE": "cluster", "RAFT_SNAPSHOT_ENTRIES": "10", "RAFT_SNAPSHOT_MARGIN": "5"},
        tests=CORRECTNESS_ONLY,
        redis=Redis(**wishes),
    )


@pytest.fixture
def history(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """Capture the client history of any run."""
    noted: list[object] = []
    note = RedisClients._note

    def noting(self, request) -> None:
        noted.append(request)
        note(self, request)

    monkeypatch.setattr(RedisClients, "_note", noting)
    return noted


@pytest.mark.parametrize(("old_cluster", "version"), [(False, NEWEST), (True, FLOOR)])
def test_leader_serves_at_the_newest_data_version_unless_the_cluster_is_old(old_cluster, version, monkeypatch) -> None:
    versions, accept = set(), LeaderState.accept

    def noting(self, *arguments) -> None:
        versions.add(self.usable.version)
        accept(self, *arguments)

    monkeypatch.setattr(LeaderState, "accept", noting)
    assert simulate(config(old_cluster=old_cluster), 1).findings == ()
    assert versions == {version}


def test_simulated_redis_cluster_without_faults_answers_every_request(history) -> None:
    played = simulate(config(expiry=20.0), 1)
    assert played.findings == ()
    assert played.report.passed
    assert len(history) > 80
    assert all(request.returned_at is not None for request in history)


@pytest.mark.parametrize("seed", range(sized(5)))
def test_simulated_redis_cluster_with_faults_violates_no_invariant(seed: int, history) -> None:
    trouble = (
        KillLeader(time=1.0),
        PartLeader(time=3.0),
        PartEnd(time=4.0),
        Restart(time=5.0, after_s=0.3),
    )
    asked = replace(config(*trouble, scripts=30.0, breaks=20.0, expiry=20.0, slow=20.0, dates_apart_s=5.0), replicas=5)
    assert simulate(asked, seed).findings == ()
    assert any(request.returned_at is None for request in history)


@pytest.mark.sweep
def test_redis_simulation_is_the_same_with_an_audit_trail_and_the_trail_passes_verification(tmp_path: Path) -> None:
    asked = config(Restart(time=2.0, after_s=0.5), scripts=30.0, breaks=10.0)
    first, second = simulate(asked, 7), simulate(asked, 7, trails=tmp_path)
    assert _essence(first) == _essence(second)
    verdict = verify(read(tmp_path))
    assert verdict.code == HELD
    assert verdict.replayed > 1000


def _essence(played: RunResult) -> tuple[object, ...]:
    return played.steps, played.virtual_s, played.events, played.report.traffic


def test_simulator_detects_a_lost_redis_write(monkeypatch: pytest.MonkeyPatch) -> None:
    """The leader acknowledges everything, but keeps only the first change of each entry."""
    propose = LeaderState._propose

    def forgetful(self, batch, done) -> None:
        changes = batch._context.overlay.changed
        for name in list(changes)[1:]:
            del changes[name]
        propose(self, batch, done)

    monkeypatch.setattr(LeaderState, "_propose", forgetful)
    (finding,) = simulate(config(transactions=80.0), 1).findings
    assert finding.rule in {ONE_COPY, TAKES_EFFECT_IN_ORDER}


def test_scenario_with_redis_clients_passes_with_the_default_thresholds() -> None:
    """The thresholds that count puts do not apply."""
    report = simulate(Config(lifetime=2, replicas=3, requests=100, mix=0, redis=Redis()), 1).report
    assert report.passed
    assert {"some state was stored", "enough traffic"} <= {each.name for each in report.checks if not each.applies}
