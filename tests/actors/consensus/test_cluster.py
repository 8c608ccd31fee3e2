"""Whole clusters under a random scheduler and an unreliable network: safe at every step, and live afterwards."""

import os
from typing import Final

import pytest

from tests.actors.consensus.random_run import RandomRun
from tests.sizes import sized

SEEDS: Final = range(int(os.environ.get("CLUSTER_SEEDS", sized(40))))


EVENTS: Final[dict[int, tuple[int, int]]] = {}
"""For each seed that was run: the number of terms with a committed entry, and of writes known to be applied."""


def run_with_faults(seed: int) -> RandomRun:
    """Return the run of a seed, up to the end of its faults."""
    run = RandomRun(seed)
    run.inject_faults()
    EVENTS[seed] = (len({entry.term for entry in run.cluster.monitor.entries}), run.clients.known())
    return run


@pytest.mark.parametrize("seed", SEEDS)
def test_cluster_is_safe_at_every_step_and_live_once_faults_end(seed: int) -> None:
    """Scenarios 3 to 17, 35 to 37 and 40, at random: Raft Figure 3 always holds, and every request gets a reply."""
    run = run_with_faults(seed)
    run.settle()
    assert run.clients.waiting() == []
    run.check_final_state()


@pytest.mark.sweep
@pytest.mark.repeat
def test_random_raft_cluster_simulations_include_leader_changes_and_completed_writes() -> None:
    """A run in which nothing happens could not fail."""
    for seed in range(10):
        if seed not in EVENTS:
            run_with_faults(seed)
    assert sum(EVENTS[seed][0] for seed in range(10)) >= 30
    assert sum(EVENTS[seed][1] for seed in range(10)) >= 300


@pytest.mark.sweep
def test_simulated_raft_cluster_run_is_determined_by_its_seed() -> None:
    """A failure can be reproduced from its seed."""

    def final_state(seed: int) -> object:
        run = RandomRun(seed)
        run.inject_faults()
        states = [node.consensus._state for node in run.cluster.nodes.values()]
        return [(state.term, state.role, state.log.last_index, state.log.commit_index, state.now) for state in states]

    assert final_state(7) == final_state(7) != final_state(8)
