"""Scenarios in which a minority of wall clocks is wrong, while leaders change, nodes restart, and keys expire."""

from collections.abc import Iterator
from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Redis, Virtual
from simulator.scenarios.events import AnyEvent, HandOver, Heal, PartEnd, PartLeader, Restart, RestartAll, Resume

_SHARE: Final = 0.08
_LIFETIME_S: Final = 10.0
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "150",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "300",
    "RAFT_HEARTBEAT_MS": "30",
    "RAFT_THRIFTY": "0",
}
"""Settings for quick elections, so that many keys outlive the leader that set their TTL."""


def has_wrong_clocks(seed: int) -> bool:
    """Return True if the seed gets wrong clocks, provided that it is a Redis scenario with no other situation."""
    return Random(f"{seed}/has wrong clocks 26").random() < _SHARE


def wrong_clocks(seed: int, common: Config) -> Config:
    """Generate a scenario with wrong clocks, on top of the shared settings in `common`."""
    rng = Random(f"{seed}/wrong clocks")
    replicas = one_of(rng, {3: 6, 4: 1, 5: 3})
    return replace(
        common,
        lifetime=_LIFETIME_S,
        replicas=replicas,
        requests=rng.randint(120, 200),
        mix=0.6,
        value_size=32,
        shared_keys=3,
        burst=0,
        drops=0.0,
        durable=True,
        late_start=None,
        environment=_ENVIRONMENT,
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 4), 1)), clocks=one_of(rng, {"exact": 2, "random": 1})),
        extra_events=(*_events(rng), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=Redis(
            clients=4, pipeline=1, transactions=0.0, expiry=100.0, wrong_clocks_s=round(log_uniform(rng, 5, 1e5), 1)
        ),
    )


def _events(rng: Random) -> Iterator[AnyEvent]:
    """Generate leader changes by transfer, restart or partition, which may leave only a bare majority connected.

    Sometimes all nodes restart at once, so that none remembers the agreed time by which keys expire.
    """
    at = 0.0
    while (at := at + rng.uniform(0.5, 1.5)) < _LIFETIME_S - 2.5:
        match one_of(rng, {"transfer": 3, "restart": 3, "cut off": 2, "restart all": 2}):
            case "transfer":
                yield HandOver(time=milliseconds(at))
            case "restart":
                yield Restart(time=milliseconds(at), after_s=milliseconds(log_uniform(rng, 0.01, 1.5)))
            case "cut off":
                yield PartLeader(time=milliseconds(at))
                yield PartEnd(time=milliseconds(at := at + rng.uniform(0.5, 1.5)))
            case _:
                yield PartLeader(time=milliseconds(at))
                yield RestartAll(time=milliseconds(at + 0.01), after_s=0.01)
                yield PartEnd(time=milliseconds(at := at + rng.uniform(1.5, 2.4)))
