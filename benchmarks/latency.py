"""Median latency of steady writes under the simulator, relative to a minimal baseline.

Each round runs the baseline (`benchmarks/floor.py`) and then the replica, with 5 replicas, at the rate of 400 puts and
100 gets in 30 s. The result is the ratio of the two medians over all rounds, so that other load on the machine affects
both alike.

The exit code is 1 if the ratio exceeds 1.5 or a run fails its checks, otherwise 0.
"""

import argparse
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.simulator_runs import PROGRAMS, measure, steady_writes
from simulator.report.report import Report

RATIO_MAX: Final = 1.5


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("latency", __doc__)
    parser.add_argument("--rounds", type=int, default=3, help="runs per program (default: 3)")
    parser.add_argument("--seconds", type=int, default=30, help="duration of a run, at least 5 (default: 30)")
    return parser.parse_args()


def rounds(count: int, seconds: int) -> dict[str, list[Report]]:
    """Run the baseline and the replica alternately, `count` times each, and print a line per run."""
    runs: dict[str, list[Report]] = {name: [] for name in PROGRAMS}
    with tempfile.TemporaryDirectory() as directory:
        configuration = steady_writes(Path(directory), seconds)
        for seed in range(1, count + 1):
            for name, program in PROGRAMS.items():
                run = measure(program, configuration, seed, Path(directory) / f"{name}-{seed}.json")
                runs[name].append(run)
                held = "" if run.passed else ", FAILED"
                answers = run.answers
                print(f"{name:8} median {answers.median_ms:.2f} ms, p99 {answers.p99_ms:.2f} ms{held}", flush=True)
    return runs


def main() -> int:
    """Run the benchmark and return the exit code."""
    chosen = arguments()
    runs = rounds(chosen.rounds, chosen.seconds)
    medians = {name: statistics.median(run.answers.median_ms for run in of_one) for name, of_one in runs.items()}
    ratio = medians["replica"] / medians["floor"]
    print(f"replica {medians['replica']:.2f} ms : floor {medians['floor']:.2f} ms = {ratio:.2f}; limit {RATIO_MAX}")
    return 0 if ratio <= RATIO_MAX and all(run.passed for of_one in runs.values() for run in of_one) else 1


if __name__ == "__main__":
    sys.exit(main())
