"""Single runs under the simulator: starting one, reading its report, and formatting its result."""

import math
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from actors.settings import PROFILE
from benchmarks.latency import PROGRAMS, measure
from benchmarks.support.simulator_families import Family
from simulator.report.report import FailoverStats, Report


def kills(run: Report) -> list[FailoverStats]:
    """Return the failovers of a run that were caused by killing the leader."""
    return [failover for failover in run.failovers if failover.cause == "killed"]


class FamilyRun(msgspec.Struct, frozen=True, kw_only=True):
    """The result of running one program in one scenario family with one seed."""

    family: str
    program: str
    seed: int
    run: Report

    def line(self) -> str:
        """Format the progress line that is printed after the run."""
        run = self.run
        words = [
            f"{self.family:<20} {self.program:<8} seed {self.seed:<3} {run.traffic.total:>6,} messages",
            f"median {run.answers.median_ms:.2f} ms",
            f"p99 {run.answers.p99_ms:.2f} ms",
            f"{run.failures} failures",
            *(f"gap {milliseconds(kill.took_ms)}" for kill in kills(run)),
        ]
        return ", ".join(words) + self._complaint()

    def _complaint(self) -> str:
        if self.run.passed:
            return ""
        broken = "; ".join(check.name for check in self.run.checks if not check.held)
        trail = f" (trail: {self.run.trail})" if self.run.trail else ""
        return f", DID NOT HOLD: {broken}{trail}"


def milliseconds(value: float | None) -> str:
    """Format a duration in milliseconds; None and infinity mean that it never ended."""
    return "without end" if value is None or math.isinf(value) else f"{value:,.0f} ms"


def run_family(family: Family, program: str, seed: int, directory: Path) -> FamilyRun:
    """Run a program once in a family's scenario; exits if the simulator could not run it."""
    configuration = directory / f"{family.name}.json"
    configuration.write_bytes(msgspec.json.encode(family.config))
    out = directory / f"{family.name}-{program}-{seed}.json"
    with _on_cores(family.cores_max):
        run = measure(PROGRAMS[program], configuration, seed, out, **{PROFILE: family.profile})
    return FamilyRun(family=family.name, program=program, seed=seed, run=run)


@contextmanager
def _on_cores(count: int | None) -> Iterator[None]:
    """Restrict processes started within the block to `count` cores. Has an effect only on Linux."""
    if count is None or sys.platform != "linux":
        yield
        return
    usual = os.sched_getaffinity(0)
    os.sched_setaffinity(0, sorted(usual)[:count])
    try:
        yield
    finally:
        os.sched_setaffinity(0, usual)
