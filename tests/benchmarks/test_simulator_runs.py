"""The line that is printed when a run is done."""

from __future__ import annotations

from benchmarks.support.simulator_runs import read_report
from simulator.report.report import encode_reports
from tests.benchmarks.runs import run, turns


def test_benchmark_result_line_shows_the_run_and_its_figures() -> None:
    [turn] = turns(run(messages=1_812, median_ms=1.2, p99_ms=3.1), family="steady-writes")
    words = " ".join(turn.line().split())
    assert words == "steady-writes replica seed 1 1,812 messages, median 1.20 ms, p99 3.10 ms, 0 failures"


def test_benchmark_result_line_shows_failover_gaps_after_a_leader_kill() -> None:
    [turn] = turns(run(gaps=(1_234.5, None)))
    assert turn.line().endswith("0 failures, gap 1,234 ms, gap unbounded")


def test_benchmark_result_line_names_failed_checks_and_the_audit_trail() -> None:
    [turn] = turns(run(broken=("gets answered", "puts answered"), trail="runs/1"))
    assert turn.line().endswith(", FAILED: gets answered; puts answered (trail: runs/1)")


def test_simulator_report_round_trips_through_its_file(tmp_path) -> None:
    file = tmp_path / "report.json"
    file.write_bytes(encode_reports([run(gaps=(7.0, None), broken=("gets answered",))]))
    assert read_report(file) == run(gaps=(7.0, None), broken=("gets answered",))
