"""Crashes, resets and partitions with the server's `stream_timeout_ms`, which no generated scenario sets."""

from itertools import count, islice

import pytest
from msgspec.structs import replace

from simulator.explore.generation.generator import generate_scenario, situation
from simulator.explore.generation.situations.closed_connections import CLOSED_CONNECTIONS
from simulator.virtual import simulate
from tests.sizes import sized

pytestmark = pytest.mark.sweep


@pytest.mark.parametrize("name", CLOSED_CONNECTIONS)
@pytest.mark.parametrize("number", range(sized(10, sample=1)))
def test_scenario_violates_no_rule_if_entries_are_resent_only_after_a_reported_loss_or_a_long_wait(name, number):
    seed = next(islice((seed for seed in count() if situation(seed) == name), number, None))
    config = generate_scenario(seed)
    played = simulate(replace(config, environment={**config.environment, "RAFT_STREAM_TIMEOUT_MS": "1000"}), seed)
    assert played.findings == ()
