"""Scenarios with get/put clients that each script one combination of faults which random schedules rarely produce."""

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
from simulator.scenarios.ids import replica_ids

_SHARE: Final = 0.06
"""Share of the seeds of situations `feud` (flapping leaders) and `laggards` (lagging followers) that are used here."""
_SALT: Final = 9
"""Arbitrary salt of the random choice, picked so that the seeds in `tests/mutants/seeds.json` keep their scenarios."""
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
    """Transfer leadership repeatedly and duplicate vote replies, so that old votes arrive during a later election.

    Vote requests are delayed, so that those of the later election are still in flight then.
    """
    yield Duplicate(time=0.0, rate=1.0, max_ms=1500.0, only="vote_reply")
    yield Delay(time=0.0, min_ms=20.0, max_ms=rng.randint(40, 80), only="request_vote")
    at = 0.0
    while (at := at + rng.uniform(0.1, 0.25)) < _LIFETIME_S - 0.5:
        yield HandOver(time=milliseconds(at))


def _lost_appends(rng: Random) -> Iterator[AnyEvent]:
    """Drop some appends but never change the leader, so that no new leader masks a bug in the handling of lost
    appends.
    """
    yield Drops(time=0.0, rate=round(rng.uniform(0.1, 0.25), 2), only="append")


def _interrupted_transfer(rng: Random) -> Iterator[AnyEvent]:
    """Restart the receiver of a snapshot as the last fault, so that the same leader must begin the transfer again."""
    back = _LIFETIME_S - rng.uniform(0.2, 0.5)
    yield PartLeader(time=1.0, replica="0002")
    yield PartEnd(time=milliseconds(back))
    yield Restart(time=_LIFETIME_S - 0.02, replica="0002", after_s=0.01)


def _replaced_writes(rng: Random) -> Iterator[AnyEvent]:
    """Isolate a leader with many uncommitted entries for two terms, so that they are overwritten during a disk sync.

    The sync is that of the new term, and on completion it reports the log's old, higher last index as durable.
    Acknowledgements are dropped meanwhile, so that leaders keep changing and nothing commits: the log is still shorter
    than that index when the replica leads again.
    """
    yield Flood(time=0.0, requests=20)  # the clients learn of the leader
    for at in (0.3, 2.7, 5.1, 7.5):
        yield Drops(time=at, rate=1.0, only="append")
        yield Flood(time=milliseconds(at + 0.001), requests=rng.randint(30, 60))
        yield PartLeader(time=milliseconds(at + 0.05))
        yield Drops(time=milliseconds(at + 0.05), rate=1.0, only="append_accepted")
        yield PartEnd(time=milliseconds(at + rng.uniform(0.8, 0.9)))
        yield Drops(time=milliseconds(at + rng.uniform(1.2, 2.0)), rate=0.0)


def _late_acknowledgements(rng: Random) -> Iterator[AnyEvent]:
    """Repeatedly let a leader and one follower store writes that are then overwritten, and duplicate the
    acknowledgements. Some arrive in the next round, when the same leader may have other entries at those indexes.

    The restart makes the leader forget the requests. Otherwise it would redirect them, and they would fill the indexes.
    """
    yield Duplicate(time=0.0, rate=1.0, max_ms=1900.0, only="append_accepted")
    for at in (0.5, 2.1, 3.7, 5.3, 6.9, 8.5):
        yield Flood(time=milliseconds(at - 0.1), requests=10)  # the clients learn of the leader
        yield Flood(time=at, requests=rng.randint(30, 60))
        yield PartLeader(time=at)
        yield from (Restart(time=milliseconds(at + 0.2), replica=name, after_s=0.01) for name in replica_ids(5))
        yield PartEnd(time=milliseconds(at + 1.1))
        yield HandOver(time=milliseconds(at + 1.4))


@dataclass(frozen=True, slots=True, kw_only=True)
class _Coincidence:
    """The workload, faults and settings of one scripted scenario in `COINCIDENCES`."""

    events: Callable[[Random], Iterator[AnyEvent]]
    requests: int
    replicas: int = 3
    lifetime: float = _LIFETIME_S
    environment: Mapping[str, str] = field(default_factory=_ENVIRONMENT.copy)


COINCIDENCES: Final[Mapping[str, _Coincidence]] = {
    "late_votes": _Coincidence(events=_late_votes, requests=20),
    "lost_appends": _Coincidence(events=_lost_appends, requests=200),
    "interrupted_transfer": _Coincidence(events=_interrupted_transfer, requests=80, environment=_SLOW_TRANSFER),
    "replaced_writes": _Coincidence(events=_replaced_writes, requests=20, lifetime=10.0),
    "late_acknowledgements": _Coincidence(events=_late_acknowledgements, requests=20, replicas=5, lifetime=10.0),
}
"""The situations by name. All are equally likely."""


def coincidence(seed: int) -> str | None:
    """Return the name of the scenario in `COINCIDENCES` that replaces the seed's usual one, or None.

    It applies only to seeds of the situations `feud` (flapping leaders) and `laggards` (lagging followers).
    """
    if Random(f"{seed}/coincidence {_SALT}").random() >= _SHARE:
        return None
    return max(COINCIDENCES, key=lambda name: Random(f"{seed}/{name}").random())


def arranged(seed: int, name: str, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario that `name` identifies in `COINCIDENCES`."""
    rng, chosen = Random(f"{seed}/arranged"), COINCIDENCES[name]
    return Config(
        lifetime=chosen.lifetime,
        replicas=chosen.replicas,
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
