"""The effect of garbage collection, a scrub and a comparison of the data on clients.

Three nodes on loopback hold small sorted sets. All three are checked at once, first while 50 connections send SET, and
then at their faster pace while one slow client per node does. The rate without checks is measured before and after.
Each node times its garbage collections from its start on.

Target: SET keeps 0.9 of its rate.
"""

import re
import sys
import time
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.support.throughput import Workload, redis_benchmark
from protocol.net.address import HostPort
from tests.harness.load import Load, describe_latencies
from tests.harness.nodes import Node, Nodes
from tests.harness.runner import Parser, require
from typed_raft.admin.membership import raft_command

RATIO_MIN: Final = 0.9


def fill(node: Node, megabytes: int) -> None:
    """Write sorted sets of five members until the data has this size."""
    with node.endpoint.connect() as client:
        while client.info("memory")["used_memory"] < megabytes * 10**6:
            pipeline, first = client.pipeline(transaction=False), client.dbsize()
            for number in range(first, first + 2000):
                pipeline.zadd(f"set:{number}", {f"member{n}": n for n in range(5)})
            pipeline.execute()
        print(f"{client.dbsize():,} sorted sets", flush=True)


def is_checking(node: Node, verb: str = "MEMBERS") -> bool:
    """Send a `RAFT` subcommand, and return True if any member is scrubbing or waits for its digest."""
    members = raft_command(HostPort.parse(node.name), node.endpoint.admin_access, verb)["health"]["members"]
    return any(own["is_scrubbing"] or own["wants_digest"] for each in members if (own := each["integrity"]))


def rates(nodes: Nodes) -> list[float]:
    """Return some measurements of the rate of SET."""
    return [redis_benchmark(nodes.leader().endpoint.port, (), Workload("SET", 50), 10_000).per_s for _ in range(8)]


def measure(nodes: Nodes) -> tuple[float, float]:
    """Return the relative rate of SET during the checks, and the longest wait for a reply in seconds."""
    before, began = rates(nodes), time.monotonic()
    for node in nodes.all:
        is_checking(node, "SCRUB")
    during, load = rates(nodes), Load(pause_s=0.04)
    if not is_checking(nodes.all[0]):
        raise RuntimeError("The checks ended before the measurement; use more data.")
    load.add_probes(nodes.all, "SET")
    with load:
        while is_checking(nodes.all[0]):
            time.sleep(1)
    took_s, without = time.monotonic() - began, median(before + rates(nodes))
    print(f"checks of {took_s:.0f} s; SET {median(during):,.0f}/s, without them {without:,.0f}/s")
    print(f"slow clients: {describe_latencies(load.latencies_s())}", flush=True)
    return median(during) / without, load.latencies_s()[-1]


def add_options(parser: Parser) -> None:
    parser.number("megabytes", 300, "size of the data")
    parser.number("--rounds", 2, "number of checks")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("redis-benchmark")
    nodes = Nodes(directory)
    for node in nodes.all:
        node.program = (sys.executable, "-m", "benchmarks.support.gc_pauses")
    with nodes:
        fill(nodes.leader(), options.megabytes)
        rates(nodes)  # creates the keys
        ratios, pauses_s = zip(*(measure(nodes) for _ in range(options.rounds)), strict=True)
        gc_s = max(float(each) for node in nodes.all for each in re.findall(r"gc pause (\S+)", node.output))
        print(f"SET keeps {median(ratios):.2f} of its rate")
        print(f"longest collection {1000 * gc_s:.0f} ms; longest wait during the checks {1000 * max(pauses_s):.0f} ms")
    if median(ratios) < RATIO_MIN:
        yield f"the target is a ratio of {RATIO_MIN}"
