"""Scenarios of plain replicas that each arrange one coincidence of faults, which others produce only by luck."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config, Tests, Virtual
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
    Restart,
    Resume,
)

_SHARE: Final = 0.06
"""Share of the scenarios `feud` and `laggards` that become one of these."""
_SALT: Final = 9
"""Arbitrary number, chosen so that the seeds in `tests/mutants/seeds.json` kept their scenarios."""
_LIFETIME_S: Final = 5.0
_ENVIRONMENT: Final = {
    "RAFT_ELECTION_TIMEOUT_MIN_MS": "200",
    "RAFT_ELECTION_TIMEOUT_MAX_MS": "300",
    "RAFT_HEARTBEAT_MS": "50",
    "RAFT_THRIFTY": "0",
}
_SLOW_TRANSFER: Final = {
    **_ENVIRONMENT,
    "RAFT_SNAPSHOT_ENTRIES": "10",
    "RAFT_SNAPSHOT_MARGIN": "0",
    "RAFT_SNAPSHOT_PART_BYTES": "150",
    "RAFT_SNAPSHOT_PAUSE_MS": "20",
}


def _late_votes(rng: Random) -> Iterator[AnyEvent]:
    """Pass leadership around while votes arrive again, during a later campaign whose requests are still in flight."""
    yield Duplicate(time=0.0, rate=1.0, max_ms=1500.0, only="vote_reply")
    yield Delay(time=0.0, min_ms=20.0, max_ms=rng.randint(40, 80), only="request_vote")
    at = 0.0
    while (at := at + rng.uniform(0.1, 0.25)) < _LIFETIME_S - 0.5:
        yield HandOver(time=milliseconds(at))


def _lost_appends(rng: Random) -> Iterator[AnyEvent]:
    """Drop some appends of a leader that stays in office, so that no successor repairs what it gets wrong."""
    yield Drops(time=0.0, rate=round(rng.uniform(0.1, 0.25), 2), only="append")


def _interrupted_transfer(rng: Random) -> Iterator[AnyEvent]:
    """Restart the receiver of a snapshot as the last fault, so that the same leader must begin the transfer again."""
    back = _LIFETIME_S - rng.uniform(0.2, 0.5)
    yield PartLeader(time=1.0, replica="0002")
    yield PartEnd(time=milliseconds(back))
    yield Restart(time=_LIFETIME_S - 0.02, replica="0002", after_s=0.01)


def _replaced_writes(rng: Random) -> Iterator[AnyEvent]:
    """Isolate a leader with many entries for two terms, so that it replaces them while it syncs the new term.

    That sync reports the old end of the log. Acknowledgements are dropped meanwhile, so that leaders keep changing and
    nothing commits: the log is still short when that replica leads again.
    """
    yield Flood(time=0.0, requests=20)  # the clients learn of the leader
    for at in (0.3, 2.7, 5.1, 7.5):
        yield Drops(time=at, rate=1.0, only="append")
        yield Flood(time=milliseconds(at + 0.001), requests=rng.randint(30, 60))
        yield PartLeader(time=milliseconds(at + 0.05))
        yield Drops(time=milliseconds(at + 0.05), rate=1.0, only="append_accepted")
        yield PartEnd(time=milliseconds(at + rng.uniform(0.8, 0.9)))
        yield Drops(time=milliseconds(at + rng.uniform(1.2, 2.0)), rate=0.0)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Coincidence:
    """The workload, faults and settings of one of these situations."""

    events: Callable[[Random], Iterator[AnyEvent]]
    requests: int
    lifetime: float = _LIFETIME_S
    environment: Mapping[str, str] = field(default_factory=_ENVIRONMENT.copy)


COINCIDENCES: Final[Mapping[str, _Coincidence]] = {
    "late_votes": _Coincidence(events=_late_votes, requests=20),
    "lost_appends": _Coincidence(events=_lost_appends, requests=200),
    "interrupted_transfer": _Coincidence(events=_interrupted_transfer, requests=80, environment=_SLOW_TRANSFER),
    "replaced_writes": _Coincidence(events=_replaced_writes, requests=20, lifetime=10.0),
}
"""The situations by name. All are equally likely."""


def coincidence(seed: int) -> str | None:
    """Return the name in `COINCIDENCES` that a seed of `feud` or `laggards` selects, or None."""
    if Random(f"{seed}/coincidence {_SALT}").random() >= _SHARE:
        return None
    return max(COINCIDENCES, key=lambda name: Random(f"{seed}/{name}").random())


def arranged(seed: int, name: str, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the situation `name`."""
    rng, chosen = Random(f"{seed}/arranged"), COINCIDENCES[name]
    return Config(
        lifetime=chosen.lifetime,
        replicas=3,
        requests=chosen.requests,
        mix=0.1,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        durable=True,
        environment=dict(chosen.environment),
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(0.5, 2), 3))),
        extra_events=(*chosen.events(rng), Heal(time=chosen.lifetime), Resume(time=chosen.lifetime)),
        tests=tests,
    )
