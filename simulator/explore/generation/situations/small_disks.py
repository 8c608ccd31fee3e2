"""Situation `small_disks`: a snapshot transfer stalls, while clients overwrite a few values on small disks.

The leader holds its snapshot's changes back and keeps its log. It must merge those changes to bound its memory, and
give the follower up before the disk is full.
"""

from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import AnyEvent, Drops, HandOver, Heal, Restart, Resume

_LIFETIME_S: Final = 10.0
_VALUE_SIZE: Final = 1000


def small_disks(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario. Either the disk's reserve limits the kept log, or the rule for a log beyond its margin."""
    has_many_keys = rng.random() < 0.4  # only a merge of several steps then frees memory, and it needs disk space
    has_small_margin = has_many_keys or rng.random() < 0.5
    keys = rng.randint(6, 10) if has_many_keys else rng.randint(1, 3)
    disk_bytes = rng.randint(70, 130) if has_many_keys else rng.randint(25, 50)
    down_at, healed_at = milliseconds(rng.uniform(0.3, 1)), milliseconds(rng.uniform(5, _LIFETIME_S - 0.1))
    events: list[AnyEvent] = [
        Drops(time=down_at, rate=rng.choice((0.9, 1.0, 1.0)), only="install_snapshot"),
        Restart(time=down_at, replica="follower", after_s=milliseconds(rng.uniform(0.5, 1.5))),
        Drops(time=healed_at, rate=0.0),
    ]
    if rng.random() < 0.3:
        at = milliseconds(rng.uniform(3, _LIFETIME_S - 1))
        events.append(rng.choice((HandOver(time=at), Restart(time=at, replica="leader", after_s=0.3))))
    return Config(
        lifetime=_LIFETIME_S,
        replicas=3,
        requests=200,
        mix=0.05,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        shared_keys=keys,
        value_size=_VALUE_SIZE,
        durable=True,
        environment={
            "RAFT_THRIFTY": "0",
            "RAFT_SNAPSHOT_ENTRIES": "3",
            "RAFT_SNAPSHOT_MARGIN": "2",
            "RAFT_SNAPSHOT_PART_BYTES": "500",
            "RAFT_SNAPSHOT_WINDOW_BYTES": str(rng.choice((1000, 2000))),
            **({"RAFT_SNAPSHOT_MARGIN_BYTES": str(5 * _VALUE_SIZE)} if has_small_margin else {}),
        },
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 5), 3))),
        extra_events=(*sorted(events, key=lambda each: each.time), Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
        redis=Redis(clients=6, pipeline=1, transactions=0.0, rewrites=50.0, disk_bytes=disk_bytes * _VALUE_SIZE),
    )
