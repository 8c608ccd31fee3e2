"""Inline hashes, which some scenarios with hashes get: from the start, or by an upgrade in the middle."""

from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.explore.generation.sampling import milliseconds
from simulator.explore.generation.situations.large_strings import large_strings
from simulator.explore.generation.situations.streams import keeps_disks
from simulator.scenarios.config import Config
from simulator.scenarios.events import ChangeMembers

_SHARE: Final = 0.4
_SALT: Final = 804
"""Arbitrary salt of the random choice, picked so that the seeds in `tests/mutants/seeds.json` keep their scenarios."""
_UPGRADED: Final = 0.4
"""Share of those with membership changes that get the faults of `large_strings`, whose upgrade nearly always works."""


def with_inline_hashes(seed: int, config: Config) -> Config:
    """Return `config` unchanged, or with requests that cross the bounds of inline hashes."""
    rng, redis = Random(f"{seed}/inline hashes {_SALT}"), config.redis
    if rng.random() >= _SHARE or redis is None or not (redis.members and keeps_disks(config)):
        return config
    if config.founders and rng.random() < _UPGRADED:
        config = large_strings(seed, config)
        events = (*config.extra_events, ChangeMembers(time=milliseconds(rng.uniform(2.5, 4)), change="upgrade"))
        config = replace(config, value_size=32, extra_events=tuple(sorted(events, key=lambda each: each.time)))
    percent = 60.0 if config.is_upgraded else 30.0  # in floods, more would overwhelm the linearizability checker
    return replace(config, redis=replace(redis, inline_hashes=percent))
