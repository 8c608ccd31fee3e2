"""The benchmark command without real runs: the requested families are run and evaluated."""

from __future__ import annotations

from benchmarks.simulator import evaluate, families_for
from benchmarks.support.simulator_options import parse
from tests.benchmarks.runs import run, turns


def test_failover_benchmark_covers_every_settings_profile() -> None:
    families = families_for(parse(["--only", "failover"], ""))
    assert [(family.profile, family.gap_max_ms) for family in families] == [("simulator", 4_800), ("cluster", 1_200)]


def test_benchmark_seconds_option_shortens_long_runs() -> None:
    families = families_for(parse(["--seconds", "5", "--only", "follower"], ""))
    assert [family.config.lifetime for family in families] == [5]


def test_benchmark_scenario_is_evaluated_on_its_own_runs_only() -> None:
    options = parse(["--only", "follower,size"], "")
    results = evaluate(
        families_for(options),
        turns(run(max_ms=300.0), family="kill-follower") + turns(run(max_ms=999.0), family="replicas-21"),
        options,
    )
    assert [(verdict.family, verdict.measured) for verdict in results if verdict.held is False] == [
        ("kill-follower", "300 ms")
    ]
