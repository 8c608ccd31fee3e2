"""Median latency of steady writes under the simulator, relative to a minimal baseline.

Each round runs the baseline (`benchmarks/floor.py`) and then the replica, with 5 replicas, at the rate of 400 puts and
100 gets in 30 s. The result is the ratio of the two medians over all rounds, so that other load on the machine affects
both alike.

The exit code is 1 if the ratio exceeds 1.5 or a run fails its checks, otherwise 0.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

import msgspec

from simulator.report.report import Report, ReportFile

ROOT: Final = Path(__file__).resolve().parent.parent
PROGRAMS: Final = {"floor": ROOT / "benchmarks" / "floor.py", "replica": ROOT / "node.py"}
REQUESTS_PER_S: Final = 500 / 30
RATIO_MAX: Final = 1.5


def measure(program: Path, configuration: Path, seed: int, out: Path, **environment: str) -> Report:
    """Run `program` once under the simulator with additional environment variables; exits if it could not be run."""
    command = [sys.executable, "-m", "simulator", str(configuration), "--replica", str(program), "--seed", str(seed)]
    command += ["--plain", "--json", str(out)]
    done = subprocess.run(  # noqa: S603  # our own words
        command, cwd=ROOT, capture_output=True, text=True, check=False, env=os.environ | environment
    )
    if not out.exists():
        sys.exit(f"The simulator did not run {program.name}: {done.stderr.strip()}")
    return read_report(out)


def read_report(file: Path) -> Report:
    """Read the report of a single run from a file that the simulator's `--json` wrote."""
    return msgspec.json.decode(file.read_bytes(), type=ReportFile).runs[0]


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.latency",
        description="Measure the median latency of steady writes, in turns with the least program that could do it.",
    )
    parser.add_argument("--rounds", type=int, default=3, help="turns of each program (default: 3)")
    parser.add_argument("--seconds", type=int, default=30, help="length of a turn, 5 at least (default: 30)")
    return parser.parse_args()


def steady_writes(directory: Path, seconds: int) -> Path:
    """Write a simulator configuration for steady writes of this duration, and return its path."""
    path = directory / "steady-writes.json"
    wanted = {"lifetime": seconds, "replicas": 5, "requests": round(REQUESTS_PER_S * seconds), "mix": 0.2}
    path.write_text(json.dumps(wanted), encoding="utf-8")
    return path


def rounds(count: int, seconds: int) -> dict[str, list[Report]]:
    """Run the baseline and the replica alternately, `count` times each, and print a line per run."""
    runs: dict[str, list[Report]] = {name: [] for name in PROGRAMS}
    with tempfile.TemporaryDirectory() as directory:
        configuration = steady_writes(Path(directory), seconds)
        for seed in range(1, count + 1):
            for name, program in PROGRAMS.items():
                run = measure(program, configuration, seed, Path(directory) / f"{name}-{seed}.json")
                runs[name].append(run)
                held = "" if run.passed else ", DID NOT HOLD"
                answers = run.answers
                print(f"{name:8} median {answers.median_ms:.2f} ms, p99 {answers.p99_ms:.2f} ms{held}", flush=True)
    return runs


def main() -> int:
    """Run the benchmark and return the exit code."""
    chosen = arguments()
    runs = rounds(chosen.rounds, chosen.seconds)
    medians = {name: statistics.median(run.answers.median_ms for run in of_one) for name, of_one in runs.items()}
    ratio = medians["replica"] / medians["floor"]
    print(
        f"replica {medians['replica']:.2f} ms : floor {medians['floor']:.2f} ms = {ratio:.2f}; the bar is {RATIO_MAX}"
    )
    return 0 if ratio <= RATIO_MAX and all(run.passed for of_one in runs.values() for run in of_one) else 1


if __name__ == "__main__":
    sys.exit(main())
