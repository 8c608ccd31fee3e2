"""Redis scenarios that each concentrate on one family of commands, or on one precisely timed fault.

An ordinary Redis scenario spreads about a hundred requests over all data types, and its faults make many of them fail.
A bug in one command, or one that needs a fault to hit a request in flight, then takes hundreds of seeds to show.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config, Redis, Virtual
from simulator.scenarios.events import (
    AnyEvent,
    Delay,
    Drops,
    Duplicate,
    Flood,
    HandOver,
    Heal,
    PartEnd,
    PartLeader,
    PartOneway,
    Resume,
)

_SHARE: Final = 0.1
"""Share of the Redis scenarios without another situation that are replaced by one in `FOCUSED`."""
_SALT: Final = 113
"""Arbitrary salt of the random choice, picked so that the seeds in `tests/mutants/seeds.json` keep their scenarios."""
_OLD_SALT: Final = 3
"""The same for the choice of an old cluster."""
_LIFETIME_S: Final = 8.0
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "300",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "450",
    "RAFT_HEARTBEAT_MS": "60",
    "RAFT_THRIFTY": "0",
}
_COMPACTING: Final = {**_ENVIRONMENT, "RAFT_SNAPSHOT_ENTRIES": "1", "RAFT_SNAPSHOT_MARGIN": "0"}
"""Settings with which a follower that misses a few entries needs a snapshot."""
_LATE_STEP_DOWN: Final = {
    **_ENVIRONMENT,
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "1000",
    "RAFT_RETRANSMIT_MIN_MS": "5",
    "RAFT_PROBE_MAX_MS": "50",
}
"""Settings with which an isolated leader is replaced before it steps down, and its successor probes it often."""


def _no_faults(_rng: Random) -> Iterator[AnyEvent]:
    return iter(())


def _contention(rng: Random) -> Iterator[AnyEvent]:
    """Send requests in small bursts, so that other clients write between a `WATCH` and its `EXEC`."""
    at = 0.0
    while (at := at + rng.uniform(0.1, 0.2)) < _LIFETIME_S - 0.5:
        yield Flood(time=milliseconds(at), requests=6)


def _lossy_replies(rng: Random) -> Iterator[AnyEvent]:
    """Drop many replies of a stable leader, so that it must resend them from its reply cache."""
    yield Drops(time=0.0, rate=round(rng.uniform(0.3, 0.6), 2), only="answers")


def _lost_requests(rng: Random) -> Iterator[AnyEvent]:
    """Drop the leader's replies, then the requests that are forwarded to it.

    A follower must then resend later requests while it knows the outcome of earlier ones only from the log.
    """
    at = 0.0
    while (at := at + rng.uniform(1.3, 1.6)) < _LIFETIME_S - 1:
        yield Drops(time=milliseconds(at), rate=1.0, only="answers")
        yield Flood(time=milliseconds(at + 0.01), requests=6)
        yield Drops(time=milliseconds(at + 0.04), rate=1.0, only="forward")
        yield Flood(time=milliseconds(at + 0.1), requests=10)
        yield Drops(time=milliseconds(at + 0.15), rate=0.0)


def _slow_commits(rng: Random) -> Iterator[AnyEvent]:
    """Delay appends, so that the rest of a pipeline arrives while its first write is still uncommitted."""
    yield Delay(time=0.0, min_ms=20.0, max_ms=rng.randint(40, 80), only="append")


def _replies_lost_with_leader(rng: Random) -> Iterator[AnyEvent]:
    """Drop all replies of each leader until it is replaced, so that gateways learn outcomes only from the log."""
    at = 0.0
    while (at := at + rng.uniform(0.6, 0.9)) < _LIFETIME_S - 1:
        yield Drops(time=milliseconds(at), rate=1.0, only="answers")
        yield Flood(time=milliseconds(at + 0.01), requests=8)
        yield HandOver(time=milliseconds(at + 0.1))
        yield Drops(time=milliseconds(at + 0.15), rate=0.0)


def _hidden_writes(rng: Random) -> Iterator[AnyEvent]:
    """Let a follower forward requests but receive nothing, until a new leader sends it a snapshot that covers them."""
    at = 0.0
    while (at := at + rng.uniform(1.0, 1.3)) < _LIFETIME_S - 1:
        yield PartOneway(time=milliseconds(at), replica="follower", direction="send_only")
        yield Flood(time=milliseconds(at + 0.01), requests=10)
        yield Flood(time=milliseconds(at + 0.1), requests=6)
        yield HandOver(time=milliseconds(at + 0.2))
        yield PartEnd(time=milliseconds(at + 0.5))


def _late_requests(rng: Random) -> Iterator[AnyEvent]:
    """Transfer leadership repeatedly and duplicate forwarded requests, so that copies reach a leader in a later
    term.
    """
    yield Duplicate(time=0.0, rate=1.0, max_ms=1000.0, only="forward")
    yield Delay(time=0.0, rate=0.5, min_ms=0.0, max_ms=100.0, only="forward")
    at = 0.0
    while (at := at + rng.uniform(0.1, 0.3)) < _LIFETIME_S - 1:
        yield HandOver(time=milliseconds(at))


def _overwritten_batches(rng: Random) -> Iterator[AnyEvent]:
    """Isolate each leader with a batch in flight, until its successor has committed another entry at that index.

    Rejections are dropped, so the old leader learns of the new term from the append that overwrites its batch.
    """
    yield Drops(time=0.0, rate=1.0, only="append_rejected")
    at = -0.5
    while (at := at + rng.uniform(1.1, 1.2)) < _LIFETIME_S - 1:
        yield PartLeader(time=milliseconds(at))
        yield Flood(time=milliseconds(at + 0.01), requests=8)
        yield PartEnd(time=milliseconds(at + rng.uniform(0.6, 0.95)))


@dataclass(frozen=True, slots=True, kw_only=True)
class _Focus:
    """The workload, faults and settings of one of these situations."""

    redis: Redis
    requests: int
    mix: float = 0.5
    """Share of reads among the requests."""
    keys: int = 3
    events: Callable[[Random], Iterator[AnyEvent]] = _no_faults
    environment: Mapping[str, str] = field(default_factory=_ENVIRONMENT.copy)
    old_share: float = 0.0
    """Share of the runs on an old cluster. Small collections are inline there too."""


_PLAIN: Final = Redis(clients=8, pipeline=1, transactions=0.0)

FOCUSED: Final[Mapping[str, _Focus]] = {
    "expiry": _Focus(redis=replace(_PLAIN, expiry=100.0), requests=300, mix=0.7),
    "hashes_and_sets": _Focus(redis=replace(_PLAIN, clients=3, members=100.0), requests=200, old_share=0.5),
    "lists_and_sorted_sets": _Focus(redis=replace(_PLAIN, clients=3, ranked=100.0), requests=200, old_share=0.5),
    "watched_strings": _Focus(
        redis=replace(_PLAIN, transactions=50.0), requests=20, mix=0.1, keys=1, events=_contention
    ),
    "watched_collections": _Focus(
        redis=replace(_PLAIN, members=100.0, transactions=100.0),
        requests=20,
        mix=0.1,
        events=_contention,
        old_share=0.5,
    ),
    "short_lived_keys": _Focus(
        redis=replace(_PLAIN, short_lived=100.0), requests=20, mix=0.1, keys=1, events=_contention
    ),
    "lossy_replies": _Focus(redis=replace(_PLAIN, pipeline=4, scripts=50.0), requests=100, events=_lossy_replies),
    "lost_requests": _Focus(redis=_PLAIN, requests=20, mix=0.1, events=_lost_requests),
    "pipelines": _Focus(redis=replace(_PLAIN, clients=3, pipeline=12), requests=100, mix=0.3, events=_slow_commits),
    "blocking": _Focus(redis=replace(_PLAIN, waiting=100.0), requests=100),
    "replies_lost_with_leader": _Focus(
        redis=replace(_PLAIN, pipeline=4, rewrites=80.0), requests=20, keys=6, events=_replies_lost_with_leader
    ),
    "hidden_writes": _Focus(
        redis=replace(_PLAIN, pipeline=4, scripts=50.0),
        requests=100,
        mix=0.3,
        keys=6,
        events=_hidden_writes,
        environment=_COMPACTING,
    ),
    "late_requests": _Focus(redis=_PLAIN, requests=100, keys=6, events=_late_requests),
    "overwritten_batches": _Focus(
        redis=_PLAIN, requests=50, mix=0.3, events=_overwritten_batches, environment=_LATE_STEP_DOWN
    ),
    "change_feed": _Focus(
        redis=replace(_PLAIN, ranked=100.0), requests=200, mix=0.7, events=_hidden_writes, environment=_COMPACTING
    ),
}
"""The situations by name. All are equally likely."""


def focus(seed: int) -> str | None:
    """Return the name in `FOCUSED` that a Redis seed selects, or None.

    The choice uses rendezvous hashing, so adding a situation changes only the seeds that the new one takes over.
    """
    if Random(f"{seed}/focus {_SALT}").random() >= _SHARE:
        return None
    return max(FOCUSED, key=lambda name: Random(f"{seed}/{name}").random())


def focused(seed: int, name: str, common: Config) -> Config:
    """Generate the situation `name`; `common` supplies the settings that all scenarios share."""
    rng, chosen = Random(f"{seed}/focused"), FOCUSED[name]
    return replace(
        common,
        lifetime=_LIFETIME_S,
        replicas=3,
        requests=chosen.requests,
        mix=chosen.mix,
        value_size=32,
        shared_keys=chosen.keys,
        burst=0,
        drops=0.0,
        durable=True,
        late_start=None,
        environment=chosen.environment,
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(2, 6), 3))),
        extra_events=(*chosen.events(rng), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=replace(chosen.redis, old_cluster=Random(f"{seed}/old cluster {_OLD_SALT}").random() < chosen.old_share),
    )
