"""A leader is elected even if a round trip takes longer than a candidate's retry interval."""

import pytest

from simulator.scenarios.config import Config, Virtual
from simulator.virtual import simulate


@pytest.mark.parametrize(("profile", "latency_ms"), [("simulator", (185.0, 190.0)), ("cluster", (92.0, 95.0))])
def test_leader_is_elected_over_a_slow_network(profile: str, latency_ms: tuple[float, float]) -> None:
    asked = Config(
        lifetime=12,
        replicas=3,
        requests=20,
        mix=0.2,
        start_wait=6,
        environment={"RAFT_PROFILE": profile},
        virtual=Virtual(latency_ms=latency_ms),
    )
    played = simulate(asked, 1)
    assert not played.findings
    assert played.report.passed
