"""Situation `older_copies`: all nodes but one are put back to older copies of their disks, as after a failed upgrade.

The new leader then offers the remaining node entries, or a snapshot, that would replace what it knows to be committed.
"""

from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import Heal, Restart, Resume

_LIFETIME_S: Final = 6.0


def older_copies(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario. Restarts of the leader make the lost entries span several terms."""
    times = sorted(milliseconds(rng.uniform(0, _LIFETIME_S - 1)) for _ in range(rng.choice((0, 0, 1, 2))))
    restarts = (Restart(time=at, replica="leader", after_s=0.3) for at in times)
    snapshots = {"RAFT_SNAPSHOT_ENTRIES": str(rng.choice((3, 10, 20))), "RAFT_SNAPSHOT_MARGIN": "2"}
    return Config(
        lifetime=_LIFETIME_S,
        replicas=rng.choice((3, 3, 5)),
        requests=80,
        mix=0.2,
        start_wait=start_wait,
        end_wait=end_wait,
        max_packets=max_packets,
        shared_keys=5,
        durable=True,
        environment=snapshots if rng.random() < 0.6 else {},
        virtual=Virtual(older_copies_at=milliseconds(rng.uniform(_LIFETIME_S / 2, _LIFETIME_S))),
        extra_events=(*restarts, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
        redis=Redis(clients=3, pipeline=1, transactions=0.0),
    )
