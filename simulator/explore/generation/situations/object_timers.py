"""Situation `object_timers`: objects set timers and call each other, while leaders change and clocks step back."""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds, one_of
from simulator.explore.generation.situations.control import ENVIRONMENT
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import AnyEvent, HandOver, Heal, PartEnd, PartLeader, Pause, Restart, RestartAll, Resume

_LIFETIME_S: Final = 8.0


def object_timers(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario. Its logs are short, so that new leaders often have their timers from a snapshot."""
    return Config(
        lifetime=_LIFETIME_S,
        replicas=one_of(rng, {3: 3, 5: 1}),
        requests=20,
        mix=0.3,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        shared_keys=2,
        durable=True,
        environment={
            **ENVIRONMENT,
            "RAFT_SNAPSHOT_MARGIN": str(rng.choice((0, 10, 1000))),
            "RAFT_BATCH_WAIT_MS": str(rng.choice((0, 5, 20))),
        },
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 15), 3))),
        extra_events=(*_leader_changes(rng), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
        redis=Redis(clients=2, object_calls=rng.choice((5.0, 15.0)), dates_apart_s=rng.choice((0.0, 0.3, 2.0))),
    )


def _leader_changes(rng: Random) -> Iterator[AnyEvent]:
    at = milliseconds(rng.uniform(0.5, 4))
    while at < _LIFETIME_S - 2:
        lasts_s = milliseconds(rng.uniform(0.2, 1.9))
        until = milliseconds(at + lasts_s)
        faults: tuple[tuple[AnyEvent, ...], ...] = (
            (HandOver(time=at),),
            (Restart(time=at, replica=rng.choice(("leader", "follower")), after_s=lasts_s),),
            (RestartAll(time=at, after_s=lasts_s),),
            (PartLeader(time=at), PartEnd(time=until)),
            (Pause(time=at), Resume(time=until)),
        )
        yield from rng.choice(faults)
        at = milliseconds(until + rng.uniform(0.3, 2))
