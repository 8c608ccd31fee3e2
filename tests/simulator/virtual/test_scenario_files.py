"""The files in `scenarios/`, with each of which the fuzzer has found a fault in the product or in a check."""

from pathlib import Path

import pytest

from simulator.scenarios.loading import load
from simulator.virtual import simulate


@pytest.mark.parametrize(
    "path", sorted(Path(__file__).with_name("scenarios").glob("*.json")), ids=lambda each: each.stem
)
def test_scenario_that_once_failed_passes_every_check(path: Path) -> None:
    config = load(path).config
    played = simulate(config, config.seed)
    assert (played.findings, played.report.not_checked) == ((), ())
