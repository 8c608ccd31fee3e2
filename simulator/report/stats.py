"""Latency percentiles, and grading of a run's metrics into tiers (bonus, full, partial, none)."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

from simulator.scenarios.config import Benchmarks, Thresholds

Tier: TypeAlias = Literal["bonus", "full", "partial", "none"]
_TIERS: Final[tuple[Tier, Tier, Tier]] = ("bonus", "full", "partial")


@dataclass(frozen=True, slots=True, kw_only=True)
class Benchmark:
    """One graded metric; `tier` is None if the configuration has no thresholds for it.

    `value` is None if there was nothing to measure, which is graded as tier `none`.

    `name` is its key in the scenario's `benchmarks`, and `thresholds` are the limits of the tiers `bonus`, `full` and
    `partial`.
    """

    name: str
    value: float | None
    thresholds: Thresholds | None
    tier: Tier | None


@dataclass(frozen=True, slots=True, kw_only=True)
class Latency:
    """Latency distribution in milliseconds over `count` samples; all values are 0 if there are no samples.

    `median_ms`, `p90_ms` and `p99_ms` are the percentiles 50, 90 and 99, and `max_ms` is the highest sample.
    """

    count: int
    median_ms: float
    p90_ms: float
    p99_ms: float
    max_ms: float


def tier_of(value: float | None, thresholds: Thresholds) -> Tier:
    """Return the best tier whose threshold `value` does not exceed."""
    if value is None:
        return "none"
    for tier, threshold in zip(_TIERS, thresholds, strict=True):
        if value <= threshold:
            return tier
    return "none"


def percentile(ordered: Sequence[float], fraction: float) -> float:
    """Return the nearest-rank percentile of sorted values, for a `fraction` from 0 to 1; 0 if there are none."""
    if not ordered:
        return 0.0
    return ordered[max(0, math.ceil(fraction * len(ordered)) - 1)]


def median(ordered: Sequence[float]) -> float:
    """Return the median of sorted values; 0 if there are none."""
    middle = len(ordered) // 2
    if len(ordered) % 2:
        return ordered[middle]
    return (ordered[middle - 1] + ordered[middle]) / 2 if ordered else 0.0


def latency_of(durations_s: Iterable[float]) -> Latency:
    """Compute the latency distribution of durations given in seconds."""
    ordered = sorted(duration * 1000 for duration in durations_s)
    return Latency(
        count=len(ordered),
        median_ms=median(ordered),
        p90_ms=percentile(ordered, 0.9),
        p99_ms=percentile(ordered, 0.99),
        max_ms=ordered[-1] if ordered else 0.0,
    )


def benchmarks_of(
    asked: Benchmarks, *, total_msgs: int, failures: int, duplicates: int, median_latency_s: float | None
) -> tuple[Benchmark, ...]:
    """Grade message count, failures, duplicates and median latency against the configured thresholds."""
    figures = (
        ("total_msgs", float(total_msgs), asked.total_msgs),
        ("failures", float(failures), asked.failures),
        ("duplicates", float(duplicates), asked.duplicates),
        ("median_latency", median_latency_s, asked.median_latency),
    )
    return tuple(
        Benchmark(
            name=name,
            value=value,
            thresholds=thresholds,
            tier=None if thresholds is None else tier_of(value, thresholds),
        )
        for name, value, thresholds in figures
    )
