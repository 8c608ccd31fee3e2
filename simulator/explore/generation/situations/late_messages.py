"""Drawing what comes late to nodes for Redis clients: answers, confirmations of a leader, and the end of a key.

Each matters only while one node stays the leader, or believes so, and clients ask much of the same few keys.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random
from typing import Final, TypeAlias

from msgspec.structs import replace

from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config, Redis, Virtual
from simulator.scenarios.events import AnyEvent, Delay, Duplicate, Flood, Heal, PartEnd, PartLeader, Restart, Resume

_SHARE: Final = 0.04
_LIFETIME_S: Final = 8.0
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "150",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "1500",
    "RAFT_HEARTBEAT_MS": "30",
    "RAFT_THRIFTY": "0",
}
"""A lease ends long before a leader that hears nobody gives up."""

_Events: TypeAlias = Callable[[Random], Iterator[AnyEvent]]


def _answers(rng: Random) -> Iterator[AnyEvent]:
    """Followers begin anew, and count their requests anew, while answers to their former processes are under way."""
    yield Duplicate(time=0.0, rate=1.0, max_ms=rng.randint(800, 2000), only="answers")
    yield Delay(time=0.0, min_ms=50.0, max_ms=200.0, only="forward")
    at = 0.0
    while (at := at + rng.uniform(0.3, 0.7)) < _LIFETIME_S - 1:
        yield Restart(time=milliseconds(at), replica="follower", after_s=0.01)


def _confirmations(rng: Random) -> Iterator[AnyEvent]:
    """A leader without a lease asks whether it still leads, and hears so when another one does (Raft §8)."""
    at = rng.uniform(0.3, 0.8)
    while at < _LIFETIME_S - 2:
        yield Delay(time=milliseconds(at), min_ms=1000.0, max_ms=1100.0, only="append_accepted")
        yield Flood(time=milliseconds(at + 0.16), requests=6)
        yield PartLeader(time=milliseconds(at + 0.22))
        yield Delay(time=milliseconds(at + 0.23), rate=0.0, min_ms=0.0, max_ms=1.0)
        yield Flood(time=milliseconds(at + 0.9), requests=12)
        yield Flood(time=milliseconds(at + 1.05), requests=12)
        yield PartEnd(time=milliseconds(at + 1.4))
        at += rng.uniform(1.7, 2.0)


def _deadlines(rng: Random) -> Iterator[AnyEvent]:
    """Entries take long, so that keys are written anew in the batch that is to remove them."""
    yield Delay(time=0.0, min_ms=30.0, max_ms=rng.randint(60, 140), only="append")


_KINDS: Final[tuple[tuple[_Events, float, float], ...]] = (
    (_answers, 0.5, 0.0),
    (_confirmations, 0.85, 0.0),
    (_deadlines, 0.5, 100.0),
)
"""Each with the share of reads, and the percentage of commands on keys that expire."""


def has_late_messages(seed: int) -> bool:
    """Whether the scenario of a seed is one of those, if it is for Redis clients and its members stay."""
    return Random(f"{seed}/has latecomers").random() < _SHARE


def late_messages(seed: int, common: Config) -> Config:
    """The scenario of such a seed; of `common`, it has what all scenarios have."""
    rng = Random(f"{seed}/latecomers")
    events, mix, expiry = rng.choice(_KINDS)
    return replace(
        common,
        lifetime=_LIFETIME_S,
        replicas=3,
        requests=rng.randint(150, 250),
        mix=mix,
        value_size=32,
        shared_keys=3,
        burst=0,
        drops=0.0,
        durable=True,
        late_start=None,
        environment=_ENVIRONMENT,
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 4), 1))),
        extra_events=(*events(rng), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=Redis(clients=10, pipeline=1, transactions=0.0, expiry=expiry),
    )
