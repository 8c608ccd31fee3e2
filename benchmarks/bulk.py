"""CPU time of one node for large commands, a restart after them, pipelined SET and a first start.

The large commands are SADD, HSET, ZADD, RPUSH, MSET, ZUNIONSTORE and COPY, with 50,000 members each. Their time runs
until the node is idle again, so it includes the snapshots. The restart follows a SIGKILL. Both starts end when the node
serves a read. SET is measured on a new node with `redis-benchmark`, on 64 connections with pipelines of 16.

With `--against`, the runs of the checkouts are interleaved. The output has their medians, and the median of the ratios
within a round. Linux only.
"""

import sys
import tempfile
import time
from argparse import Namespace
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from itertools import chain, product
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

from benchmarks.support.throughput import Workload, redis_benchmark
from tests.harness.nodes import ROOT, Node, Nodes, until
from tests.harness.runner import Parser, print_table, require

SET_TURNS: Final = 6
SETS_PER_TURN: Final = 40_960
IDLE_SHARE: Final = 0.05
"""The share of a core below which a node counts as idle."""


class Costs(NamedTuple):
    """The CPU times of one run."""

    member_us: float
    restart_s: float
    set_us: float
    start_s: float


ROWS: Final = ("large commands, µs per member", "restart after them, s", "pipelined `SET`, µs", "first start, s")


def large_commands(members: int) -> list[tuple[str, ...]]:
    """Return the seven commands, each of which writes `members` records."""
    names = [f"member:{number}" for number in range(members)]
    pairs = tuple(chain.from_iterable((name, f"value:{name}") for name in names))
    scored = tuple(chain.from_iterable((str(number * 7919 % members), name) for number, name in enumerate(names)))
    return [
        ("SADD", "set", *names),
        ("HSET", "hash", *pairs),
        ("ZADD", "zset", *scored),
        ("RPUSH", "list", *names),
        ("MSET", *pairs),
        ("ZUNIONSTORE", "union", "1", "zset"),
        ("COPY", "hash", "copy"),
    ]


@contextmanager
def new_node(directory: Path, checkout: Path) -> Iterator[Node]:
    """Start a single node with the code of a checkout, and wait until it serves."""
    with closing(Nodes(Path(tempfile.mkdtemp(dir=directory)), size=1, checkout=checkout).all[0]) as node:
        node.start()
        until(lambda: "became leader" in node.output, "the node has not led")  # polling it would use its CPU
        node.wait_until_serving()
        yield node


def wait_until_idle(node: Node) -> None:
    """Wait until the node has hardly used or waited for a CPU during half a second."""
    before = 0.0
    while (busy_s := node.cpu_s + node.waited_s) - before > IDLE_SHARE / 2:
        before = busy_s
        time.sleep(0.5)


def measure(directory: Path, checkouts: Sequence[Path], members: int) -> list[Costs]:
    """Measure the costs of each checkout once. The nodes take turns, because a machine's speed may vary."""
    commands = large_commands(members)
    with ExitStack() as stack:
        nodes = [stack.enter_context(new_node(directory, checkout)) for checkout in checkouts]
        start_s = [node.total_cpu_s for node in nodes]
        for command, node in product(commands, nodes):
            with node.endpoint.connect(retries=True) as client:
                client.execute_command(*command)
        for node in nodes:
            wait_until_idle(node)
        member_us = cpu_us_since(nodes, start_s, members * len(commands))
        restart_s = [restart(node, members) for node in nodes]
    with ExitStack() as stack:
        nodes = [stack.enter_context(new_node(directory, checkout)) for checkout in checkouts]
        before_s = [node.total_cpu_s for node in nodes]
        for _, node in product(range(SET_TURNS), nodes):
            redis_benchmark(node.endpoint.port, (), Workload("SET", 64, 16), SETS_PER_TURN)
        set_us = cpu_us_since(nodes, before_s, SET_TURNS * SETS_PER_TURN)
    return [Costs(*each) for each in zip(member_us, restart_s, set_us, start_s, strict=True)]


def cpu_us_since(nodes: Sequence[Node], before_s: Sequence[float], count: int) -> list[float]:
    """Return each node's CPU time since an earlier reading, in microseconds for each of `count` operations."""
    return [1e6 * (node.total_cpu_s - before) / count for node, before in zip(nodes, before_s, strict=True)]


def restart(node: Node, members: int) -> float:
    """Kill and restart a node after the large commands, and return its CPU seconds until it serves."""
    node.kill()
    node.restart()
    cpu_s = node.total_cpu_s
    with node.endpoint.connect() as client:
        if (found := client.hlen("copy")) != members:
            sys.exit(f"After the restart, the copied hash has {found} of {members} fields.")
    return cpu_s


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 3, "runs of each checkout")
    parser.number("--members", 50_000, "members per command")
    parser.path("--against", "also measure the checkout in this directory")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    require("redis-benchmark")
    checkouts = [ROOT] if options.against is None else [ROOT, options.against]
    for checkout in checkouts:
        with new_node(directory, checkout):
            pass  # compiles the modules, which a first start of an installed package does not pay for
    rounds = [measure(directory, checkouts, options.members) for _ in range(options.rounds)]
    rows = []
    for at, row in enumerate(ROWS):
        cells = [median(costs[at] for costs in runs) for runs in zip(*rounds, strict=True)]
        if options.against is not None:
            cells.append(median(ours[at] / theirs[at] for ours, theirs in rounds))
        rows.append((row, *(f"{cell:.2f}" for cell in cells)))
    print_table(("CPU time", "This checkout", *([] if options.against is None else [options.against, "Ratio"])), *rows)
    return ()
