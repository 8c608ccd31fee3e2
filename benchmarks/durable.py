"""Cost of durability: entries per disk commit under saturation, and the latency of a single put.

Group commit: three durable replicas have 64 puts in flight. The mean number of entries per commit, read from the
counters that each replica stores with its log, must be at least 30.

Latency: steady writes run under the simulator with volatile and durable replicas, interleaved with bare commits of one
entry. The durable median may exceed the volatile one by at most 2.5 commits. The bare commits are paced like the puts,
because a commit after 60 ms of idleness takes several times as long as back-to-back commits; both are printed.

The exit code is 1 if a target is missed, otherwise 0.
"""

import argparse
import json
import sqlite3
import statistics
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.simulator_runs import PROGRAMS, REQUESTS_PER_S, measure, steady_writes
from benchmarks.support.udp_clients import IN_FLIGHT
from benchmarks.support.udp_cluster import NAMES
from benchmarks.support.udp_saturation import puts_per_second
from messages.entry import Entry, Write
from messages.ids import ClientId, NodeId, RequestId, Term
from simulator.report.report import Report
from storage import SqliteStorage

ENTRIES_MIN: Final = 30.0
COMMITS_MAX: Final = 2.5
SATURATED_S: Final = 5.0
COMMITS_IN_A_ROW: Final = 300
COMMITS_AT_REST: Final = 150


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("durable", __doc__)
    parser.add_argument("--rounds", type=int, default=3, help="runs per measurement (default: 3)")
    parser.add_argument("--seconds", type=int, default=30, help="duration of a simulator run (default: 30)")
    return parser.parse_args()


def entries_per_commit() -> float:
    """Saturate a cluster once, and return the mean number of entries per disk commit over all replicas."""
    with tempfile.TemporaryDirectory() as data:
        environment = {"RAFT_DATA": data, "RAFT_TRAIL_LEVEL": "off", "RAFT_START_WAIT_MS": "300"}
        rate = puts_per_second(environment, SATURATED_S)
        counts = {name: _counts(Path(data) / name / "raft.sqlite") for name in NAMES}
    shown = ", ".join(f"{name} {entries / commits:.1f}" for name, (commits, entries) in counts.items())
    together = sum(entries for _, entries in counts.values()) / sum(commits for commits, _ in counts.values())
    print(f"saturated {rate:,.0f} puts/s; entries per commit: {shown}; {together:.1f} overall", flush=True)
    return together


def _counts(database: Path) -> tuple[int, int]:
    """Return a replica's number of committed disk transactions and its last log index."""
    with closing(sqlite3.connect(f"file:{database}?mode=ro", uri=True)) as connection:
        commits, entries = connection.execute("SELECT transactions, last_index FROM state").fetchone()
    return int(commits), int(entries)


def bare_commit_ms(directory: Path, count: int, *, rest_s: float = 0.0) -> float:
    """Return the median duration of a one-entry disk commit in milliseconds, sleeping `rest_s` before each."""
    storage = SqliteStorage.open(directory, me=NodeId("0000"), cluster=[NodeId("0001"), NodeId("0002")])
    took: list[float] = []
    for number in range(count):
        time.sleep(rest_s)
        write = Write(client=ClientId("0010"), MID=RequestId(f"{number}"), key=f"k{number % 100}", value="v" * 32)
        began = time.perf_counter()
        storage.append((Entry(term=Term(1), write=write),))
        storage.sync()
        took.append((time.perf_counter() - began) * 1000)
    storage.close()
    return statistics.median(took)


def latencies(rounds: int, seconds: int) -> tuple[float, float, float, bool]:
    """Return the median volatile latency, durable latency and paced commit time in ms, and whether all runs passed."""
    runs: dict[str, list[Report]] = {"volatile": [], "durable": []}
    commits: list[float] = []
    with tempfile.TemporaryDirectory() as directory:
        volatile = steady_writes(Path(directory), seconds)
        durable = Path(directory) / "durable-writes.json"
        durable.write_text(json.dumps(json.loads(volatile.read_text()) | {"durable": True}))
        for seed in range(1, rounds + 1):
            for kind, configuration in (("volatile", volatile), ("durable", durable)):
                run = measure(PROGRAMS["replica"], configuration, seed, Path(directory) / f"{kind}-{seed}.json")
                runs[kind].append(run)
                held = "" if run.passed else ", FAILED"
                answers = run.answers
                print(f"{kind:9} median {answers.median_ms:.2f} ms, p99 {answers.p99_ms:.2f} ms{held}", flush=True)
            in_a_row = bare_commit_ms(Path(directory) / f"row-{seed}", COMMITS_IN_A_ROW)
            rest_s = 1 / REQUESTS_PER_S
            commits.append(bare_commit_ms(Path(directory) / f"rest-{seed}", COMMITS_AT_REST, rest_s=rest_s))
            print(f"{'commit':9} median {commits[-1]:.2f} ms paced, {in_a_row:.2f} ms back to back", flush=True)
    medians = {kind: statistics.median(run.answers.median_ms for run in of_one) for kind, of_one in runs.items()}
    held_all = all(run.passed for of_one in runs.values() for run in of_one)
    return medians["volatile"], medians["durable"], statistics.median(commits), held_all


def main() -> int:
    """Run the benchmark and return the exit code."""
    options = arguments()
    entries = statistics.median(entries_per_commit() for _ in range(options.rounds))
    volatile, durable, commit, held = latencies(options.rounds, options.seconds)
    print(f"{entries:.1f} entries per commit with {IN_FLIGHT} puts in flight; target: at least {ENTRIES_MIN:g}")
    print(
        f"durable {durable:.2f} ms, volatile {volatile:.2f} ms, a commit {commit:.2f} ms: "
        f"{(durable - volatile) / commit:.2f} commits more; target: at most {COMMITS_MAX:g}"
    )
    return 0 if held and entries >= ENTRIES_MIN and durable <= volatile + COMMITS_MAX * commit else 1


if __name__ == "__main__":
    sys.exit(main())
