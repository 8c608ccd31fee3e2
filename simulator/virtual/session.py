"""Playing a run for the command in virtual time: again for its trails, where they are only wanted if it fails."""

from collections.abc import Callable
from pathlib import Path

from simulator.report.report import Report
from simulator.scenarios.config import Config
from simulator.virtual.runner import simulate


def simulate_with_trails(
    config: Config, seed: int, *, scenario: str, always: bool, new_trails: Callable[[], Path]
) -> tuple[Report, Path | None]:
    """Play a run; its report, and the directory of its trails: there is one `always`, or when it fails.

    A run that fails is played again for them, and is the same one.
    """
    trails = new_trails() if always else None
    report = simulate(config, seed, scenario=scenario, trails=trails).report
    if trails is None and not report.passed:
        trails = new_trails()
        report = simulate(config, seed, scenario=scenario, trails=trails).report
    return report, trails
