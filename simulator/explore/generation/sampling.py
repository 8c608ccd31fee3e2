"""Random sampling helpers. Values are rounded so that a scenario is readable as a configuration file."""

import math
from collections.abc import Mapping
from random import Random


def one_of[T](rng: Random, weights: Mapping[T, int]) -> T:
    """Choose a key of `weights`, with probability proportional to its weight."""
    return rng.choices(tuple(weights), tuple(weights.values()))[0]


def log_uniform(rng: Random, low: float, high: float) -> float:
    """Sample between two positive bounds, with each order of magnitude equally likely.

    The result is rounded to nine digits, so that it does not depend on the platform's logarithm.
    """
    return float(f"{math.exp(rng.uniform(math.log(low), math.log(high))):.9g}")


def milliseconds(seconds: float) -> float:
    """Round seconds to whole milliseconds."""
    return round(seconds, 3)
