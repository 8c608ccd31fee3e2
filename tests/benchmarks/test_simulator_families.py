"""Families: what is run, how often, in which order, and how much shorter in a trial."""

from __future__ import annotations

import pytest

from benchmarks.support.simulator_families import (
    FAMILIES,
    PARTS,
    Family,
    Part,
    chosen,
    failover_families,
    schedule,
    shortened,
)
from simulator.scenarios.limits import problems

FAILOVERS = failover_families({"simulator": 2_400, "cluster": 600})
MESSAGES: tuple[Part, ...] = ("messages",)
ALL = (*FAMILIES, *FAILOVERS)


def named(name: str) -> Family:
    return next(family for family in ALL if family.name == name)


@pytest.mark.parametrize("family", ALL, ids=lambda family: family.name)
def test_simulator_accepts_every_benchmark_scenario_at_full_and_reduced_length(family: Family) -> None:
    assert list(problems(family.config)) == []
    assert list(problems(shortened(family, 5).config)) == []


def test_every_selectable_benchmark_part_has_a_scenario() -> None:
    assert {part for family in ALL for part in family.parts} == set(PARTS)
    assert [family.name for family in chosen(ALL, ("follower", "size"))] == ["kill-follower", "replicas-21"]


def test_message_and_failover_benchmark_scenarios_have_their_targets() -> None:
    assert all((family.messages_below is not None) == ("messages" in family.parts) for family in ALL)
    assert all((family.gap_max_ms is not None) == ("failover" in family.parts) for family in ALL)


def test_failover_benchmark_target_is_twice_the_longest_election_timeout() -> None:
    assert [(family.profile, family.gap_max_ms) for family in FAILOVERS] == [("simulator", 4_800), ("cluster", 1_200)]


def test_benchmark_runs_the_baseline_program_only_for_latency_comparisons() -> None:
    assert named("steady-reads").programs(PARTS) == ("floor", "replica")
    assert named("steady-reads").programs(MESSAGES) == ("replica",)
    assert named("loss-15").programs(PARTS) == ("replica",)


def test_only_benchmark_scenarios_that_kill_a_leader_may_lose_requests() -> None:
    excused = [family.name for family in ALL if family.loses_its_leader]
    assert excused == [
        "loss-15-kill-two-leaders",
        "loss-30-kill-leader",
        "kill-leader",
        "failover-simulator",
        "failover-cluster",
    ]


def test_runs_of_different_benchmark_scenarios_are_interleaved() -> None:
    reads, killed = named("steady-reads"), named("failover-cluster")
    assert [(family.name, seed) for family, seed in schedule((reads, killed), 2, 3)] == [
        ("steady-reads", 1),
        ("failover-cluster", 1),
        ("steady-reads", 2),
        ("failover-cluster", 2),
        ("failover-cluster", 3),
    ]


def test_shortened_benchmark_run_scales_its_requests_and_events() -> None:
    shorter = shortened(named("two-hard-partitions"), 15)
    assert (shorter.config.lifetime, shorter.config.requests) == (15, 150)
    assert [event.time for event in shorter.config.events] == [3, 6, 9, 12]
    assert not shorter.whole


def test_short_benchmark_run_is_not_shortened_further() -> None:
    assert shortened(named("steady-reads"), 30) == named("steady-reads")
    assert shortened(named("failover-cluster"), 5) == named("failover-cluster")
