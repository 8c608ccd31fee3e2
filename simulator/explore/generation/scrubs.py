"""Scrubs and comparisons of the data, which half of the scenarios with Redis clients get."""

from random import Random

from msgspec.structs import replace

from simulator.explore.generation.faults import PERMANENT
from simulator.explore.generation.sampling import milliseconds
from simulator.scenarios.config import Config
from simulator.scenarios.events import DiskFlip
from simulator.scenarios.ids import replica_ids


def with_scrubs(seed: int, config: Config, *, may_damage: bool) -> Config:
    """Return `config` unchanged, or with scrubs. The choice changes nothing else that the seed generates.

    With `may_damage`, a bit is flipped if the cluster can spare it: a restart before the repair loses the node.
    """
    rng = Random(f"{seed}/scrubs")
    if config.redis is None or config.redis.control or rng.random() < 0.5:
        return config
    config = replace(config, redis=replace(config.redis, scrub_s=rng.choice((0.05, 0.1, 0.25))))
    can_spare = config.replicas >= 3 and not any(isinstance(each, PERMANENT) for each in config.all_events)
    if not (may_damage and config.durable and can_spare):
        return config
    at, replica = milliseconds(rng.uniform(0.2, 0.8) * config.lifetime), rng.choice(replica_ids(config.replicas))
    events = (*config.extra_events, DiskFlip(time=at, replica=replica))
    return replace(config, extra_events=tuple(sorted(events, key=lambda each: each.time)))
