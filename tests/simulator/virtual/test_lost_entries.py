"""A restarted replica without a disk has lost its entries, and its leader detects that."""

import pytest

from simulator.scenarios.config import Config
from simulator.scenarios.events import Restart
from simulator.virtual import simulate
from tests.sizes import sized

CONFIG = Config(
    lifetime=6.0,
    replicas=3,
    requests=100,
    mix=0.2,
    shared_keys=20,
    extra_events=(Restart(time=2.0, replica="follower", after_s=0.5),),
)


@pytest.mark.parametrize("seed", range(sized(4)))
def test_follower_restarted_with_an_empty_log_is_repaired_in_the_same_term(seed: int) -> None:
    run = simulate(CONFIG, seed)
    assert run.findings == ()
    assert run.events["follower.lost_entries"] == 1
    assert len(run.report.leaders) == 1
