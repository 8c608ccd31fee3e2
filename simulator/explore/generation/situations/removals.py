"""Situation `removals`: data differs while nodes are down, and then the operator asks to remove a correct node.

Of three nodes, one returns after it was outvoted. Of five, two need a snapshot that a dispute holds back. Either way,
the removal would leave a majority that cannot store it.
"""

from collections.abc import Iterator
from random import Random
from typing import Final

from simulator.explore.generation.sampling import milliseconds
from simulator.explore.generation.situations.control import END_WAIT_S, ENVIRONMENT
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import AnyEvent, Heal, Restart, Resume

_LIFETIME_S: Final = 15.0


def removals(rng: Random, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario."""
    replicas = rng.choice((3, 3, 5))
    events = _late_return(rng) if replicas == 3 else _two_lag(rng)
    return Config(
        lifetime=_LIFETIME_S,
        replicas=replicas,
        founders=replicas,
        requests=120 if replicas == 3 else 40,
        mix=0.1,
        start_wait=start_wait,
        end_wait=max(end_wait, END_WAIT_S),
        max_packets=max_packets,
        shared_keys=3,
        durable=True,
        environment={**ENVIRONMENT, "RAFT_SNAPSHOT_MARGIN": "36" if replicas == 3 else "0"},
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 10), 3))),
        extra_events=(*events, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
        redis=Redis(clients=3, pipeline=1, transactions=0.0, control=True, wrong_data=1, removes_correct_node=True),
    )


def _late_return(rng: Random) -> Iterator[AnyEvent]:
    """Let two nodes compare alone, and stop the wrong one until the third has decided and the log has moved on."""
    back_at = milliseconds(rng.uniform(3.5, 4.5))
    yield Restart(time=0.0, replica="0002", after_s=back_at)
    yield Restart(time=back_at, replica="0000", after_s=milliseconds(rng.uniform(5, 10)))


def _two_lag(rng: Random) -> Iterator[AnyEvent]:
    for replica in ("0003", "0004"):
        yield Restart(time=0.0, replica=replica, after_s=milliseconds(rng.uniform(3.5, 6)))
