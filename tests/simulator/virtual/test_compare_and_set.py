"""Random scenarios with cas pass the simulator's checks, and `verify` clears their trails."""

from itertools import count, islice

import pytest

from audit.rules.verify import HELD
from simulator.explore.generation.generator import generate_scenario
from tests.mutants.recorded_trial import recorded
from tests.sizes import sized


@pytest.mark.sweep
@pytest.mark.parametrize("number", range(sized(15)))
def test_random_scenario_with_cas_passes_and_is_verified(number, tmp_path):
    seed = next(islice((seed for seed in count() if generate_scenario(seed).cas), number, None))
    trial = recorded(seed, tmp_path)
    assert (trial.rule, trial.violated, trial.code) == ("", (), HELD)
