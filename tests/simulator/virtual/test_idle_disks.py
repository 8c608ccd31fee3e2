"""A full disk does not depose an idle leader."""

import pytest

from simulator.scenarios.config import Config
from simulator.scenarios.events import DiskFull, Heal
from simulator.virtual import simulate
from tests.simulator.stage import broken
from tests.sizes import sized

FULL_S = 4.0
"""Longer than two of the longest election timeouts below."""


def idle(seed: int) -> Config:
    """All requests are answered, and a snapshot of them waits for the next transaction, when the disk becomes full."""
    return Config(
        lifetime=1,
        replicas=3,
        requests=20,
        mix=0.0,
        start_wait=2.0,
        end_wait=8.0,
        durable=True,
        environment={
            "RAFT_ELECTION_TIMEOUT_MIN_MS": "300",
            "RAFT_ELECTION_TIMEOUT_MAX_MS": "600",
            "RAFT_HEARTBEAT_MS": "60",
            "RAFT_SNAPSHOT_ENTRIES": "1",
        },
        extra_events=(DiskFull(time=3.0), Heal(time=3.0 + FULL_S)),
    )


@pytest.mark.parametrize("seed", range(sized(3)))
def test_idle_leader_keeps_leading_while_its_snapshot_waits_for_disk_space(seed: int) -> None:
    played = simulate(idle(seed), seed)
    assert broken(played.report) == set()
    leaders = [leader_term.leader for leader_term in played.report.leaders]
    assert len(leaders) == 1, "the leader did not change"
