"""The scenario of `make bench-crash`: the requested number of rounds, of every kind, in a valid configuration."""

from __future__ import annotations

from dataclasses import replace
from itertools import pairwise

import msgspec

from benchmarks.crash import failed_checks, scenario
from simulator.report.verdict import Check
from simulator.scenarios.events import Restart, RestartAll
from simulator.scenarios.limits import problems
from simulator.scenarios.loading import parse
from tests.benchmarks.runs import run


def test_crash_benchmark_scenario_has_the_requested_rounds_of_every_kind() -> None:
    config, kinds = scenario(20, 1)
    assert kinds.total() == 20
    assert set(kinds) == {"the leader", "one", "two", "all"}
    rounds = {round(event.time, 6) for event in config.all_events}
    assert len(rounds) == 20
    assert all(isinstance(event, Restart | RestartAll) for event in config.all_events)


def test_crash_benchmark_scenario_lets_replicas_return_before_the_next_round() -> None:
    config, _ = scenario(20, 3)
    times = sorted({event.time for event in config.all_events})
    assert all(later - earlier > 2.0 for earlier, later in pairwise(times))
    assert config.lifetime - times[-1] > 9.0


def test_crash_benchmark_scenario_is_a_valid_simulator_configuration() -> None:
    config, _ = scenario(20, 1)
    assert list(problems(config)) == []
    assert parse(msgspec.json.encode(config), "crash.json").config == config


def test_crash_benchmark_scenario_depends_only_on_the_seed() -> None:
    assert scenario(20, 1) == scenario(20, 1)
    assert scenario(20, 1) != scenario(20, 2)


def test_crash_benchmark_reports_safety_failures_but_not_unanswered_requests() -> None:
    lost = Check(name="history linearizable", held=False, detail="key k")
    checks = (lost, Check(name="gets answered", held=False, detail="few"))
    assert failed_checks(replace(run(), checks=checks)) == ["history linearizable: key k"]
