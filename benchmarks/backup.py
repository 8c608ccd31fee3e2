"""Duration of a backup, and its effect on client latency.

Three nodes on loopback hold MEGABYTES of data in 10 kB values, and one client per node reads and writes sequentially.
Backups are taken from a follower, interleaved with periods without a backup. The last one is then restored and compared
with the cluster's data.

Targets: a backup of 1 GB takes at most 30 s and raises the median latency by at most 20 %. The exit code is 0 if both
are met and the restored data is equal, otherwise 1.
"""

import hashlib
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from random import Random
from statistics import median, quantiles
from typing import Final

import redis

from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import ROOT, Endpoint, Node, Nodes, free_ports

VALUE_BYTES: Final = 10_000
BATCH_SIZE: Final = 100
QUIET_S: Final = 10.0
ROUNDS: Final = 3
DURATION_MAX_S: Final = 30.0
SLOWDOWN_MAX: Final = 0.2
"""Maximum relative increase of the median latency during a backup of 1 GB."""


def fill(node: Node, megabytes: int) -> None:
    """Write the keys `0`, `1`, ... with incompressible values."""
    random = Random(1)
    with node.endpoint.connect() as client:
        for first in range(0, megabytes * 1_000_000 // VALUE_BYTES, BATCH_SIZE):
            pipeline = client.pipeline(transaction=False)
            for number in range(first, first + BATCH_SIZE):
                pipeline.set(str(number), random.randbytes(VALUE_BYTES))
            pipeline.execute()


def measure_latencies(nodes: Iterable[Node], is_over: Callable[[], bool]) -> list[float]:
    """Run one client per node until `is_over` returns true, and return all request latencies in milliseconds."""
    found: list[float] = []

    def ask(node: Node) -> None:
        random = Random(node.name)
        with node.endpoint.connect() as client:
            while not is_over():
                begun = time.perf_counter()
                if random.random() < 0.5:
                    client.incr("count")
                else:
                    client.get("count")
                found.append(1000 * (time.perf_counter() - begun))
                time.sleep(0.002)

    threads = [threading.Thread(target=ask, args=(node,)) for node in nodes]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return found


def print_latencies(what: str, found: list[float]) -> float:
    """Print the median and the 99th percentile, and return the median."""
    last = quantiles(found, n=100)[98]
    sys.stdout.write(f"{what:24}median {median(found):.2f} ms, p99 {last:.2f} ms, {len(found)} requests\n")
    return median(found)


def run(*words: object) -> None:
    """Run a `typed-raft` subcommand with its output visible; raises CalledProcessError."""
    subprocess.run([sys.executable, "-m", "typed_raft", *map(str, words)], cwd=ROOT, check=True)  # noqa: S603  # trusted command


def digest(node: Node) -> str:
    """Return a hash of all keys and values, except the counter that the clients keep changing."""
    found = hashlib.sha256()
    with redis.Redis(port=node.endpoint.port) as client:
        keys = sorted(key for key in client.scan_iter(count=1000) if key != b"count")
        for first in range(0, len(keys), BATCH_SIZE):
            some = keys[first : first + BATCH_SIZE]
            for key, value in zip(some, client.mget(some), strict=True):
                found.update(b"%d %b %d %b" % (len(key), key, len(value), value))
    return found.hexdigest()


def back_up(nodes: Nodes, follower: Node, file: Path) -> tuple[float, float]:
    """Take one backup; return its duration in seconds and the relative increase of the median latency during it."""
    until = time.monotonic() + QUIET_S
    before = print_latencies("without a backup", measure_latencies(nodes.all, lambda: time.monotonic() > until))
    begun = time.monotonic()
    taking = threading.Thread(target=run, args=("backup", follower.name, file))
    taking.start()
    during = measure_latencies(nodes.all, lambda: not taking.is_alive())
    took = time.monotonic() - begun
    longer = print_latencies("during the backup", during) / before - 1
    sys.stdout.write(f"the backup took {took:.1f} s, median latency {100 * longer:+.0f} %\n")
    sys.stdout.flush()
    return took, longer


def is_restored(file: Path, directory: Path, held: str) -> bool:
    """Restore the backup into a new node, and return true if its data has the digest `held`."""
    begun = time.monotonic()
    run("restore", file, directory)
    sys.stdout.write(f"the restore took {time.monotonic() - begun:.1f} s\n")
    (port,) = free_ports(1)
    new = Node(directory, Endpoint(port=port), f"127.0.0.1:{port}")
    new.start()
    try:
        new.wait_until_serving()
        return digest(new) == held
    finally:
        new.kill()


def main(arguments: list[str]) -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("backup", __doc__)
    parser.add_argument(
        "megabytes", type=int, nargs="?", default=1000, metavar="MEGABYTES", help="size of the data (default: 1000)"
    )
    megabytes = parser.parse_args(arguments).megabytes
    with tempfile.TemporaryDirectory(prefix="backup-") as name:
        directory = Path(name)
        with Nodes(directory) as nodes:
            leader = nodes.leader()
            fill(leader, megabytes)
            follower = next(node for node in nodes.all if node is not leader)
            files = [directory / f"backup{turn}" for turn in range(ROUNDS)]
            found = [back_up(nodes, follower, file) for file in files]
            held = digest(follower)
        is_equal = is_restored(files[-1], directory / "new", held)
    took, longer = (median(each) for each in zip(*found, strict=True))
    sys.stdout.write(f"the restored data is {'equal' if is_equal else 'NOT EQUAL'}\n")
    sys.stdout.write(f"medians: {took:.1f} s, latency {100 * longer:+.0f} %\n")
    return 0 if is_equal and took <= DURATION_MAX_S and longer <= SLOWDOWN_MAX else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
