"""Scenarios with fast failover, in which leaders step down, or connections close with or without a crash."""

from collections.abc import Iterator
from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import (
    AnyEvent,
    DiskHang,
    Drops,
    Flood,
    HandOver,
    Heal,
    KillNonLeader,
    PartEnd,
    PartLeader,
    PartOneway,
    ResetConnections,
    Restart,
    Resume,
)

CLOSED_CONNECTIONS: Final = ("crashed_leaders", "single_resets", "resets_under_leases", "step_downs", "mixed_timeouts")
"""The names of the situations."""

_SITUATION_SHARE: Final = 0.1
"""Share of the Redis scenarios without another situation that are replaced by one in `CLOSED_CONNECTIONS`."""
_SHARE: Final = 0.2
"""Share of the other Redis scenarios that get fast failover, and resets in addition to their own faults."""
_SALT: Final = 4970
"""Arbitrary salt of the random choices, picked so that the rare seeds in `tests/mutants/seeds.json` keep their runs."""
_STEP_DOWN_SHARE: Final = 0.04
"""Share of the remaining Redis scenarios that are replaced by `step_downs`."""
_NOTICES_SHARE: Final = 0.1
"""Share of all other scenarios in which a leader that steps down tells its followers."""
_NOTICES_SALT: Final = 7965
"""The salt of those two choices, picked like `_SALT`."""
_MIXED_SHARE: Final = 0.04
"""Share of the then remaining Redis scenarios that are replaced by `mixed_timeouts`."""
_MIXED_SALT: Final = 0
"""The salt of that choice, picked like `_SALT`."""
_REPLICAS_MIN: Final = 3
"""The smallest cluster that tolerates a failure."""
_LIFETIME_S: Final = 12.0
_ELECTION_S: Final = 0.9
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "900",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "1100",
    "RAFT_HEARTBEAT_MS": "300",
    "RAFT_CAMPAIGN_RETRY_MS": "40",
    "RAFT_THRIFTY": "0",
    "RAFT_HEDGE_MS": "40",
    "RAFT_FAST_FAILOVER": "1",
    "RAFT_LEASE_READS": "0",
}
"""Settings whose timers are long enough for the checks to tell a wait for one from a slow disk."""


def closed_connections_situation(seed: int) -> str | None:
    """Return the name in `CLOSED_CONNECTIONS` that a Redis seed selects, or None."""
    rng = Random(f"{seed}/closed connections {_SALT}")
    if rng.random() < _SITUATION_SHARE:
        return rng.choice(CLOSED_CONNECTIONS[:3])
    if Random(f"{seed}/step-downs {_NOTICES_SALT}").random() < _STEP_DOWN_SHARE:
        return "step_downs"
    return "mixed_timeouts" if Random(f"{seed}/mixed timeouts {_MIXED_SALT}").random() < _MIXED_SHARE else None


def closed_connections(seed: int, name: str, common: Config) -> Config:
    """Generate the situation `name`; `common` supplies the settings that all scenarios share."""
    rng = Random(f"{seed}/{name}")
    replicas, lease_readers = one_of(rng, {3: 2, 5: 2, 7: 1}), 0
    environment, short_timeouts = _ENVIRONMENT, 0
    if name == "step_downs":
        events, lease_readers = _step_downs(rng), one_of(rng, {0: 1, 1: 1, replicas: 3})
        environment = {**_ENVIRONMENT, "RAFT_LEADER_NOTICES": "1", "RAFT_FAST_FAILOVER": rng.choice("01")}
    elif name == "mixed_timeouts":
        replicas, lease_readers, short_timeouts = one_of(rng, {(3, 1, 2): 6, (3, 3, 2): 1, (3, 2, 3): 1, (5, 2, 4): 2})
        events = _isolated_lease_holders(rng)
        environment = {**_ENVIRONMENT, "RAFT_HEARTBEAT_MS": "90", "RAFT_LEADER_NOTICES": rng.choice("01")}
    elif name == "crashed_leaders":
        events = _crashes(rng, replicas)
    elif name == "single_resets":
        events = _single_resets(rng)
    else:
        replicas, lease_readers, events = 3, one_of(rng, {1: 3, 2: 1, 3: 1}), _isolated_leaders(rng)
    requests, latency_ms = rng.randint(20, 50), (0.1, round(log_uniform(rng, 0.3, 5), 2))
    return replace(
        common,
        lifetime=_LIFETIME_S,
        replicas=replicas,
        requests=requests,
        mix=0.5,
        value_size=32,
        shared_keys=2,
        burst=0,
        drops=0.0,
        durable=True,
        late_start=None,
        environment=environment,
        virtual=Virtual(latency_ms=latency_ms, lease_readers=lease_readers, short_timeouts=short_timeouts),
        extra_events=(*events, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=Redis(clients=8, pipeline=1, transactions=0.0),
    )


def lost_reports(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate `crashed_leaders`, but lose the followers' reports or pre-votes for a moment after each crash."""
    common = Config(
        lifetime=_LIFETIME_S,
        replicas=_REPLICAS_MIN,
        requests=0,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        tests=tests,
    )
    config, events = closed_connections(rng.getrandbits(32), "crashed_leaders", common), list[AnyEvent]()
    for event in config.extra_events:
        events.append(event)
        if isinstance(event, Restart):
            only = rng.choice(("", "leader_lost", "pre_vote"))
            events.append(Drops(time=event.time, rate=1.0, only=only))
            events.append(Drops(time=milliseconds(event.time + rng.uniform(0.02, 0.3)), rate=0.0, only=only))
    return replace(config, extra_events=tuple(events))


def _crashes(rng: Random, replicas: int) -> Iterator[AnyEvent]:
    """Crash each leader, often under load, so that the logs of its followers differ. One voter may be gone for good."""
    if replicas > _REPLICAS_MIN and rng.random() < 0.3:
        yield KillNonLeader(time=0.1)
    at = -1.0
    while (at := at + rng.uniform(2.0, 2.4)) < _LIFETIME_S - 1:
        if rng.random() < 0.7:
            yield Flood(time=milliseconds(at - rng.uniform(0.005, 0.05)), requests=10)
        yield Restart(time=milliseconds(at), after_s=milliseconds(rng.uniform(0.01, 0.4)))


def _single_resets(rng: Random) -> Iterator[AnyEvent]:
    """Reset one connection at a time, which must cause no election."""
    at = 0.0
    while (at := at + rng.uniform(1.05, 1.3) * _ELECTION_S) < _LIFETIME_S:
        yield ResetConnections(time=milliseconds(at), replica=one_of(rng, {"leader": 4, "follower": 1}))


def _isolated_leaders(rng: Random) -> Iterator[AnyEvent]:
    """Isolate each leader and reset its connections, while clients write elsewhere and read from it."""
    at = 0.0
    while (at := at + rng.uniform(0.4, 0.6)) < _LIFETIME_S - 2:
        if rng.random() < 0.4:
            yield HandOver(time=milliseconds(at))
            at += 0.4
        yield ResetConnections(time=milliseconds(at), peers=2)
        yield PartLeader(time=milliseconds(at))
        for after_s in (0.15, 0.25, 0.35):
            yield Flood(time=milliseconds(at + after_s), requests=rng.randint(3, 6))
        at += rng.uniform(0.6, 1.4)
        yield PartEnd(time=milliseconds(at))


def _isolated_lease_holders(rng: Random) -> Iterator[AnyEvent]:
    """Let leaders take turns, and isolate each while clients write and read. Its followers may restart at once."""
    at = 0.5
    while (at := at + rng.uniform(0.4, 0.6)) < _LIFETIME_S - 2:
        yield HandOver(time=milliseconds(at))
        at += 0.4
        yield PartLeader(time=milliseconds(at))
        for _ in range(one_of(rng, {0: 1, 2: 1})):
            yield Restart(time=milliseconds(at + 0.001), replica="follower", after_s=0.001)
        for after_s in (0.45, 0.55, 0.65, 0.75):
            yield Flood(time=milliseconds(at + after_s), requests=rng.randint(3, 6))
        at += rng.uniform(0.8, 1.4)
        yield PartEnd(time=milliseconds(at))


def _step_downs(rng: Random) -> Iterator[AnyEvent]:
    """Make each leader step down: it receives nothing, its disk hangs, or both, so that its lease still holds."""
    at = 0.5
    while at < _LIFETIME_S - 3:
        fault = one_of(rng, {"deaf": 2, "disk": 1, "both": 3})
        if fault != "deaf":
            yield DiskHang(time=milliseconds(at))
        yield Flood(time=milliseconds(at + 0.01), requests=rng.randint(3, 6))
        if fault != "disk":
            yield PartOneway(time=milliseconds(at + (0.02 if fault == "deaf" else rng.uniform(0.7, 0.9))))
        for after_s in (1.1, 1.25, 1.4, 1.55):
            yield Flood(time=milliseconds(at + after_s), requests=rng.randint(3, 6))
        yield Heal(time=milliseconds(at + 2.4))
        at += rng.uniform(3.4, 3.8)


def with_leader_notices(seed: int, config: Config) -> Config:
    """Return `config` unchanged, or with leaders that announce that they step down."""
    if Random(f"{seed}/leader notices {_NOTICES_SALT}").random() >= _NOTICES_SHARE:
        return config
    return replace(config, environment={**config.environment, "RAFT_LEADER_NOTICES": "1"})


def with_fast_failover(seed: int, config: Config) -> Config:
    """Return `config` unchanged, or with fast failover and resets. Nothing else that the seed generates changes."""
    rng = Random(f"{seed}/fast failover {_SALT}")
    if config.redis is None or "RAFT_FAST_FAILOVER" in config.environment or rng.random() >= _SHARE:
        return config
    can_fail_over = (config.founders or config.replicas) >= _REPLICAS_MIN
    resets = [
        ResetConnections(
            time=milliseconds(rng.uniform(0, config.lifetime - 1)),
            replica=one_of(rng, {"leader": 4, "random": 1}),
            peers=rng.randint(1, config.replicas),
        )
        for _ in range(one_of(rng, {0: 2, 2: 2, 8: 1}) if can_fail_over else 0)
    ]
    environment = {**config.environment, "RAFT_FAST_FAILOVER": "1"}
    if rng.random() < 0.7:
        environment["RAFT_LEASE_READS"] = "0"
    events = sorted((*config.extra_events, *resets), key=lambda event: event.time)
    return replace(config, environment=environment, extra_events=tuple(events))
