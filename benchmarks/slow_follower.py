"""Write latency while one follower is slow, relative to that without a slow follower.

Three nodes run on loopback and reach each other through a relay, which delays the leader's messages to one follower.
One connection sends `SET` to the leader. Each follower is slowed in turn, so the one that the leader prefers is too.

The exit code is 1 if a slow follower makes the median write more than 1.5 times as slow, otherwise 0.
"""

import signal
import statistics
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from typing import Final

from tests.harness.command_line import benchmark_parser
from tests.harness.links import relayed
from tests.harness.nodes import Client, Nodes

RATIO_MAX: Final = 1.5
WRITES: Final = 500
"""Number of writes in each round and setting."""


def write_latencies_ms(client: Client) -> list[float]:
    """Send `WRITES` writes one after another, and return their latencies."""
    latencies = []
    for number in range(WRITES):
        began = time.perf_counter()
        client.set(f"{number:032}", "v" * 32)
        latencies.append(1000 * (time.perf_counter() - began))
    return latencies


def measure(delay_ms: int, rounds: int) -> dict[str, list[float]]:
    """Return the write latencies by setting, first those without a slow follower. The settings are interleaved."""
    found: defaultdict[str, list[float]] = defaultdict(list)
    with (
        tempfile.TemporaryDirectory() as directory,
        relayed() as links,
        Nodes(Path(directory), links.endpoints) as nodes,
        (leader := nodes.leader()).endpoint.connect() as client,
    ):
        to_followers = [link for link in links.all if nodes.all[link[0]] is leader]
        for _ in range(rounds):
            found["no slow follower"] += write_latencies_ms(client)
            for number, link in enumerate(to_followers, 1):
                links.set_delay(link, delay_ms)
                found[f"follower {number} slowed by {delay_ms} ms"] += write_latencies_ms(client)
                links.set_delay(link, 0)
    return found


def main() -> int:
    """Run the benchmark, print the latencies, and return the exit code."""
    parser = benchmark_parser("slow-follower", __doc__)
    parser.add_argument("--delay", type=int, default=20, metavar="MS", help="the follower's delay (default: 20)")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="runs per setting (default: 3)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    found = measure(options.delay, options.rounds)
    medians = [statistics.median(latencies) for latencies in found.values()]
    for (name, latencies), median in zip(found.items(), medians, strict=True):
        p99 = statistics.quantiles(latencies, n=100)[-1]
        print(f"{name}: median {median:.2f} ms ({median / medians[0]:.2f} times), p99 {p99:.1f} ms")
    return int(max(medians) > RATIO_MAX * medians[0])


if __name__ == "__main__":
    sys.exit(main())
