"""Scenarios in which clients modify large strings during a rolling upgrade.

The new release logs such a change as an edit, which holds only the changed ranges instead of the whole value.
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Redis, Virtual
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

_SHARE: Final = 0.1
_LIFETIME_S: Final = 8.0
_VALUE_SIZE: Final = 30_000
"""Value size in characters: after one APPEND, a string is so long that its changes are logged as partial edits."""
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "150",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "300",
    "RAFT_HEARTBEAT_MS": "30",
    "RAFT_SNAPSHOT_MARGIN": "0",
}


def has_large_strings(seed: int) -> bool:
    """Return True if the seed gets a large-string scenario. It applies only to seeds with membership changes."""
    return Random(f"{seed}/has large strings 5").random() < _SHARE


def large_strings(seed: int, common: Config) -> Config:
    """Generate the seed's scenario; `common` provides the settings that all scenarios share."""
    rng = Random(f"{seed}/large strings")
    return replace(
        common,
        lifetime=_LIFETIME_S,
        replicas=4,
        founders=3,
        requests=rng.randint(80, 110),
        mix=0.3,
        value_size=_VALUE_SIZE,
        shared_keys=3,
        burst=0,
        drops=0.0,
        durable=True,
        late_start=None,
        environment={**_ENVIRONMENT, "RAFT_SNAPSHOT_ENTRIES": str(rng.randint(2, 12))},
        virtual=Virtual(),
        extra_events=(*_events(rng), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=Redis(clients=4, pipeline=1, transactions=0.0, expiry=90.0, ranked=100.0, edits=70.0),
    )


def _events(rng: Random) -> Iterator[AnyEvent]:
    """Install the new release on one node and then on all; then restart nodes and change the leader."""
    yield Restart(time=milliseconds(rng.uniform(0.1, 0.6)), after_s=0.05)
    yield RestartAll(time=milliseconds(at := rng.uniform(1, 2)), after_s=0.05)
    while (at := at + rng.uniform(0.5, 1.5)) < _LIFETIME_S - 2:
        match one_of(rng, {"transfer": 2, "restart": 4, "cut off": 2}):
            case "transfer":
                yield HandOver(time=milliseconds(at))
            case "restart":
                yield Restart(time=milliseconds(at), after_s=milliseconds(log_uniform(rng, 0.01, 1)))
            case _:
                yield PartLeader(time=milliseconds(at))
                yield PartEnd(time=milliseconds(at := at + rng.uniform(0.3, 1)))
    yield ChangeMembers(time=_LIFETIME_S - 0.5, change="upgrade")  # by then, an edit has usually raised the version
