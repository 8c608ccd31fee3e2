"""Simulator reports for tests, with no failure except those that a test asks for."""

from __future__ import annotations

from dataclasses import replace

from benchmarks.support.simulator_runs import FamilyRun
from simulator.report.report import FailoverStats, Leadership, Report, make_report
from simulator.report.verdict import Check
from simulator.run.run import Run
from simulator.scenarios.config import Config

EMPTY = make_report(Run(Config(lifetime=1, replicas=3, requests=1, mix=0.5), 1), "some", "some program")


def run(
    *,
    messages: int = 1_000,
    median_ms: float = 1.0,
    p99_ms: float = 2.0,
    max_ms: float = 3.0,
    failures: int = 0,
    died_with_leader: int = 0,
    duplicates: int = 0,
    gaps: tuple[float | None, ...] = (),
    reigns: int = 1,
    broken: tuple[str, ...] = (),
    trail: str = "",
) -> Report:
    """One run."""
    held = Check(name="history linearizable", held=True, detail="")
    return replace(
        EMPTY,
        passed=not broken,
        failures=failures,
        requests=replace(EMPTY.requests, duplicates=duplicates, unanswered_killed=died_with_leader),
        answers=replace(EMPTY.answers, median_ms=median_ms, p99_ms=p99_ms, max_ms=max_ms),
        traffic=replace(EMPTY.traffic, total=messages),
        leaders=tuple(Leadership(leader="0000", term=at, at=float(at)) for at in range(reigns)),
        failovers=tuple(FailoverStats(leader="0000", cause="killed", at=1.0, took_ms=gap) for gap in gaps),
        checks=(held, *(Check(name=name, held=False, detail="") for name in broken)),
        trail=trail,
    )


def turns(*runs: Report, program: str = "replica", family: str = "some") -> list[FamilyRun]:
    """A turn for each run, with seeds from 1."""
    return [FamilyRun(family=family, program=program, seed=seed, run=each) for seed, each in enumerate(runs, 1)]
