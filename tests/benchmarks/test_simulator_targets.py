"""Benchmark targets: what is measured over several runs, and when a target is met."""

from __future__ import annotations

import pytest

from benchmarks.support.simulator_families import Family, Part, shortened
from benchmarks.support.simulator_runs import FamilyRun
from benchmarks.support.simulator_targets import Verdict, summary, table, verdicts
from simulator.scenarios.config import Config
from simulator.scenarios.events import KillLeader, KillNonLeader
from tests.benchmarks.runs import run, turns

STEADY = Config(lifetime=30, replicas=5, requests=500)
KILL = Config(lifetime=30, replicas=5, requests=500, events=(KillLeader(time=12),))

MESSAGES: tuple[Part, ...] = ("messages",)


def family(part: Part, config: Config = STEADY, *, below: int | None = None, gap_ms: int | None = None) -> Family:
    return Family(name="some", parts=(part,), config=config, messages_below=below, gap_max_ms=gap_ms)


def first(of: Family, results: list[FamilyRun]) -> Verdict:
    """Return the verdict on the family's own target."""
    return verdicts(of, results, of.parts)[0]


def by_target(of: Family, results: list[FamilyRun]) -> dict[str, Verdict]:
    return {verdict.bar: verdict for verdict in verdicts(of, results, of.parts)}


def test_benchmark_target_for_the_message_count_is_decided_by_the_worst_run() -> None:
    counted = family("messages", below=2_000)
    assert first(counted, turns(run(messages=1_500), run(messages=1_999))).held is True
    verdict = first(counted, turns(run(messages=1_500), run(messages=2_000), run(messages=1_400)))
    assert (verdict.measured, verdict.held) == ("1,500, 2,000, 1,400", False)


def test_message_counts_of_shortened_benchmark_runs_are_shown_but_not_evaluated() -> None:
    counted = shortened(family("messages", below=2_000), 5)
    verdict = first(counted, turns(run(messages=9_000)))
    assert (verdict.measured, verdict.held) == ("9,000", None)


@pytest.mark.parametrize(("median_ms", "held"), [(1.29, True), (1.31, False)])
def test_benchmark_compares_the_median_latency_with_that_of_the_baseline_program(median_ms: float, held: bool) -> None:
    floor = turns(run(median_ms=1.0), run(median_ms=1.0), run(median_ms=7.0), program="floor")
    replica = turns(run(median_ms=median_ms), run(median_ms=0.1), run(median_ms=9.0))
    verdict = first(family("latency"), floor + replica)
    assert (verdict.measured, verdict.held) == (f"{median_ms:.2f} ms : 1.00 ms = {median_ms:.2f}", held)


@pytest.mark.parametrize(("p99_ms", "held"), [(4.0, True), (4.1, False)])
def test_benchmark_allows_a_p99_latency_of_twice_that_of_the_baseline_program(p99_ms: float, held: bool) -> None:
    both = turns(run(p99_ms=2.0), program="floor") + turns(run(p99_ms=p99_ms))
    assert by_target(family("latency"), both)["p99 at most 2 times the baseline's"].held is held


def test_benchmark_latency_target_fails_if_the_baseline_answered_nothing() -> None:
    both = turns(run(median_ms=0.0), program="floor") + turns(run())
    assert first(family("latency"), both).held is False


def test_benchmark_failover_target_is_decided_by_the_longest_gap() -> None:
    verdict = first(family("failover", KILL, gap_ms=4_800), turns(run(gaps=(1_000,)), run(gaps=(4_800,))))
    assert (verdict.measured, verdict.held) == ("worst 4,800 ms, median 2,900 ms", True)
    assert first(family("failover", KILL, gap_ms=4_800), turns(run(gaps=(1_000,)), run(gaps=(4_801,)))).held is False


def test_unfinished_failover_misses_the_benchmark_target() -> None:
    verdict = first(family("failover", KILL, gap_ms=4_800), turns(run(gaps=(1_000,)), run(gaps=(None,))))
    assert (verdict.measured, verdict.held) == ("worst unbounded, median unbounded", False)


def test_benchmark_run_without_a_kill_misses_the_failover_target() -> None:
    verdict = first(family("failover", KILL, gap_ms=4_800), turns(run(gaps=(1_000,)), run()))
    assert (verdict.measured, verdict.held) == (
        "worst 1,000 ms, median 1,000 ms; 1 runs without a kill",
        False,
    )
    assert first(family("failover", KILL, gap_ms=4_800), turns(run())).held is False


@pytest.mark.parametrize(("slowest_ms", "held"), [(250.0, True), (251.0, False)])
def test_one_slow_reply_misses_the_target_of_the_follower_kill_benchmark(slowest_ms: float, held: bool) -> None:
    assert first(family("follower"), turns(run(), run(max_ms=slowest_ms))).held is held


@pytest.mark.parametrize(("reigns", "held"), [(0, False), (1, True), (2, False)])
def test_cluster_size_benchmark_requires_a_single_stable_leader(reigns: int, held: bool) -> None:
    assert first(family("size"), turns(run(), run(reigns=reigns))).held is held


def test_every_benchmark_scenario_requires_zero_failures_and_duplicates() -> None:
    found = by_target(family("size"), turns(run(), run(failures=1), run(duplicates=2)))
    assert (found["no failures"].measured, found["no failures"].held) == ("0, 1, 0", False)
    assert (found["no duplicates"].measured, found["no duplicates"].held) == ("0, 0, 2", False)


def test_benchmark_excuses_requests_lost_with_a_killed_leader() -> None:
    excused = "no failures except requests lost with the leader"
    killed = family("failover", KILL, gap_ms=4_800)
    assert by_target(killed, turns(run(gaps=(1,), failures=2, died_with_leader=2)))[excused].held is True
    assert by_target(killed, turns(run(gaps=(1,), failures=3, died_with_leader=2)))[excused].held is False


def test_benchmark_does_not_excuse_requests_lost_with_a_killed_follower() -> None:
    config = Config(lifetime=30, replicas=5, requests=500, events=(KillNonLeader(time=10),))
    assert (
        by_target(family("follower", config), turns(run(failures=1, died_with_leader=1)))["no failures"].held is False
    )


def test_benchmark_baseline_runs_must_pass_but_their_failed_requests_are_not_counted() -> None:
    floor = turns(run(failures=1), run(broken=("history linearizable",)), program="floor")
    found = by_target(family("latency"), floor + turns(run(), run()))
    assert found["no failures"].held is True
    assert (found["every run passes all checks"].measured, found["every run passes all checks"].held) == (
        "3 of 4",
        False,
    )


def test_benchmark_leaves_out_the_targets_of_unselected_parts() -> None:
    both = Family(name="some", parts=("messages", "latency"), config=STEADY, messages_below=2_000)
    bars = [verdict.bar for verdict in verdicts(both, turns(run()), MESSAGES)]
    assert bars == ["messages below 2,000", "no failures", "no duplicates", "every run passes all checks"]


def test_benchmark_results_table_has_a_row_for_each_target() -> None:
    results = [
        Verdict(family="reads", bar="messages below 900", measured="850", held=True),
        Verdict(family="reads", bar="no failures", measured="1", held=False),
        Verdict(family="writes", bar="messages below 2,000", measured="400", held=None),
    ]
    assert table(results).splitlines() == [
        "| Family | Target | Measured | Met |",
        "|---|---|---|---|",
        "| reads | messages below 900 | 850 | yes |",
        "| reads | no failures | 1 | **no** |",
        "| writes | messages below 2,000 | 400 | not evaluated |",
    ]
    assert summary(results) == "1 of 2 targets met. Targets for messages need full-length runs: 1 not evaluated."
    assert summary(results[:2]) == "1 of 2 targets met."
