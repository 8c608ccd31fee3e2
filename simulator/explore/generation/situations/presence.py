"""Situation `presence`: clients hold ephemeral keys and subscriptions through failovers and outages."""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds
from simulator.explore.generation.situations.control import ENVIRONMENT
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import AnyEvent, HandOver, Heal, PartEnd, PartLeader, Pause, Restart, RestartAll, Resume
from simulator.scenarios.ids import replica_ids

_LIFETIME_S: Final = 14.0
_REPLICAS: Final = 3


def presence(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario."""
    return Config(
        lifetime=_LIFETIME_S,
        replicas=_REPLICAS,
        founders=_REPLICAS,
        requests=10,
        mix=0.3,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        shared_keys=2,
        durable=True,
        environment={**ENVIRONMENT, "RAFT_SNAPSHOT_ENTRIES": "50", "RAFT_FAST_FAILOVER": "1"},
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 5), 3)), clocks="exact"),
        extra_events=(*_outages(rng), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
        redis=Redis(clients=2, pipeline=1, transactions=0.0, resumable=50.0, presence=4.0),
    )


def _outages(rng: Random) -> Iterator[AnyEvent]:
    """Yield faults of one node or of all, with time for a renewal between them."""
    at = milliseconds(rng.uniform(1.5, 2.5))
    while at < _LIFETIME_S - 4:
        lasts_s = milliseconds(min(rng.uniform(0.5, 6), _LIFETIME_S - 2 - at))
        until = milliseconds(at + lasts_s)
        frozen = rng.sample(replica_ids(_REPLICAS), rng.randint(1, _REPLICAS))
        faults: tuple[tuple[AnyEvent, ...], ...] = (
            (HandOver(time=at),),
            (Restart(time=at, replica=rng.choice(("leader", "follower")), after_s=lasts_s),),
            (RestartAll(time=at, after_s=lasts_s),),
            (PartLeader(time=at, replica=rng.choice(("leader", "follower"))), PartEnd(time=until)),
            (Pause(time=at, replica=rng.choice(("leader", "follower"))), Resume(time=until)),
            (*(Pause(time=at, replica=each) for each in frozen), Resume(time=until)),
        )
        yield from rng.choices(faults, (1, 1, 1, 1, 2, 3))[0]
        at = milliseconds(until + rng.uniform(3, 4))
