"""Recovery times with a gigabyte of large values, and client latency on the other nodes meanwhile.

The values are strings of 10 kB. Small keys cost far more per byte: `ordinary-data` measures those.

Three nodes run on loopback, and clients of the unaffected nodes write and read throughout. The parts:

- `kill`: a follower is killed and restarted. With `--cold` its files are first dropped from the page cache, as after a
  power cycle.
- `freeze`: a follower is frozen until the entries that it lacks are compacted, so that it needs a snapshot when it
  resumes.
- `join`: a fourth node joins and receives all data.

No request may fail.
"""

import os
import random
import signal
import sys
import time
from argparse import Namespace
from collections.abc import Iterable, Iterator
from itertools import batched
from pathlib import Path
from typing import Final

import redis

from tests.harness.faults import Faults
from tests.harness.load import Load, describe_latencies
from tests.harness.nodes import Node, Nodes, until
from tests.harness.resource_usage import Usage
from tests.harness.runner import Parser

GIVE_UP_S: Final = 900.0
"""Seconds after which a step counts as hung."""

BATCH_SIZE: Final = 50
"""The number of keys per MSET when the data is loaded."""


def fill(node: Node, keys: Iterable[int], size: int, *, binary: bool) -> float:
    """Write a value of `size` bytes under each key, and return the seconds that this took."""
    dice, began = random.Random(1), time.monotonic()
    with redis.Redis(port=node.endpoint.port, socket_timeout=30) as client:
        for numbers in batched(keys, BATCH_SIZE, strict=False):
            block = dice.randbytes(size if binary else size // 2)
            value = block if binary else block.hex().encode()
            client.mset({f"key{number}": b"%d %b" % (number, value) for number in numbers})
    return time.monotonic() - began


def wait_for_catch_up(node: Node, leader: Node) -> float:
    """Wait until the node reaches the leader's current applied index, and return the seconds taken."""
    began, goal = time.monotonic(), leader.info()["applied_index"]

    def has_caught_up() -> bool:
        time.sleep(0.1)
        return bool(node.info().get("applied_index", -1) >= goal)

    until(has_caught_up, f"{node.name} has not caught up", GIVE_UP_S)
    return time.monotonic() - began


def drop_page_cache(directory: Path) -> None:
    """Evict the files in this directory from the page cache, so that the next read goes to the disk."""
    for path in directory.rglob("*"):
        if path.is_file():
            with path.open("rb") as file:
                os.fsync(file.fileno())  # dirty pages cannot be evicted
                if sys.platform == "linux":
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                else:
                    sys.exit("--cold needs Linux.")


def kill(nodes: Nodes, node: Node, options: Namespace) -> float:
    """Kill and restart a node, and wait until it has caught up; return the seconds until it served again."""
    with Faults(nodes).applied("kill", node):
        if options.cold:
            drop_page_cache(node.directory)
        began = time.monotonic()
    serves_s = time.monotonic() - began
    wait_for_catch_up(node, nodes.leader())
    return serves_s


def freeze(nodes: Nodes, node: Node, options: Namespace) -> float:
    """Freeze a node while the leader writes enough to compact the log; return the seconds that it needs to catch up."""
    leader = nodes.leader()
    node.signal(signal.SIGSTOP)  # `Faults` would give up on a node that needs a minute to serve again
    fill(leader, range(options.missed), options.bytes, binary=options.binary)
    node.signal(signal.SIGCONT)
    return wait_for_catch_up(node, leader)


def join(nodes: Nodes, _follower: Node, _options: Namespace) -> float:
    """Start a node with `--join`, and return the seconds until it has all data."""
    leader = nodes.leader()
    (node := nodes.add("--join", leader.name)).start()
    return wait_for_catch_up(node, leader)


PARTS: Final = {
    "kill": (kill, "Serving after a kill"),
    "freeze": (freeze, "Caught up after a freeze"),
    "join": (join, "New node caught up"),
}


def print_usage(nodes: Nodes) -> None:
    """Print each node's memory and disk usage."""
    for node in nodes.all:
        usage = Usage.of(node.pid, node.directory)
        print(f"  {node.name}: memory {usage.memory_mb:,.0f} MB, directory {usage.data_mb + usage.trail_mb:,.0f} MB")


def add_options(parser: Parser) -> None:
    parser.number("--keys", 100_000, "number of keys")
    parser.number("--bytes", 10_000, "size of each value")
    parser.number("--missed", 40_000, "writes during the freeze")
    parser.add_argument("--binary", action="store_true", help="use binary values instead of text")
    parser.add_argument("--cold", action="store_true", help="drop the killed node's files from the page cache")
    parser.some_of("--only", tuple(PARTS))


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        took_s = fill(nodes.leader(), range(options.keys), options.bytes, binary=options.binary)
        size_mb = options.keys * options.bytes / 1e6
        print(f"{options.keys:,} strings of {options.bytes:,} bytes, {size_mb:,.0f} MB, written in {took_s:.0f} s")
        for node in nodes.all:
            wait_for_catch_up(node, nodes.leader())
        print_usage(nodes)
        victim, other = nodes.followers()
        (load := Load(pause_s=0.01)).add_probes([nodes.leader(), other], "SET", "GET")
        with load:
            time.sleep(5)
            print(f"Baseline: {describe_latencies(load.latencies_s())}", flush=True)
            for part, name in map(PARTS.__getitem__, options.only):
                began = time.monotonic()
                took_s, latencies_s = part(nodes, victim, options), load.latencies_s(began)
                print(f"{name}: {took_s:.1f} s; {describe_latencies(latencies_s)}", flush=True)
        yield from sorted(set(map(str, load.exceptions)))[:10]
        print_usage(nodes)
