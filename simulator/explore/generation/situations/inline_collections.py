"""Situation `inline_collections`: small sets, sorted sets and lists change their form, also across an upgrade."""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Redis, Tests
from simulator.scenarios.events import (
    AnyEvent,
    ChangeMembers,
    HandOver,
    Heal,
    PartEnd,
    PartLeader,
    Restart,
    RestartAll,
    Resume,
)

_LIFETIME_S: Final = 8.0
_UPGRADED: Final = 0.5
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "300",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "500",
    "RAFT_HEARTBEAT_MS": "100",
    "RAFT_SNAPSHOT_MARGIN": "0",
}


def inline_collections(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario. Frequent snapshots make restarted and lagging nodes load both forms."""
    upgrade: tuple[AnyEvent, ...] = ()
    if rng.random() < _UPGRADED:
        upgrade = (
            RestartAll(time=0.8, after_s=0.05),
            ChangeMembers(time=milliseconds(rng.uniform(2, 3)), change="upgrade"),
        )
    return Config(
        lifetime=_LIFETIME_S,
        replicas=3,
        founders=3,
        requests=rng.randint(70, 100),
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        shared_keys=3,
        durable=True,
        environment={**_ENVIRONMENT, "RAFT_SNAPSHOT_ENTRIES": str(rng.randint(2, 12))},
        tests=tests,
        extra_events=(*upgrade, *_faults(rng), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=Redis(clients=4, pipeline=1, ranked=100.0, inline_collections=85.0),
    )


def _faults(rng: Random) -> Iterator[AnyEvent]:
    at = 3.0
    while (at := milliseconds(at + rng.uniform(0.5, 1.5))) < _LIFETIME_S - 1.5:
        match one_of(rng, {"transfer": 2, "restart": 3, "restart all": 2, "cut off": 2}):
            case "transfer":
                yield HandOver(time=at)
            case "restart":
                yield Restart(time=at, after_s=milliseconds(log_uniform(rng, 0.01, 1)))
            case "restart all":
                yield RestartAll(time=at, after_s=0.05)
            case _:
                yield PartLeader(time=at)
                yield PartEnd(time=(at := milliseconds(at + rng.uniform(0.5, 1))))
