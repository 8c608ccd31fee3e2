"""Effect of a running archiver on the throughput of SET, and the archive's age meanwhile.

Three nodes on loopback serve 64 connections at the leader. Runs with and without an archiver are interleaved; it reads
from a follower, or with --leader from the leader, and shares the nodes' processors and disk.

Targets: the median ratio of the rates is at least 0.9, and the archive is less than two of the archiver's
intervals behind.
"""

import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.support.throughput import Workload, redis_benchmark
from tests.harness.archiver import ArchiverProcess
from tests.harness.background import Background
from tests.harness.nodes import Node, Nodes
from tests.harness.runner import Parser, require
from typed_raft.archive.archiver import INTERVAL_S
from typed_raft.archive.files import segment_head
from typed_raft.archive.local_store import LocalStore

RATIO_MIN: Final = 0.9
AGE_MAX_S: Final = 2 * INTERVAL_S
LOADS_PER_RUN: Final = 8


def rate(node: Node) -> float:
    """Return the requests per second over several seconds."""
    load = Workload("SET", 64)
    return redis_benchmark(node.endpoint.port, (), load, LOADS_PER_RUN * load.requests).per_s


def sample_age(archive: Path, ages_s: list[float], is_over: threading.Event) -> None:
    """Add samples of the archive's age to `ages_s`."""
    while not is_over.wait(0.3):
        latest = [each for each in LocalStore(archive).files() if each.name.endswith(".segment")][-1]
        ages_s.append(time.time() - segment_head(latest).until_ms / 1000)


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 7, "pairs of runs")
    parser.add_argument("--leader", action="store_true", help="archive from the leader")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("redis-benchmark")
    ratios, ages_s = list[float](), list[float]()
    with Nodes(directory) as nodes:
        leader = nodes.leader()
        source = leader if options.leader else nodes.other_than(leader)
        rate(leader)  # the keys now exist
        for number in range(options.rounds):
            without = rate(leader)
            with closing(ArchiverProcess(directory / f"archive{number}", source.name)) as archiver:
                archiver.start()
                archiver.wait_until_complete(0)
                with Background([partial(sample_age, archiver.directory, ages_s)]):
                    archived = rate(leader)
            ratios.append(archived / without)
            print(f"SET/s without the archiver {without:,.0f}, with it {archived:,.0f}: {ratios[-1]:.2f}", flush=True)
    print(f"Median ratio: {median(ratios):.2f}")
    print(f"Age of the archive: median {median(ages_s):.1f} s, maximum {max(ages_s):.1f} s")
    if median(ratios) < RATIO_MIN or max(ages_s) >= AGE_MAX_S:
        yield f"the targets are a ratio of {RATIO_MIN} and an age below {AGE_MAX_S:g} s"
