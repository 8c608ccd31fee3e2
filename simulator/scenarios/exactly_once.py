"""The built-in scenario in which Redis clients with sessions must not notice any fault. It needs virtual time."""

from __future__ import annotations

from typing import Final

from simulator.scenarios.config import Config, Redis, Tests
from simulator.scenarios.events import PartEnd, PartLeader, Pause, Restart, RestartAll, Resume
from simulator.scenarios.scenario import Scenario

EXACTLY_ONCE: Final = Scenario(
    description="virtual time only: Redis clients with sessions, through a kill, a freeze, a partition and a power cut",
    config=Config(
        lifetime=16,
        replicas=3,
        requests=120,
        mix=0.3,
        shared_keys=4,
        durable=True,
        extra_events=(
            Restart(time=1, after_s=1.0),
            Pause(time=4),
            Resume(time=7),
            PartLeader(time=9),
            PartEnd(time=12),
            RestartAll(time=13, after_s=1.0),
        ),
        environment={"RAFT_SNAPSHOT_ENTRIES": "20", "RAFT_SNAPSHOT_MARGIN": "20", "RAFT_THRIFTY": "0"},
        tests=Tests(
            maximum_put_fail_fraction=1.0,
            maximum_get_generation_fail_fraction=1.0,
            maximum_appends_batched_fraction=0.0,
        ),
        redis=Redis(scripts=30, ranked=20, waiting=15, streams=15, rewrites=20, logins=2, breaks=3, resumable=100),
    ),
)
