"""Situations in which a node returns to a cluster that has lost its majority, while the control actors run."""

from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import milliseconds
from simulator.explore.generation.situations.control import END_WAIT_S, ENVIRONMENT
from simulator.scenarios.config import Config, Redis, Tests, Virtual
from simulator.scenarios.events import AnyEvent, Heal, Pause, Restart, Resume

_LIFETIME_S: Final = 15.0
_CLIENTS: Final = Redis(clients=3, pipeline=1, transactions=0.0, control=True)


def resumed_leaders(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Pause the leader and stop all followers but one. The leader resumes first, and still believes that it leads."""
    replicas, at = rng.choice((4, 5)), milliseconds(rng.uniform(1, 4))
    resumed_at = milliseconds(at + rng.uniform(4, 7))
    stop = Restart(time=at, replica="follower", after_s=milliseconds(resumed_at - at + rng.uniform(2, 3.5)))
    events: tuple[AnyEvent, ...] = (*[stop] * (replicas - 2), Pause(time=at), Resume(time=resumed_at))
    config = _scenario(rng, events, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests)
    return replace(config, replicas=replicas, founders=replicas, requests=30)


def needed_outvoted(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Let a disputed node miss its verdict, and return when a correct one is down, so that it is offered a snapshot."""
    left_at, away_s = milliseconds(rng.uniform(3.5, 4.5)), milliseconds(rng.uniform(6, 7.5))
    stopped_at = milliseconds(left_at + away_s - rng.uniform(0.05, 0.5))
    events = (
        Restart(time=0.0, replica="0002", after_s=left_at),
        Restart(time=left_at, replica="0000", after_s=away_s),
        Restart(time=stopped_at, replica=rng.choice(("0001", "0002")), after_s=milliseconds(rng.uniform(2, 3))),
    )
    config = _scenario(rng, events, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests)
    return replace(config, redis=replace(_CLIENTS, wrong_data=1, removes_correct_node=True))  # 0000 is wrong at once


def _scenario(
    rng: Random, events: tuple[AnyEvent, ...], *, start_wait: float, end_wait: float, max_packets: int, tests: Tests
) -> Config:
    return Config(
        lifetime=_LIFETIME_S,
        replicas=3,
        founders=3,
        requests=120,
        mix=0.1,
        start_wait=start_wait,
        end_wait=max(end_wait, END_WAIT_S),
        max_packets=max_packets,
        shared_keys=3,
        durable=True,
        environment={**ENVIRONMENT, "RAFT_SNAPSHOT_MARGIN": "36"},
        virtual=Virtual(latency_ms=(0.3, round(rng.uniform(1, 10), 3))),
        extra_events=(*events, Heal(time=_LIFETIME_S), Resume(time=_LIFETIME_S)),
        tests=tests,
        redis=_CLIENTS,
    )
