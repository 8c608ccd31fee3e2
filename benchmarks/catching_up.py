"""Client latency while a follower catches up from a snapshot.

Of three durable replicas, one follower is killed and misses many entries, each for a different key. The latency of
steady puts is measured before it restarts, and while it receives the snapshot and the later entries.

The exit code is 1 if the p99 latency more than doubles (median over the rounds) or the term changes, otherwise 0.
"""

import argparse
import statistics
import sys
import tempfile
from typing import Final, NamedTuple

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.udp_clients import SaturatingClient, SteadyClient
from benchmarks.support.udp_cluster import NAMES, UdpCluster

P99_RATIO_MAX: Final = 2.0
BEFORE_S: Final = 10.0
SETTLE_S: Final = 2.0
GIVE_UP_S: Final = 60.0
VALUE: Final = "v" * 100


class Round(NamedTuple):
    """Measurements from one catch-up of a follower. `parts` is the number of snapshot chunks."""

    before_ms: float
    meanwhile_ms: float
    answers: int
    took_s: float
    parts: int
    elections: int


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("catching-up", __doc__)
    parser.add_argument(
        "--missed", type=int, default=100_000, metavar="N", help="entries that the follower misses (default: 100,000)"
    )
    parser.add_argument("--rate", type=float, default=300.0, metavar="N", help="puts per second (default: 300)")
    parser.add_argument("--rounds", type=int, default=5, metavar="N", help="number of catch-ups (default: 5)")
    return parser.parse_args()


def p99_ms(seconds: list[float]) -> float:
    """Return the 99th percentile of durations in seconds, converted to milliseconds."""
    return statistics.quantiles(seconds, n=100, method="inclusive")[98] * 1000


def run_round(missed: int, rate: float) -> Round:
    """Kill a follower, write `missed` entries, restart it, and measure its catch-up."""
    with tempfile.TemporaryDirectory() as data:
        environment = {"RAFT_DATA": data, "RAFT_TRAIL_LEVEL": "off", "RAFT_START_WAIT_MS": "300"}
        with UdpCluster(environment) as cluster:
            cluster.wait_for_leader()
            cluster.run(2.0)
            away = next(name for name in NAMES if name != cluster.leader)
            cluster.kill(away)
            SaturatingClient(cluster, keys=missed, value=VALUE).run(count=missed)
            return _measure_catch_up(cluster, away, SteadyClient(cluster, rate=rate, keys=missed, value=VALUE))


def _measure_catch_up(cluster: UdpCluster, away: str, client: SteadyClient) -> Round:
    cluster.run(SETTLE_S, client.tick)
    client.take()
    cluster.run(BEFORE_S, client.tick)
    before, terms = client.take(), len(cluster.terms)
    cluster.match[away] = 0
    goal = max(cluster.match.values())
    parts = cluster.types.get("install_snapshot", 0)
    cluster.start(away)
    took = cluster.wait_for(
        f"{away} has not caught up", lambda: cluster.match[away] >= goal, within_s=GIVE_UP_S, each_time=client.tick
    )
    return Round(
        before_ms=p99_ms(before),
        meanwhile_ms=p99_ms(client.take()),
        answers=len(before),
        took_s=took,
        parts=cluster.types.get("install_snapshot", 0) - parts,
        elections=len(cluster.terms) - terms,
    )


def main() -> int:
    """Run the benchmark and return the exit code."""
    options = arguments()
    rounds: list[Round] = []
    for _ in range(options.rounds):
        rounds.append(one := run_round(options.missed, options.rate))
        print(
            f"caught up after {one.took_s:.2f} s and {one.parts} snapshot chunks; p99 {one.before_ms:.1f} ms before, "
            f"{one.meanwhile_ms:.1f} ms during; elections {one.elections}",
            flush=True,
        )
    ratio = statistics.median(one.meanwhile_ms / one.before_ms for one in rounds)
    print(f"p99 during : before = {ratio:.2f} (median); target: at most {P99_RATIO_MAX:g}")
    held = ratio <= P99_RATIO_MAX and not any(one.elections for one in rounds)
    return 0 if held else 1


if __name__ == "__main__":
    sys.exit(main())
