"""The work per command of a pipeline through a proxy, in it and in the nodes, does not grow with the length."""

import pytest

from tests.client_failover.virtual_proxy import Setup
from tests.linearizability.effort import Effort
from tests.pipeline_mixes import MIXES


@pytest.mark.parametrize("mix", MIXES)
def test_work_per_command_does_not_grow_with_the_length_of_a_mixed_pipeline(mix):
    (client,) = Setup().clients(1, "SET a 1")
    costs = []
    for count in (40, 400, 1600):
        requests = [line.split() for line in MIXES[mix](count)]
        with Effort() as effort:
            client.submit(*requests)
            client.take(len(requests))
        costs.append(effort.calls / len(requests))
    assert costs[1] <= 1.3 * costs[0]
    assert costs[2] <= 1.3 * costs[1]
