"""Effect of a running archiver on the throughput of SET, and the archive's age meanwhile.

Three nodes on loopback serve 64 connections at the leader. Runs with and without an archiver are interleaved; it reads
from a follower, or with --leader from the leader, and shares the nodes' processors and disk.

Targets: the median ratio of the rates is at least 0.9, and the archive is less than 2 s behind. The exit code is 0 if
both are met, otherwise 1.
"""

import sys
import tempfile
import threading
import time
from contextlib import closing
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.cluster import RedisEndpoint
from tests.harness.archiver import ArchiverProcess
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Nodes
from tests.harness.throughput import Load
from typed_raft.archive.files import segment_head
from typed_raft.archive.local_store import LocalStore

RATIO_MIN: Final = 0.9
AGE_MAX_S: Final = 2.0
LOADS_PER_RUN: Final = 8


def rate(endpoint: RedisEndpoint) -> float:
    """Return the requests per second over several seconds."""
    results = [endpoint.run_load(Load(kind="SET", connections=64)) for _ in range(LOADS_PER_RUN)]
    return len(results) / sum(1 / each.per_s for each in results if each is not None)


def rate_with_archiver(endpoint: RedisEndpoint, archiver: ArchiverProcess, ages_s: list[float]) -> float:
    """Return the rate once the archiver has its base backup, and add samples of the archive's age to `ages_s`."""
    is_over = threading.Event()

    def sample() -> None:
        while not is_over.wait(0.3):
            latest = [each for each in LocalStore(archiver.directory).files() if each.name.endswith(".segment")][-1]
            ages_s.append(time.time() - segment_head(latest).until_ms / 1000)

    archiver.start()
    archiver.wait_until_complete(0)
    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        return rate(endpoint)
    finally:
        is_over.set()
        sampler.join()


def main() -> int:
    """Run the benchmark, and return the exit code."""
    parser = benchmark_parser("archive", __doc__)
    parser.add_argument("--rounds", type=int, default=7, help="number of pairs of runs (default: 7)")
    parser.add_argument("--leader", action="store_true", help="archive from the leader")
    options = parser.parse_args()
    ratios: list[float] = []
    ages_s: list[float] = []
    with tempfile.TemporaryDirectory() as temporary, Nodes(Path(temporary)) as nodes:
        leader = nodes.leader()
        source = leader if options.leader else next(each for each in nodes.all if each is not leader)
        endpoint = RedisEndpoint("typed-raft", leader.endpoint.port)
        rate(endpoint)  # the keys now exist
        for number in range(options.rounds):
            without = rate(endpoint)
            with closing(ArchiverProcess(Path(temporary) / f"archive{number}", source.name)) as archiver:
                archived = rate_with_archiver(endpoint, archiver, ages_s)
            ratios.append(archived / without)
            print(f"SET/s without the archiver {without:,.0f}, with it {archived:,.0f}: {ratios[-1]:.2f}", flush=True)
    print(f"Median ratio: {median(ratios):.2f}")
    print(f"Age of the archive: median {median(ages_s):.1f} s, maximum {max(ages_s):.1f} s")
    return 0 if median(ratios) >= RATIO_MIN and max(ages_s) < AGE_MAX_S else 1


if __name__ == "__main__":
    sys.exit(main())
