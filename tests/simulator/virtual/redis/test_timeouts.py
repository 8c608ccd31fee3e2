"""Virtual runs with long scripts and clients that time out keep the manual's rules, and their trails replay."""

from itertools import count, islice

import pytest

from simulator.explore.generation.added import FIRST_SEED, added_situation
from simulator.explore.generation.generator import generate_scenario
from simulator.virtual.runner import simulate
from tests.mutants.recorded_trial import recorded
from tests.sizes import sized

SEEDS = list(islice((seed for seed in count(FIRST_SEED) if added_situation(seed) == "timed_out_clients"), sized(25)))

LATE_LOGIN = 101214
"""A new connection's login is confirmed between two stalls, and its client times out soon afterwards."""

PLACEHOLDER = 308330122
"""A script of a client without a history is resent as a placeholder."""

UNREAD_ERROR = 61006322
"""A pipeline's first command fails with its leader after the client has left, and the second executes."""

SHORT_SCRIPTS = 308332263
"""Five scripts of 0.4 s share a batch, and clients leave while it runs."""


@pytest.mark.parametrize("seed", sorted({*SEEDS, LATE_LOGIN, UNREAD_ERROR, SHORT_SCRIPTS, PLACEHOLDER}))
def test_no_job_is_lost_and_no_lock_is_kept(seed: int) -> None:
    played = simulate(generate_scenario(seed), seed)
    assert not played.findings
    assert played.faults["client timeouts"]


def test_trail_with_discarded_and_postponed_scripts_replays(tmp_path) -> None:
    result = recorded(LATE_LOGIN, tmp_path)
    assert (result.checker, result.violated, result.code) == ("", (), 0)
