"""Choice of whether a generated scenario saves work as the server does: hedged replication, and fuller batches."""

from __future__ import annotations

from random import Random
from typing import Final

from msgspec.structs import replace

from actors.settings import settings_from
from simulator.scenarios.config import Config

_SHARE: Final = 0.4
"""Share of the eligible scenarios that get the settings: those with Redis clients, or without thrifty replication."""


def with_batching(seed: int, config: Config) -> Config:
    """Return `config` unchanged, or with hedged replication, a wait before batches, and other snapshot steps.

    The intervals are often longer than the server's, because simulated requests are further apart. The choice has its
    own random generator, so it changes nothing else that the seed generates.
    """
    rng = Random(f"{seed}/batching")
    if rng.random() >= _SHARE or (config.redis is None and settings_from(config.environment).thrifty):
        return config
    settings = {
        "RAFT_THRIFTY": 0,
        "RAFT_HEDGE_MS": rng.choice((10, 40, 150)),
        "RAFT_BATCH_WAIT_MS": rng.choice((0, 1, 5, 20)),
        "RAFT_SNAPSHOT_RECORDS": rng.choice((5, 50, 2000)),
    }
    return replace(config, environment={**config.environment, **{name: str(each) for name, each in settings.items()}})
