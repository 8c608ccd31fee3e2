"""Situation `bursts`: many clients at once read the time and draw random numbers, also while leaders change."""

from random import Random

from msgspec.structs import replace

from simulator.explore.generation.situations.object_timers import object_timers
from simulator.scenarios.config import Config, Redis, Tests


def bursts(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario. Half have the faults of `object_timers`, and the clocks of a third are stepped."""
    config = object_timers(rng, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests)
    redis = Redis(clients=2, bursts=3.0, dates_apart_s=rng.choice((0.0, 0.0, 2.0)), work_ms=rng.choice((0.0, 0.2)))
    events = config.extra_events if rng.random() < 0.5 else ()
    return replace(config, redis=redis, extra_events=events, virtual=replace(config.virtual, clocks="exact"))
