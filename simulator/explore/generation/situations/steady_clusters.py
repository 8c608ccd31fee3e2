"""Situations in which three nodes have no faults, so that most requests reach one rarely used piece of code."""

from random import Random
from typing import Final

from msgspec.structs import replace

from kvstore.keyspace.inline_collections import BYTES_MAX
from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import Flood

_LIFETIME_S: Final = 5.0
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "300",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "450",
    "RAFT_HEARTBEAT_MS": "100",
}


def watched_members(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Let bursts of clients watch and change hashes whose values are too long for the inline form."""
    bursts = tuple(Flood(time=milliseconds(0.15 * number), requests=8) for number in range(1, 25))
    return replace(
        _scenario(rng, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests),
        value_size=BYTES_MAX + 1,
        extra_events=bursts,
        redis=Redis(clients=8, pipeline=1, members=100.0, transactions=100.0),
    )


def without_sessions(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Break the connections of resumable clients that get no session, and so must not send a write again."""
    redis = Redis(clients=3, resumable=100.0, without_sessions=True, breaks=rng.choice((3.0, 10.0)))
    config = _scenario(rng, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests)
    return replace(config, redis=redis)


def nested_frames(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Send the nodes frames that overflow the stack of their decoder."""
    config = _scenario(rng, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests)
    return replace(config, redis=Redis(clients=3, nested_frames=rng.randint(1, 3)))


def _scenario(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    return Config(
        lifetime=_LIFETIME_S,
        replicas=3,
        requests=40,
        mix=0.2,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        shared_keys=3,
        durable=True,
        environment=_ENVIRONMENT,
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(2, 6), 3))),
        tests=tests,
    )
