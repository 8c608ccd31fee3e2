"""Situation `hard_names`: names in any script, with control characters and invalid UTF-8, survive restarts."""

from random import Random

from msgspec.structs import replace

from simulator.explore.generation.situations.inline_collections import inline_collections
from simulator.scenarios.config import Config, Redis, Tests


def hard_names(rng: Random, /, *, start_wait: float, end_wait: float, max_packets: int, tests: Tests) -> Config:
    """Generate the scenario, with the snapshots, restarts and upgrades of `inline_collections`."""
    config = inline_collections(rng, start_wait=start_wait, end_wait=end_wait, max_packets=max_packets, tests=tests)
    return replace(config, requests=20, redis=Redis(clients=2, inline_collections=50.0, hard_names=10.0))
