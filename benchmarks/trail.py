"""Overhead of the audit trail: latency at level `full`, and throughput at level `events`.

Runs with and without the trail are interleaved, so that other load on the machine affects both alike. For steady writes
under the simulator, the median latency with `full` must be at most 1.15 times that with `off`. For three replicas with
64 puts in flight, the throughput with `events` must be at least 0.9 times that with `off`.

The exit code is 1 if a target is missed or a run fails its checks, otherwise 0.
"""

import argparse
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.simulator_runs import PROGRAMS, measure, steady_writes
from benchmarks.support.udp_saturation import puts_per_second
from simulator.report.report import Report

LEVEL: Final = "RAFT_TRAIL_LEVEL"
LATENCY_RATIO_MAX: Final = 1.15
THROUGHPUT_RATIO_MIN: Final = 0.9
RUNS_PER_ROUND: Final = 5
RUN_S: Final = 2.0


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("trail", __doc__)
    parser.add_argument("--rounds", type=int, default=3, help="runs per trail level (default: 3)")
    parser.add_argument("--seconds", type=int, default=30, help="duration of a simulator run (default: 30)")
    return parser.parse_args()


def latencies(rounds: int, seconds: int) -> tuple[float, bool]:
    """Return the ratio of the median latencies, `full` to `off`, and whether all runs passed."""
    runs: dict[str, list[Report]] = {"off": [], "full": []}
    with tempfile.TemporaryDirectory() as directory:
        configuration = steady_writes(Path(directory), seconds)
        for seed in range(1, rounds + 1):
            for level, of_one in runs.items():
                out = Path(directory) / f"{level}-{seed}.json"
                run = measure(PROGRAMS["replica"], configuration, seed, out, **{LEVEL: level})
                of_one.append(run)
                held = "" if run.passed else ", FAILED"
                print(
                    f"{level:8} median {run.answers.median_ms:.2f} ms, p99 {run.answers.p99_ms:.2f} ms{held}",
                    flush=True,
                )
    off, full = (statistics.median(run.answers.median_ms for run in of_one) for of_one in runs.values())
    return full / off, all(run.passed for of_one in runs.values() for run in of_one)


def throughputs(rounds: int) -> float:
    """Return the ratio of the median throughputs, `events` to `off`, from many short runs because rates fluctuate."""
    rates: dict[str, list[float]] = {"off": [], "events": []}
    for _ in range(RUNS_PER_ROUND * rounds):
        for level, of_one in rates.items():
            of_one.append(puts_per_second({LEVEL: level, "RAFT_START_WAIT_MS": "300"}, RUN_S))
            print(f"{level:8} {of_one[-1]:,.0f} puts/s", flush=True)
    off, events = (statistics.median(of_one) for of_one in rates.values())
    return events / off


def main() -> int:
    """Run the benchmark and return the exit code."""
    chosen = arguments()
    latency, held = latencies(chosen.rounds, chosen.seconds)
    throughput = throughputs(chosen.rounds)
    print(f"latency, full : off = {latency:.2f}; target: at most {LATENCY_RATIO_MAX}")
    print(f"throughput, events : off = {throughput:.2f}; target: at least {THROUGHPUT_RATIO_MIN}")
    return 0 if held and latency <= LATENCY_RATIO_MAX and throughput >= THROUGHPUT_RATIO_MIN else 1


if __name__ == "__main__":
    sys.exit(main())
