"""Disk usage, memory usage and restart time after a long history of writes.

Three durable replicas overwrite the same keys until the log has had the given number of entries. One replica's
directory size and memory are sampled ten times; the maximum of the second half may exceed that of the first by at most
10 %. Then all replicas are killed and restarted, and each must send its `hello` within 3 s.

The exit code is 1 if a target is missed, otherwise 0.
"""

import argparse
import sys
import tempfile
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.udp_clients import SaturatingClient
from benchmarks.support.udp_cluster import NAMES, UdpCluster

READY_MAX_S: Final = 3.0
GROWTH_MAX: Final = 1.1
SAMPLES: Final = 10
VALUE: Final = "v" * 32
WATCHED: Final = NAMES[0]


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("restarts", __doc__)
    parser.add_argument(
        "--entries", type=int, default=1_000_000, metavar="N", help="number of writes (default: 1,000,000)"
    )
    parser.add_argument("--keys", type=int, default=1000, metavar="N", help="number of distinct keys (default: 1,000)")
    return parser.parse_args()


def directory_mb(directory: Path) -> float:
    """Return the total size of the files in a replica's directory."""
    return sum(file.stat().st_size for file in directory.iterdir()) / 1e6


def write(cluster: UdpCluster, data: Path, entries: int, keys: int) -> tuple[list[float], list[float]]:
    """Write `entries` entries, and return the samples of one replica's directory size and memory, in MB."""
    client = SaturatingClient(cluster, keys=keys, value=VALUE)
    directories: list[float] = []
    memories: list[float] = []
    for _ in range(SAMPLES):
        rate = client.run(count=entries // SAMPLES)
        directories.append(directory_mb(data / WATCHED))
        memories.append(cluster.resident_mb(WATCHED))
        print(
            f"{client.count:>9,} entries: directory {directories[-1]:.1f} MB, memory {memories[-1]:.0f} MB, "
            f"{rate:,.0f} puts/s",
            flush=True,
        )
    return directories, memories


def growth(sizes: list[float]) -> float:
    """Return the maximum of the second half of the samples divided by the maximum of the first half."""
    half = len(sizes) // 2
    return max(sizes[half:]) / max(sizes[:half])


def restart(cluster: UdpCluster) -> list[float]:
    """Kill all replicas, restart them one by one, and return the seconds until each sent its `hello`."""
    for name in NAMES:
        cluster.kill(name)
    took: list[float] = []
    for name in NAMES:
        cluster.start(name)
        took.append(cluster.wait_for(f"{name} is not ready", partial(cluster.is_ready, name)))
    cluster.wait_for_leader()
    return took


def main() -> int:
    """Run the benchmark and return the exit code."""
    options = arguments()
    with tempfile.TemporaryDirectory() as data:
        environment = {"RAFT_DATA": data, "RAFT_TRAIL_LEVEL": "off", "RAFT_START_WAIT_MS": "300"}
        with UdpCluster(environment) as cluster:
            cluster.wait_for_leader()
            directories, memories = write(cluster, Path(data), options.entries, options.keys)
            took = restart(cluster)
    print(f"directory {growth(directories):.2f} times, memory {growth(memories):.2f} times; limit {GROWTH_MAX:g}")
    print(f"ready after {', '.join(f'{each:.2f}' for each in took)} s; target: below {READY_MAX_S:g} s")
    held = max(growth(directories), growth(memories)) <= GROWTH_MAX and max(took) < READY_MAX_S
    return 0 if held else 1


if __name__ == "__main__":
    sys.exit(main())
