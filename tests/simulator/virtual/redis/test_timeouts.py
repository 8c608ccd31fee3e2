"""Virtual runs with long scripts and clients that time out keep the manual's rules, and their trails replay."""

from itertools import count, islice

import pytest

from simulator.explore.generation.added import FIRST_SEED, added_situation
from simulator.explore.generation.generator import generate_scenario
from simulator.virtual.runner import simulate
from tests.mutants.recorded_trial import verified
from tests.simulator.virtual.scenario_files import play_file
from tests.sizes import sized

SEEDS = list(islice((seed for seed in count(FIRST_SEED) if added_situation(seed) == "timed_out_clients"), sized(25)))


@pytest.mark.parametrize("seed", SEEDS)
def test_no_job_is_lost_and_no_lock_is_kept(seed: int) -> None:
    played = simulate(generate_scenario(seed), seed)
    assert not played.findings
    assert played.faults["client timeouts"]


def test_trail_with_discarded_and_postponed_scripts_replays(tmp_path) -> None:
    result = verified(play_file("client-times-out-soon-after-a-late-login", trails=tmp_path), tmp_path)
    assert (result.checker, result.violated, result.code) == ("", (), 0)
