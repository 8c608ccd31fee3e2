"""Situation `timed_out_clients`: scripts stall the store for seconds, and clients give up waiting for it.

Most of these scenarios have no fault, so that no job may be lost. In the others, the leadership moves during a stall.
"""

from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import HandOver
from simulator.scenarios.limits import TIMEOUTS_WORK_MS

_LIFETIME_S: Final = 16.0
_FAULTY: Final = 0.2
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "600",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "900",
    "RAFT_HEARTBEAT_MS": "200",
    "RAFT_THRIFTY": "0",
}


def timed_out_clients(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the situation."""
    times = sorted(rng.uniform(1, _LIFETIME_S) for _ in range(2 if rng.random() < _FAULTY else 0))
    return Config(
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        tests=tests,
        lifetime=_LIFETIME_S,
        replicas=3,
        requests=rng.randint(5, 15),
        mix=0.5,
        shared_keys=3,
        durable=True,
        environment=_ENVIRONMENT,
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 4), 1))),
        extra_events=tuple(HandOver(time=milliseconds(at)) for at in times),
        redis=Redis(clients=3, pipeline=3, work_ms=TIMEOUTS_WORK_MS, timeouts=rng.randint(30, 60)),
    )
