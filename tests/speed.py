"""Helpers that keep the speed of the machine out of the verdicts of tests."""

import time
from functools import cache
from typing import Final

from hypothesis import HealthCheck

WITH_FIXTURES: Final = (HealthCheck.function_scoped_fixture, HealthCheck.too_slow)
"""Health checks to suppress in a property test with fixtures. A test's own list replaces that of the profile."""

_REFERENCE_S: Final = 0.01
"""CPU time of the reference loop up to which a bound applies as it is written."""


@cache
def _slowness() -> float:
    began = time.thread_time()
    sum(number % 7 for number in range(200_000))
    return max(1.0, (time.thread_time() - began) / _REFERENCE_S)


def scaled(bound_s: float) -> float:
    """A bound on CPU time, raised by the factor by which this machine is slower than the reference."""
    return bound_s * _slowness()
