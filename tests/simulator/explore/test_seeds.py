"""A campaign small enough for every test run: random scenarios violate no rule."""

import os
from collections.abc import Mapping
from typing import Final

import pytest

from simulator.explore.generation.generator import generate_scenario
from simulator.virtual import Finding, simulate
from tests.sizes import sized

pytestmark = pytest.mark.sweep

SEEDS: Final = range(int(os.environ.get("EXPLORE_SEEDS", sized(200, sample=20))))
EVENTS: Final[dict[int, Mapping[str, int]]] = {}
"""The event counts of each scenario that has run."""


def findings_of(seed: int) -> tuple[Finding, ...]:
    """Run the scenario of a seed, and return its findings."""
    played = simulate(generate_scenario(seed), seed)
    EVENTS[seed] = played.events
    return played.findings


@pytest.mark.parametrize("seed", SEEDS)
def test_fuzzer_scenario_violates_no_raft_invariant(seed: int) -> None:
    """Raft's Figure 3 holds after every step, replies are correct, and the cluster converges when it can."""
    findings = findings_of(seed)
    assert not findings, f"{findings[0]}: typed-raft simulate --virtual random --seed {seed}"


def test_fuzzer_scenarios_include_elections_conflicts_and_served_requests() -> None:
    """A test that nothing happens in could not fail: leaders change, logs conflict, reads and writes get through."""
    for seed in range(20):
        if seed not in EVENTS:
            findings_of(seed)
    events = [EVENTS[seed] for seed in range(20)]
    assert sum(each.get("role.changed: elected", 0) for each in events) >= 25
    assert sum(each.get("log.truncated", 0) for each in events) >= 1
    assert sum(each.get("request.answered: ok", 0) for each in events) >= 1000
