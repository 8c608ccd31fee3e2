"""Single runs under the simulator: starting one, reading its report, and formatting its result."""

import json
import math
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from actors.settings import PROFILE
from benchmarks.support.simulator_families import Family
from simulator.report.report import FailoverStats, Report, ReportFile

ROOT: Final = Path(__file__).resolve().parents[2]
PROGRAMS: Final = {"floor": ROOT / "benchmarks" / "floor.py", "replica": ROOT / "node.py"}
REQUESTS_PER_S: Final = 500 / 30


def measure(program: Path, configuration: Path, seed: int, out: Path, **environment: str) -> Report:
    """Run `program` once under the simulator with additional environment variables; exits if it could not be run."""
    command = [sys.executable, "-m", "simulator", str(configuration), "--replica", str(program), "--seed", str(seed)]
    command += ["--plain", "--json", str(out)]
    done = subprocess.run(  # noqa: S603  # trusted command
        command, cwd=ROOT, capture_output=True, text=True, check=False, env=os.environ | environment
    )
    if not out.exists():
        sys.exit(f"The simulator did not run {program.name}: {done.stderr.strip()}")
    return read_report(out)


def read_report(file: Path) -> Report:
    """Read the report of a single run from a file that the simulator's `--json` wrote."""
    return msgspec.json.decode(file.read_bytes(), type=ReportFile).runs[0]


def steady_writes(directory: Path, seconds: int) -> Path:
    """Write a simulator configuration for steady writes of this duration, and return its path."""
    path = directory / "steady-writes.json"
    wanted = {"lifetime": seconds, "replicas": 5, "requests": round(REQUESTS_PER_S * seconds), "mix": 0.2}
    path.write_text(json.dumps(wanted), encoding="utf-8")
    return path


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
        return ", ".join(words) + self._failure_note()

    def _failure_note(self) -> str:
        if self.run.passed:
            return ""
        broken = "; ".join(check.name for check in self.run.checks if not check.held)
        trail = f" (trail: {self.run.trail})" if self.run.trail else ""
        return f", FAILED: {broken}{trail}"


def milliseconds(value: float | None) -> str:
    """Format a duration in milliseconds; None and infinity mean that it never ended."""
    return "unbounded" if value is None or math.isinf(value) else f"{value:,.0f} ms"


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
