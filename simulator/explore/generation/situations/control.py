"""Scenarios in which the nodes run their control actors, through restarts, snapshots, removals and partitions.

The faults last for seconds, because the actors report only what lasts.
"""

from collections.abc import Iterator, Mapping
from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import milliseconds, one_of
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import (
    AnyEvent,
    ChangeMembers,
    CutLink,
    DiskFull,
    DiskHang,
    Drops,
    HandOver,
    Heal,
    PartEnd,
    PartLeader,
    PartOneway,
    PartStar,
    Pause,
    Restart,
    RestartAll,
    Resume,
)
from simulator.scenarios.ids import replica_ids

_SHARE: Final = 0.15
"""Share of the ordinary scenarios that are replaced by one of these."""
_SALT: Final = 103
"""Arbitrary salt of the random choice, picked so that the seeds in `tests/mutants/seeds.json` keep their scenarios."""
_LIFETIME_S: Final = 15.0
END_WAIT_S: Final = 120.0

CONTROL: Final[Mapping[str, int]] = {"health": 3, "different_data": 4, "password_files": 2}
"""The situations by name, with their weights."""

ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "500",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "900",
    "RAFT_HEARTBEAT_MS": "100",
    "RAFT_THRIFTY": "0",
    "RAFT_LEASE_READS": "0",
    "RAFT_SNAPSHOT_ENTRIES": "3",
}
_FAULTS: Final = {"restart": 6, "pause": 3, "split": 3, "link": 3, "disk": 2, "snapshots": 1, "all": 1, "transfer": 1}


def control_situation(seed: int) -> str | None:
    """Return the name in `CONTROL` that the seed of an ordinary scenario selects, or None."""
    rng = Random(f"{seed}/control {_SALT}")
    return one_of(rng, CONTROL) if rng.random() < _SHARE else None


def controlled(seed: int, name: str, *, start_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the situation `name`. The keyword arguments are the settings that all scenarios share."""
    rng = Random(f"{seed}/controlled")
    replicas = one_of(rng, {3: 6, 4: 1, 5: 3})
    redis = Redis(clients=3, pipeline=1, transactions=0.0, control=True)
    if name == "different_data" or rng.random() < 0.2:
        redis = replace(redis, wrong_data=one_of(rng, {1: 3, 2: 1}))
    if name == "password_files":
        redis = replace(redis, password_changes=one_of(rng, {0.25: 1, 0.5: 1}))
    events = [*_faults(rng), *(_faults(rng) if rng.random() < 0.5 else ())]
    if rng.random() < 0.3:
        at, replica = milliseconds(rng.uniform(0, _LIFETIME_S - 1)), rng.choice(("leader", "follower"))
        events.append(ChangeMembers(time=at, change="remove", replica=replica))
    if name == "health" and rng.random() < 0.3:
        events += _overlapping_pauses(rng, replicas)
    events = sorted((each for each in events if each.time < _LIFETIME_S), key=lambda each: each.time)
    return Config(
        lifetime=_LIFETIME_S,
        replicas=replicas,
        founders=replicas,
        requests=60,
        mix=0.2,
        start_wait=start_wait,
        end_wait=END_WAIT_S,
        max_packets=max_packets,
        shared_keys=3,
        durable=True,
        environment={**ENVIRONMENT, "RAFT_SNAPSHOT_MARGIN": str(one_of(rng, {0: 2, 8: 1, 100: 1}))},
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 10), 3))),
        extra_events=(*events, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
        redis=redis,
    )


def _overlapping_pauses(rng: Random, replicas: int) -> tuple[AnyEvent, ...]:
    """Return the pauses of two nodes. The first resumes with old reports of the second in its sockets."""
    at, (first, second) = milliseconds(rng.uniform(5, _LIFETIME_S - 6)), rng.sample(replica_ids(replicas), 2)
    pauses = Pause(time=at, replica=first), Pause(time=at + 1, replica=second)
    return *pauses, Resume(time=at + 3.5, replica=first), Resume(time=at + 5, replica=second)


def _faults(rng: Random) -> Iterator[AnyEvent]:
    """Yield one fault after another."""
    at = rng.uniform(0, 3)
    while at < _LIFETIME_S - 1:
        lasts_s = rng.uniform(*one_of(rng, {(0.3, 2.0): 2, (2.0, 5.0): 2, (5.0, 8.0): 3}))
        lasts_s = min(lasts_s, _LIFETIME_S - at - 0.01)
        yield from _fault(rng, milliseconds(at), milliseconds(at + lasts_s))
        at += lasts_s + rng.uniform(0.05, 2)


def _fault(rng: Random, at: float, until: float) -> tuple[AnyEvent, ...]:  # noqa: PLR0911  # one per kind
    replica, after_s = rng.choice(("leader", "follower", "random")), milliseconds(until - at)
    match one_of(rng, _FAULTS):
        case "restart":
            return (Restart(time=at, replica=replica, after_s=after_s),)
        case "pause":
            return Pause(time=at, replica=replica), Resume(time=until)
        case "split":
            one_way = PartOneway(time=at, replica=replica, direction=rng.choice(("send_only", "receive_only")))
            return rng.choice((PartLeader(time=at, replica=replica),) * 2 + (one_way,)), PartEnd(time=until)
        case "link":
            cut = CutLink(time=at, a=replica, b="follower", both=rng.random() < 0.7)
            return rng.choice((cut, cut, PartStar(time=at))), PartEnd(time=until)
        case "disk":
            return rng.choice((DiskFull, DiskHang))(time=at, replica=replica), Heal(time=until)
        case "snapshots":
            restart = Restart(time=at, replica="follower", after_s=min(after_s, 1.5))
            return Drops(time=at, rate=1.0, only="install_snapshot"), restart, Drops(time=until, rate=0.0)
        case "all":
            return (RestartAll(time=at, after_s=min(after_s, 2.0)),)
        case _:
            return (HandOver(time=at),)
