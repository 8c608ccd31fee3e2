"""Duration of a backup of large values, and its effect on client latency. `ordinary-data` backs up small hashes.

Three nodes on loopback hold data in 10 kB values, and one client per node reads and writes sequentially.
Backups are taken from a follower, interleaved with periods without a backup. The last one is then restored and compared
with the cluster's data.

Target: a backup raises the median latency by at most 20 %. The restored data must be equal.
"""

import hashlib
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from functools import partial
from itertools import batched
from pathlib import Path
from random import Random
from statistics import median
from typing import Final

import redis

from tests.harness.load import Load, describe_latencies
from tests.harness.nodes import Node, Nodes, run_command
from tests.harness.runner import Parser

VALUE_BYTES: Final = 10_000
BATCH_SIZE: Final = 100
QUIET_S: Final = 10.0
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


def digest(node: Node) -> str:
    """Return a hash of all keys and values, except those that the clients keep changing."""
    found = hashlib.sha256()
    with redis.Redis(port=node.endpoint.port) as client:
        keys = sorted(key for key in client.scan_iter(count=1000) if not key.startswith(b"probe:"))
        for some in batched(keys, BATCH_SIZE, strict=False):
            for key, value in zip(some, client.mget(some), strict=True):
                found.update(b"%d %b %d %b" % (len(key), key, len(value), value))
    return found.hexdigest()


def median_latency_s(nodes: Nodes, name: str, work: Callable[[], object]) -> float:
    """Print the latencies of one client per node during `work`, and return their median."""
    (load := Load(pause_s=0.004)).add_probes(nodes.all, "INCR", "GET")
    with load:
        work()
    print(f"{name}: {describe_latencies(load.latencies_s())}")
    if load.exceptions:
        raise load.exceptions[0]
    return median(load.latencies_s())


def back_up(nodes: Nodes, follower: Node, file: Path) -> tuple[float, float]:
    """Take one backup; return its duration in seconds and the relative increase of the median latency during it."""
    before_s = median_latency_s(nodes, "without a backup", partial(time.sleep, QUIET_S))
    began = time.monotonic()
    during_s = median_latency_s(nodes, "during the backup", partial(run_command, "backup", follower.name, file))
    took_s, longer = time.monotonic() - began, during_s / before_s - 1
    print(f"the backup took {took_s:.1f} s, median latency {longer:+.0%}", flush=True)
    return took_s, longer


def add_options(parser: Parser) -> None:
    parser.number("megabytes", 1000, "size of the data")
    parser.number("--rounds", 3, "number of backups")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        fill(nodes.leader(), options.megabytes)
        follower = nodes.followers()[0]
        files = [directory / f"backup{number}" for number in range(options.rounds)]
        found = [back_up(nodes, follower, file) for file in files]
        expected = digest(follower)
    began = time.monotonic()
    run_command("restore", files[-1], directory / "new" / "node1")
    print(f"the restore took {time.monotonic() - began:.1f} s")
    with Nodes(directory / "new", size=1) as restored:
        if digest(restored.all[0]) != expected:
            yield "the restored data is not equal"
    took_s, longer = (median(each) for each in zip(*found, strict=True))
    print(f"medians: {took_s:.1f} s, latency {longer:+.0%}")
    if longer > SLOWDOWN_MAX:
        yield f"the target is {SLOWDOWN_MAX:+.0%}"
