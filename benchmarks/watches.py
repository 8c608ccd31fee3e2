"""CPU time of a write to a replicated object that has many watches, relative to one that has none.

Three nodes run on loopback. One client makes deposits to one account, one at a time. Each watch follows the balance of
its own account, so a write affects one of them. Rounds with and without watches are interleaved. The CPU time is that
of the nodes, their workers, and this process, which holds the writer and the watches. It needs Linux.

Target: the watches make a write at most twice as expensive.
"""

import time
from argparse import Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median
from typing import Final

import typed_raft
from tests.harness.bank import Bank
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser, print_table

RATIO_MAX: Final = 2.0


def measure(nodes: Nodes, watches: int, seconds: float) -> tuple[float, float]:
    """Return the writes per second, and the CPU microseconds per write."""

    def cpu_s() -> float:
        return time.process_time() + sum(node.cpu_s for node in nodes.all)

    with typed_raft.connect(nodes.addresses) as store, ThreadPoolExecutor(watches + 1) as threads:
        bank = Bank.open(store, "main")
        bank.deposit("a0", 1)
        balances = [bank.balance.watch(f"a{number}") for number in range(watches)]
        try:
            for each in balances:
                next(each)
            results = [threads.submit(lambda each: [*each], each) for each in balances]
            time.sleep(0.5 * bool(watches))  # each watch opens a connection
            before, began, writes = cpu_s(), time.monotonic(), 0
            while (elapsed_s := time.monotonic() - began) < seconds:
                bank.deposit("a0", 1)
                writes += 1
            used_s = cpu_s() - before
        finally:
            for each in balances:
                each.close()
        if watches and (not results[0].result() or any(each.result() for each in results[1:])):
            raise RuntimeError("Exactly one watch must have had new results.")
    return writes / elapsed_s, 1e6 * used_s / writes


def add_options(parser: Parser) -> None:
    parser.number("--watches", 150, "watches of the object")
    parser.number("--rounds", 5, "number of rounds")
    parser.number("--seconds", 4, "length of a measurement; an idle watch sends a request every 2 s")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    sizes = 0, options.watches
    with Nodes(directory, options=("--objects", "tests.harness.bank")) as nodes:
        rounds = [[measure(nodes, size, options.seconds) for size in sizes] for _ in range(options.rounds)]
    rows, ratio = [], 1.0
    for number, size in enumerate(sizes):
        rate, cpu_us = map(median, zip(*(each[number] for each in rounds), strict=True))
        ratio = median(each[number][1] / each[0][1] for each in rounds)
        rows.append((size, f"{rate:,.0f}", f"{cpu_us:,.0f}", f"{ratio:.2f}"))
    print_table(("Watches", "Writes per second", "CPU per write, µs", "Ratio"), *rows)
    if ratio > RATIO_MAX:
        yield f"the target is a ratio of {RATIO_MAX}"
