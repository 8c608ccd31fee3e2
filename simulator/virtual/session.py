"""Virtual runs for the command line: a failed run is repeated with recording on, to produce its trails."""

from collections.abc import Callable
from pathlib import Path

from simulator.report.report import Report
from simulator.scenarios.config import Config
from simulator.virtual.runner import simulate


def simulate_with_trails(
    config: Config, seed: int, *, scenario: str, always: bool, new_trails: Callable[[], Path]
) -> tuple[Report, Path | None]:
    """Run a configuration, and return its report and trail directory (None unless `always` or the run failed).

    A failed run is repeated to record the trails; the repeat is identical, because runs are deterministic.
    """
    trails = new_trails() if always else None
    report = simulate(config, seed, scenario=scenario, trails=trails).report
    if trails is None and not report.passed:
        trails = new_trails()
        report = simulate(config, seed, scenario=scenario, trails=trails).report
    return report, trails
