"""Situation `latecomers`: fuzzing scenarios with Redis clients in which a message is outdated when it arrives.

The message is a reply to a node that has since restarted, a confirmation for a leader that has since been replaced, or
the expiry of a key that is being rewritten. These expose bugs only while one node stays leader, or believes that it
does, and clients contend for a few keys.
"""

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
"""Timeouts with which a lease expires long before an isolated leader steps down."""

_Events: TypeAlias = Callable[[Random], Iterator[AnyEvent]]


def _answers(rng: Random) -> Iterator[AnyEvent]:
    """Restart followers, which resets their request numbers, while replies to their previous processes are in
    flight.
    """
    yield Duplicate(time=0.0, rate=1.0, max_ms=rng.randint(800, 2000), only="answers")
    yield Delay(time=0.0, min_ms=50.0, max_ms=200.0, only="forward")
    at = 0.0
    while (at := at + rng.uniform(0.3, 0.7)) < _LIFETIME_S - 1:
        yield Restart(time=milliseconds(at), replica="follower", after_s=0.01)


def _confirmations(rng: Random) -> Iterator[AnyEvent]:
    """Delay the read confirmations of a leader without a lease until another leader has been elected (Raft §8)."""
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
    """Delay appends, so that keys are rewritten in the same batch that would expire them."""
    yield Delay(time=0.0, min_ms=30.0, max_ms=rng.randint(60, 140), only="append")


_KINDS: Final[tuple[tuple[_Events, float, float], ...]] = (
    (_answers, 0.5, 0.0),
    (_confirmations, 0.85, 0.0),
    (_deadlines, 0.5, 100.0),
)
"""The variants: event generator, share of reads, and percentage of commands on keys with a TTL."""


def has_late_messages(seed: int) -> bool:
    """Return whether a seed gets situation `latecomers`. It applies only with Redis clients and fixed membership."""
    return Random(f"{seed}/has latecomers").random() < _SHARE


def late_messages(seed: int, common: Config) -> Config:
    """Generate the scenario of such a seed; `common` supplies the settings that all scenarios share."""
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
