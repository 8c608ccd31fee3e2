"""Situation `feud`: a few replicas take turns as leader, and each replicates entries only to a minority.

The target is state from one term of a leader that wrongly counts in a later one: a log suffix reaches a minority, is
replaced by a shorter one, and its leader is re-elected while a message about it is still in flight. Ordinary scenarios
almost never produce this coincidence.
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Tests, Virtual
from simulator.scenarios.events import AnyEvent, Delay, Drops, Duplicate, Heal, Restart, Resume, Slow, Unseat

_ELECTION_MS: Final = (100, 200)
_HEARTBEAT_MS: Final = 20
_LIFETIME_S: Final = 8.0
_DURABLE: Final = 0.3
"""Share of these scenarios in which replicas are also restarted."""
_SMALL: Final = 3
"""Cluster size at which the only minority that includes the leader is the leader alone.

A slow disk then tests whether the leader counts its own entries towards a majority before they are durable.
"""


def flapping_leaders(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate a scenario in which re-elected leaders are deposed within milliseconds, with entries still in flight."""
    least, most = _ELECTION_MS
    environment = {
        "RAFT_ELECTION_TIMEOUT_MIN_MS": str(least),
        "RAFT_ELECTION_TIMEOUT_MAX_MS": str(most),
        "RAFT_HEARTBEAT_MS": str(_HEARTBEAT_MS),
        "RAFT_THRIFTY": str(rng.choice((0, 1))),
    }
    replicas = one_of(rng, {3: 4, 5: 5, 6: 1})
    durable = rng.random() < _DURABLE
    restarts = _restarts(rng) if durable else ()
    events = (*_faults(rng, is_small=replicas == _SMALL), *restarts, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S))
    return Config(
        lifetime=_LIFETIME_S,
        replicas=replicas,
        requests=30,
        mix=round(rng.uniform(0.05, 0.4), 2),
        shared_keys=2,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        durable=durable,
        environment=environment,
        virtual=Virtual(
            latency_ms=(0.1, round(rng.uniform(1, 6), 1)),
            clocks=one_of(rng, {"random": 2, "drifting": 1}),
            storage=one_of(rng, {"memory": 1, "synced": 1}),
        ),
        extra_events=events,
        tests=tests,
    )


def _restarts(rng: Random) -> Iterator[AnyEvent]:
    """Restart replicas so quickly that a voter or a new leader returns within the same term."""
    for _ in range(rng.randint(4, 16)):
        replica = one_of(rng, {"random": 3, "follower": 2, "leader": 1})
        at, after_s = milliseconds(rng.uniform(1.0, _LIFETIME_S)), milliseconds(log_uniform(rng, 0.005, 0.2))
        yield Restart(time=at, replica=replica, after_s=after_s)


def _faults(rng: Random, *, is_small: bool) -> Iterator[AnyEvent]:
    """Generate the faults, which last from one second after the first request until the final healing."""
    at = 1.0
    yield Unseat(
        time=at,
        after_ms=round(log_uniform(rng, 1, 50), 1),
        lasts_ms=round(log_uniform(rng, 300, 1500), 1),
        times=24,
        flood=rng.randint(6, 12),
    )
    late_ms = round(log_uniform(rng, 300, 2000), 1)
    acknowledgements = one_of(rng, {"twice": 5, "late": 3, "both": 1, "neither": 1})
    if acknowledgements in {"twice", "both"}:
        rate = round(rng.uniform(0.5, 1.0), 2)
        yield Duplicate(time=at, rate=rate, max_ms=late_ms, only="append_accepted")
    if acknowledgements in {"late", "both"}:
        rate = round(rng.uniform(0.1, 0.6), 2)
        yield Delay(time=at, rate=rate, min_ms=0.0, max_ms=late_ms, only="append_accepted")
    if is_small or rng.random() < 0.4:
        rate, max_ms = round(rng.uniform(0.5, 0.95), 2), round(log_uniform(rng, 10, 80), 1)
        yield Slow(time=at, rate=rate, max_ms=max_ms, actor="log_store")
    if rng.random() < 0.4:
        yield Drops(time=at, rate=round(log_uniform(rng, 0.02, 0.3), 2))
