"""Figures: percentiles and tiers."""

import pytest

from simulator.report.stats import benchmarks_of, latency_of, median, percentile, tier_of
from simulator.scenarios.config import Benchmarks


@pytest.mark.parametrize(
    ("value", "tier"),
    [(0, "bonus"), (10, "bonus"), (10.1, "full"), (20, "full"), (30, "partial"), (30.1, "none")],
)
def test_simulator_grades_a_metric_by_the_first_threshold_that_it_does_not_exceed(value: float, tier: str) -> None:
    assert tier_of(value, (10, 20, 30)) == tier


def test_median_of_an_even_number_of_values_is_between_the_two_in_the_middle() -> None:
    assert median([1, 2, 4, 9]) == 3
    assert median([1, 2, 9]) == 2
    assert median([]) == 0


def test_percentile_is_one_of_the_measured_values() -> None:
    values = [float(number) for number in range(1, 101)]
    assert percentile(values, 0.99) == 99
    assert percentile(values, 1.0) == 100
    assert percentile([5.0], 0.5) == 5
    assert percentile([], 0.5) == 0


def test_simulator_reports_latency_in_milliseconds() -> None:
    latency = latency_of([0.002, 0.001, 0.003])
    assert (latency.count, latency.median_ms, latency.max_ms) == (3, 2.0, 3.0)


def test_simulator_reports_a_metric_without_thresholds_but_does_not_grade_it() -> None:
    graded = benchmarks_of(
        Benchmarks(total_msgs=(100, 200, 300)), total_msgs=150, failures=2, duplicates=0, median_latency_s=0.001
    )
    assert [(each.name, each.value, each.tier) for each in graded] == [
        ("total_msgs", 150, "full"),
        ("failures", 2, None),
        ("duplicates", 0, None),
        ("median_latency", 0.001, None),
    ]


def test_simulator_gives_an_unmeasured_metric_no_grade() -> None:
    asked = Benchmarks(median_latency=(0.001, 0.005, 0.05))
    graded = benchmarks_of(asked, total_msgs=0, failures=0, duplicates=0, median_latency_s=None)
    assert (graded[-1].value, graded[-1].tier) == (None, "none")
