"""Situation `laggards`: followers fall behind the compacted log, and faults hit the snapshot transfer (Raft §7).

Small chunks and a slow network make a transfer long enough to be hit: the leader or the follower dies, is isolated or
restarts, and chunks are lost, duplicated or delayed. Clients keep writing, so a newer snapshot may exist by then.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Final

from simulator.explore.generation.sampling import log_uniform, milliseconds, one_of
from simulator.scenarios.config import Config, Tests, Virtual
from simulator.scenarios.events import (
    AnyEvent,
    Delay,
    Drops,
    Duplicate,
    Flood,
    Heal,
    KillLeader,
    PartEnd,
    PartLeader,
    PartOneway,
    Pause,
    Reorder,
    Restart,
    Resume,
    Slow,
    SlowActor,
    Wipe,
)
from simulator.scenarios.ids import NodeId, replica_ids

_ELECTION_MS: Final = (150, 300)
_LIFETIME_S: Final = 9.0
_DURABLE: Final = 0.6
_LATENCIES_MS: Final = (0.3, 8.0)
_AWAY: Final = {"cut off": 5, "stopped": 3, "deaf": 2}
_AWAY_DURABLE: Final = {**_AWAY, "dead": 4, "wiped": 2}
_MIDST: Final = {"leader cut off": 4, "leader stands still": 2, "follower cut off": 2, "leader dies": 1, "nothing": 2}
_MIDST_DURABLE: Final = {**_MIDST, "follower restarts": 5, "leader restarts": 4}
_LARGE_BYTES: Final = 1000
_MESSAGES: Final = ("install_snapshot", "snapshot_reply")
_SOON_S: Final = (0.001, 0.4)
_SLOW: Final[dict[SlowActor, int]] = {"state_machine": 4, "log_store": 1, "any": 1}


@dataclass(slots=True, kw_only=True)
class _Cluster:
    """The replicas of the scenario, and the number of them that may still be lost permanently."""

    names: tuple[NodeId, ...]
    durable: bool
    spare: int

    def take_spare(self) -> bool:
        """Count one more replica as permanently lost, and return whether the cluster can afford that."""
        self.spare -= 1
        return self.spare >= 0


def lagging_followers(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate a scenario in which successive followers are absent for long, return, and receive a snapshot."""
    replicas = one_of(rng, {3: 4, 5: 4, 4: 1})
    cluster = _Cluster(names=replica_ids(replicas), durable=rng.random() < _DURABLE, spare=(replicas - 1) // 2)
    events = (*_snapshot_faults(rng), *_rounds(rng, cluster))
    kept = sorted((event for event in events if event.time < _LIFETIME_S), key=lambda event: event.time)
    return Config(
        lifetime=_LIFETIME_S,
        replicas=replicas,
        requests=rng.randint(60, 200),
        mix=round(rng.uniform(0.05, 0.4), 2),
        shared_keys=one_of(rng, {0: 2, 3: 1, 20: 3}),
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        durable=cluster.durable,
        environment=_settings(rng),
        virtual=Virtual(
            latency_ms=(0.1, round(log_uniform(rng, *_LATENCIES_MS), 1)),
            clocks=one_of(rng, {"random": 2, "drifting": 1}),
            storage=one_of(rng, {"memory": 1, "synced": 1}),
        ),
        extra_events=(*kept, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
    )


def _settings(rng: Random) -> dict[str, str]:
    """Generate the settings. Small chunks get short pauses, so that a transfer finishes within the liveness bound."""
    least, most = _ELECTION_MS
    thrifty, batch_bytes = rng.choice((0, 1)), rng.choice((150, 300, 1000, 48_000))
    entries, margin = rng.choice((1, 1, 3, 3, 10, 20)), rng.choice((0, 0, 3, 10))
    pause_ms = rng.choice((0, 2, 2, 10))
    return {
        "RAFT_ELECTION_TIMEOUT_MIN_MS": str(least),
        "RAFT_ELECTION_TIMEOUT_MAX_MS": str(most),
        "RAFT_HEARTBEAT_MS": str(least // 5),
        "RAFT_THRIFTY": str(thrifty),
        "RAFT_BATCH_BYTES": str(batch_bytes),
        "RAFT_SNAPSHOT_ENTRIES": str(entries),
        "RAFT_SNAPSHOT_MARGIN": str(margin),
        "RAFT_SNAPSHOT_PART_BYTES": str(min(batch_bytes, 8000)),
        "RAFT_SNAPSHOT_PAUSE_MS": str(pause_ms if batch_bytes >= _LARGE_BYTES else min(pause_ms, 2)),
    }


def _snapshot_faults(rng: Random) -> Iterator[AnyEvent]:
    """Generate faults that affect snapshot chunks and their replies throughout the scenario."""
    only = rng.choice(_MESSAGES)
    late_ms = round(log_uniform(rng, 5, 500), 1)
    if rng.random() < 0.3:
        yield Drops(time=0.5, rate=round(rng.uniform(0.05, 0.5), 2), only=only)
    if rng.random() < 0.4:
        yield Duplicate(time=0.5, rate=round(rng.uniform(0.2, 0.9), 2), max_ms=late_ms, only=only)
    if rng.random() < 0.3:
        yield Delay(time=0.5, rate=round(rng.uniform(0.1, 0.7), 2), min_ms=0.0, max_ms=late_ms, only=only)
    if rng.random() < 0.2:
        yield Reorder(time=0.5, rate=round(rng.uniform(0.05, 0.4), 2), max_ms=round(log_uniform(rng, 5, 100), 1))
    if rng.random() < 0.5:
        rate, max_ms = round(log_uniform(rng, 0.05, 0.9), 2), round(log_uniform(rng, 5, 400), 1)
        yield Slow(time=0.5, rate=rate, max_ms=max_ms, actor=one_of(rng, _SLOW))


def _rounds(rng: Random, cluster: _Cluster) -> Iterator[AnyEvent]:
    at = rng.uniform(0.3, 1.0)
    while at < _LIFETIME_S - 1:
        replica = str(rng.choice(cluster.names))
        back = at + log_uniform(rng, 0.3, 1.5)
        if rng.random() < 0.5:
            yield Flood(time=milliseconds(at - _SOON_S[0]), requests=rng.randint(8, 40))
        yield from _outage(rng, cluster, replica, at, back)
        yield Flood(time=milliseconds(rng.uniform(at, back)), requests=rng.randint(8, 40))
        midst = back + log_uniform(rng, *_SOON_S)
        if rng.random() < 0.6:
            yield Flood(time=milliseconds(rng.uniform(back, midst)), requests=rng.randint(4, 30))
        yield from _fault_during_transfer(rng, cluster, replica, midst)
        at = midst + log_uniform(rng, 0.1, 1.2)
        yield PartEnd(time=milliseconds(at))
        yield Resume(time=milliseconds(at))
        at += log_uniform(rng, 0.02, 0.5)


def _outage(rng: Random, cluster: _Cluster, replica: str, at: float, back: float) -> Iterator[AnyEvent]:
    """Keep one replica, usually a follower, from receiving between `at` and `back`, or wipe its disk."""
    at, back = milliseconds(at), milliseconds(back)
    after_s = milliseconds(back - at)
    kind = one_of(rng, _AWAY_DURABLE if cluster.durable else _AWAY)
    if kind == "dead":
        yield Restart(time=at, replica=replica, after_s=after_s)
    elif kind == "stopped":
        yield Pause(time=at, replica=replica)
        yield Resume(time=back, replica=replica)
    elif kind == "wiped" and cluster.take_spare():
        yield Wipe(time=at, replica=replica, after_s=after_s)
    else:
        yield PartOneway(time=at, replica=replica) if kind == "deaf" else PartLeader(time=at, replica=replica)
        yield PartEnd(time=back)


def _fault_during_transfer(rng: Random, cluster: _Cluster, replica: str, at: float) -> Iterator[AnyEvent]:
    """Isolate, pause, kill or restart the sender of a snapshot, or isolate or restart its receiver.

    The caller ends partitions and pauses before the next follower's outage.
    """
    at = milliseconds(at)
    after_s = milliseconds(log_uniform(rng, 0.01, 0.5))
    match one_of(rng, _MIDST_DURABLE if cluster.durable else _MIDST):
        case "leader cut off":
            yield PartLeader(time=at)
        case "leader stands still":
            yield Pause(time=at)
        case "follower cut off":
            yield PartLeader(time=at, replica=replica)
        case "leader dies" if cluster.take_spare():
            yield KillLeader(time=at)
        case "follower restarts":
            yield Restart(time=at, replica=replica, after_s=after_s)
        case "leader restarts":
            yield Restart(time=at, after_s=after_s)
        case _:
            return
