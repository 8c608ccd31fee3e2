"""Situation `libraries`: functions keep a variable, while calls are aborted, code is reloaded and leaders change."""

from random import Random

from msgspec.structs import replace

from simulator.explore.generation.sampling import milliseconds
from simulator.explore.generation.situations.object_timers import object_timers
from simulator.scenarios.config import Config, Redis, Tests
from simulator.scenarios.events import HandOver


def libraries(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario. It has no faults, those of `object_timers`, or handovers, by which a leader returns."""
    config = object_timers(rng, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests)
    handovers = tuple(HandOver(time=milliseconds(second + rng.random() / 2)) for second in range(1, 7))
    events = rng.choice(((), config.extra_events, handovers))
    return replace(config, redis=Redis(clients=2, function_calls=8.0), extra_events=events)
