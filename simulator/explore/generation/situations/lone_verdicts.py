"""Situation `lone_verdicts`: a node returns and needs a snapshot, and it alone knows that the leader is outvoted."""

from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds
from simulator.explore.generation.situations.control import END_WAIT_S, ENVIRONMENT
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import AnyEvent, Heal, PartEnd, PartLeader, Restart
from simulator.scenarios.ids import replica_ids

_LIFETIME_S: Final = 8.0


def lone_verdicts(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario. The leader probes often, so that its snapshot may precede the node's first report."""
    replica, at = rng.choice(replica_ids(3)), milliseconds(rng.uniform(1, 2))
    events: list[AnyEvent] = [Restart(time=at, replica=replica, after_s=milliseconds(rng.uniform(2, 3)))]
    if rng.random() < 0.5:
        events = [PartLeader(time=at, replica=replica), *events, PartEnd(time=milliseconds(at + rng.uniform(3.5, 5)))]
    return Config(
        lifetime=_LIFETIME_S,
        replicas=3,
        founders=3,
        requests=40,
        mix=0.1,
        start_wait=start_wait,
        end_wait=max(end_wait, END_WAIT_S),
        max_packets=max_packets,
        shared_keys=3,
        durable=True,
        environment={**ENVIRONMENT, "RAFT_SNAPSHOT_MARGIN": "0", "RAFT_PROBE_MAX_MS": "100"},
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 10), 3))),
        extra_events=(*events, Heal(time=_LIFETIME_S)),
        tests=tests,
        redis=Redis(clients=3, pipeline=1, transactions=0.0, control=True, lone_verdict=True),
    )
