"""Scenarios in which lagging followers get the snapshot although the log is retained (`snapshot_lag_bytes`)."""

from itertools import count, islice

import pytest
from msgspec.structs import replace

from simulator.explore.generation.generator import generate_scenario, situation
from simulator.virtual import simulate
from tests.sizes import sized

pytestmark = pytest.mark.sweep

ENVIRONMENT = {"RAFT_SNAPSHOT_LAG_BYTES": "1", "RAFT_SNAPSHOT_MARGIN": "10000", "RAFT_SNAPSHOT_ENTRIES": "5"}


@pytest.mark.parametrize("name", ["members", "redis", "laggards"])
@pytest.mark.parametrize("number", range(sized(10, sample=1)))
def test_scenario_violates_no_rule_if_the_snapshot_is_preferred_to_a_longer_log(name, number):
    seed = next(islice((seed for seed in count() if situation(seed) == name), number, None))
    config = generate_scenario(seed)
    assert simulate(replace(config, environment={**config.environment, **ENVIRONMENT}), seed).findings == ()
