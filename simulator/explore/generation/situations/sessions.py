"""Scenarios in which clients use the real client core, while their nodes die, freeze and lose the majority."""

from collections.abc import Callable, Iterator
from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.membership import members_scenario
from simulator.explore.generation.reads import with_read_mode
from simulator.explore.generation.redis import redis_scenario
from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.explore.generation.situations.large_commands import with_work
from simulator.explore.generation.situations.streams import keeps_disks
from simulator.scenarios.config import Config, Redis, Virtual
from simulator.scenarios.events import (
    AnyEvent,
    Delay,
    Drops,
    Flood,
    HandOver,
    Heal,
    PartEnd,
    PartLeader,
    PartOneway,
    Pause,
    Restart,
    RestartAll,
    Resume,
)

_SHARE: Final = 0.12
"""Share of the seeds without another kind of Redis scenario that have resumable clients."""
_SALT: Final = 1031
"""Arbitrary salt of the random choice, picked so that the seeds in `tests/mutants/seeds.json` keep their scenarios."""
_BREAKS_MAX: Final = 15.0
"""Maximum percentage of failing sends. A recovery takes about eight sends, so few would succeed at a higher rate."""
_WORK_SCALE: Final = 0.3
"""Factor on the time that commands take. A busy gateway sends no notices, and a real client allows for that by the size
of its request in bytes, which is small in the simulator.
"""
_LIFETIME_S: Final = 10.0
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "300",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "450",
    "RAFT_HEARTBEAT_MS": "100",
    "RAFT_THRIFTY": "0",
    "RAFT_SNAPSHOT_MARGIN": "0",
}


def has_sessions(seed: int) -> bool:
    """Return True if the seed has resumable clients, provided that it has no other kind of Redis scenario."""
    return Random(f"{seed}/has sessions {_SALT}").random() < _SHARE


def with_sessions(seed: int, generate: Callable[[str], Config]) -> Config:
    """Add resumable clients to another kind of Redis scenario, or to faults that are aimed at them."""
    rng, common = Random(f"{seed}/sessions"), redis_scenario(seed, generate)
    match one_of(rng, {"aimed": 11, "ordinary": 5, "members": 3, "work": 1}):
        case "ordinary" if keeps_disks(common):
            config = with_read_mode(seed, common)
        case "members" if keeps_disks(members := members_scenario(seed, generate)):
            config = members
        case "work":
            config = with_work(seed, "large_commands", common)
        case _:
            config = _aimed(rng, common)
    assert config.redis is not None
    clients = replace(
        config.redis,
        resumable=one_of(rng, {100.0: 3, 50.0: 1}),
        timeout_s=one_of(rng, {30.0: 4, 3.0: 1}),
        work_ms=round(config.redis.work_ms * _WORK_SCALE, 2),
        breaks=min(config.redis.breaks, _BREAKS_MAX),
    )
    return replace(config, redis=clients)


def _aimed(rng: Random, common: Config) -> Config:
    assert common.redis is not None
    clients: Redis = replace(
        common.redis,
        clients=rng.randint(3, 6),
        streams=one_of(rng, {0.0: 3, 60.0: 1}),
        breaks=one_of(rng, {0.0: 1, 3.0: 2, 10.0: 2}),
        dates_apart_s=one_of(rng, {0.0: 5, 5000.0: 1}),
    )
    return replace(
        common,
        lifetime=_LIFETIME_S,
        replicas=one_of(rng, {3: 4, 5: 1}),
        requests=rng.randint(40, 80),
        mix=0.3,
        value_size=one_of(rng, {32: 3, 5000: 1}),
        shared_keys=4,
        burst=0,
        drops=0.0,
        durable=True,
        late_start=None,
        environment={
            **_ENVIRONMENT,
            "RAFT_SNAPSHOT_ENTRIES": str(one_of(rng, {3: 1, 20: 1, 1000: 1})),
            "RAFT_LEASE_READS": str(rng.choice((0, 1))),
        },
        virtual=Virtual(latency_ms=(0.3, round(log_uniform(rng, 1, 15), 1))),
        extra_events=(*sorted(_events(rng), key=lambda event: event.time), Heal(time=_LIFETIME_S), *_ending(rng)),
        redis=clients,
    )


def _ending(rng: Random) -> Iterator[AnyEvent]:
    """Resume all nodes. Sometimes one is then frozen or cut off for good, so that its clients must move."""
    yield Resume(time=_LIFETIME_S)
    if rng.random() < 0.3:
        yield rng.choice((Pause, PartLeader))(time=_LIFETIME_S, replica="random")


def _events(rng: Random) -> Iterator[AnyEvent]:
    """Generate one fault after another, each while requests are in flight."""
    at = 0.0
    while (at := milliseconds(at + rng.uniform(0.3, 1.2))) < _LIFETIME_S - 1:
        yield Flood(time=at, requests=rng.randint(3, 6))
        start, replica = milliseconds(at + log_uniform(rng, 0.001, 0.03)), rng.choice(("leader", "follower"))
        at = milliseconds(min(start + log_uniform(rng, 0.3, 4), _LIFETIME_S - 0.1))
        lasts_s = milliseconds(at - start)
        kinds = {"kill": 3, "freeze": 4, "cut off": 2, "no majority": 1, "lagging": 2, "restart all": 1, "late": 2}
        match one_of(rng, kinds):
            case "kill":
                yield Restart(time=start, replica=replica, after_s=lasts_s)
            case "freeze":
                yield from (Pause(time=start, replica=replica), Resume(time=at))
            case "cut off":
                yield from (PartLeader(time=start, replica=replica), PartEnd(time=at))
            case "no majority":
                yield from (PartLeader(time=start), Pause(time=start, replica="follower"))
                yield from (PartEnd(time=at), Resume(time=at))
            case "lagging":
                yield from (PartOneway(time=start, replica="follower", direction="send_only"), PartEnd(time=at))
            case "restart all":
                yield RestartAll(time=start, after_s=lasts_s)
            case _ if rng.random() < 0.5:
                yield Delay(time=start, rate=0.5, min_ms=0.0, max_ms=2000.0, only="forward")
                yield Heal(time=at)
            case _:
                yield from (Drops(time=start, rate=1.0, only="answers"), HandOver(time=at), Drops(time=at, rate=0.0))
