"""Choice of whether a generated scenario breaks ties between pre-candidates, as the server does."""

from random import Random
from typing import Final

from msgspec.structs import replace

from simulator.scenarios.config import Config

_SHARE: Final = 0.2
"""Share of scenarios with the tie-break. It is small, because many bugs show only after a split vote."""


def with_tie_break(seed: int, config: Config) -> Config:
    """Return `config` unchanged, or with the tie-break. The choice changes nothing else that the seed generates."""
    if Random(f"{seed}/tie_break").random() >= _SHARE:
        return config
    return replace(config, environment={**config.environment, "RAFT_TIE_BREAK": "1"})
