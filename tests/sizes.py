"""Sizes of sweeps and property tests: a sample by default, the full size with `SOAK=1`, a multiple with `SOAK=N`."""

import math
import os
from collections.abc import Iterable
from itertools import islice
from typing import Final

SOAK: Final = int(os.environ.get("SOAK") or 0)
"""The multiple of the full size to run; 0 selects the sample."""


def sized(full: int, *, sample: int | None = None) -> int:
    """The number of seeds, examples or rounds to run. The sample is a tenth of `full` unless given."""
    if SOAK:
        return full * SOAK
    return math.ceil(full / 10) if sample is None else sample


def sampled[T](cases: Iterable[T], *, every: int) -> list[T]:
    """All cases of an exhaustive sweep in a soak run, otherwise one in `every`."""
    return list(islice(cases, 0, None, 1 if SOAK else every))
