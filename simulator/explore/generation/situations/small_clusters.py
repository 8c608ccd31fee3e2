"""Scenarios in which a cluster of one or two nodes serves steady load from Redis clients, without any fault.

A single node receives no heartbeat replies, and a leader of two depends on every reply of its only follower.
"""

from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.machines import machines, snapshot_settings
from simulator.explore.generation.sampling import one_of
from simulator.scenarios.config import Config, Redis, Tests
from simulator.scenarios.events import Heal, Resume

_SHARE: Final = 0.012
_LIFETIME_S: Final = 6.0
_REPLICAS: Final = 3
"""The fewest replicas that a scenario may configure; only its initial members are started."""


def is_small_cluster(seed: int) -> bool:
    """Return True if the seed gets a small cluster. A separate generator decides, so other seeds are unaffected."""
    return Random(f"{seed}/is small cluster").random() < _SHARE


def small_cluster(seed: int, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate a fault-free scenario for one or two nodes.

    Many have only writes: a read also tells the consensus actor the current time, which could hide a missed update.
    """
    rng = Random(f"{seed}/small cluster")
    hardware = machines(rng)
    mix = one_of(rng, {0.0: 3, 0.1: 1, 0.5: 1})
    return Config(
        lifetime=_LIFETIME_S,
        replicas=_REPLICAS,
        founders=one_of(rng, {1: 1, 2: 1}),
        requests=rng.randint(200, 400),
        mix=mix,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        shared_keys=20,
        durable=True,
        environment={**hardware.environment, **dict(snapshot_settings(rng))},
        virtual=replace(hardware.virtual, haste=0.0),
        extra_events=(Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        redis=Redis(clients=one_of(rng, {2: 1, 6: 2}), pipeline=one_of(rng, {1: 2, 4: 1}), transactions=20 * mix),
        tests=tests,
    )
