"""Mass expiry: the time to remove many keys that expire in the same second, and client latency meanwhile.

Three nodes run on loopback, and all keys get the same expiry time. One reader and one writer per node run throughout;
their latency during the removal is printed next to that in the seconds before. No request may fail.
"""

import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from itertools import batched
from pathlib import Path
from typing import Final

from benchmarks.large_store import GIVE_UP_S
from protocol.net.address import HostPort
from tests.harness.load import Load, describe_latencies
from tests.harness.nodes import READY_TIMEOUT_S, Node, Nodes, until
from tests.harness.runner import Parser
from typed_raft.admin.node_client import Access, NodeClient

LOADERS: Final = 3
BATCH_SIZE: Final = 2_000
"""The number of SET commands per pipeline when the keys are loaded."""

BEFORE_S: Final = 10.0
"""Seconds for which the baseline latency is measured, between loading and expiry."""

KEYS_A_SECOND: Final = 10_000
"""The loading rate that the first attempt assumes; it determines how far ahead the expiry time is set."""


def load_keys(node: Node, expires_at_ms: int, keys: range) -> None:
    """Set keys with the given expiry time, in pipelined batches."""
    with closing(NodeClient(HostPort.parse(node.name), Access(), timeout_s=READY_TIMEOUT_S)) as client:
        for some in batched(keys, BATCH_SIZE, strict=False):
            batch = [("SET", f"key:{n:07}", "value", "PXAT", str(expires_at_ms)) for n in some]
            if unexpected := set(client.ask_all(batch)) - {"OK"}:
                raise RuntimeError(f"Unexpected reply: {unexpected.pop()!r}.")


def load_in_time(node: Node, count: int) -> int:
    """Load the keys, and return their expiry time in Unix seconds. If that is too near, start over with a later one."""
    allowed_s = count / KEYS_A_SECOND + 2
    while True:
        began, due_s = time.monotonic(), int(time.time() + allowed_s + BEFORE_S)
        with ThreadPoolExecutor(LOADERS) as threads:
            shares = (range(count * n // LOADERS, count * (n + 1) // LOADERS) for n in range(LOADERS))
            list(threads.map(partial(load_keys, node, 1000 * due_s), shares))
        took_s = time.monotonic() - began
        print(f"{count:,} keys loaded in {took_s:.1f} s", flush=True)
        if time.time() < due_s - BEFORE_S:
            return due_s
        allowed_s = 1.5 * max(allowed_s, took_s)


def readers_and_writers(nodes: Nodes) -> Load:
    """Return a load of one reading and one writing client per node."""
    load = Load(pause_s=0.006)
    load.add_probes(nodes.all, "GET")
    load.add_probes(nodes.all, "SET")
    return load


def longest_latency_s(name: str, nodes: Nodes, load: Load, work: Callable[[], object]) -> float:
    """Print the latencies during `work`, and return the longest. The nodes' wait for a CPU reveals other load."""
    began, waited_s = time.monotonic(), sum(node.waited_s for node in nodes.all)
    work()
    latencies_s, waited_s = load.latencies_s(began), sum(node.waited_s for node in nodes.all) - waited_s
    print(f"{name}: {describe_latencies(latencies_s)}; threads waited {waited_s:.1f} s for a CPU", flush=True)
    return latencies_s[-1]


def wait_until_gone(nodes: Nodes) -> None:
    """Wait until each node has only the clients' keys. INFO also counts expired keys that are not yet removed."""

    def are_gone() -> bool:
        time.sleep(0.25)
        return all(node.info("keyspace")["db0"]["keys"] <= len(nodes.all) for node in nodes.all)

    until(are_gone, "the expired keys were not removed", GIVE_UP_S)


def add_options(parser: Parser) -> None:
    parser.number("--keys", 1_000_000, "number of keys")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        due_s = load_in_time(nodes.leader(), options.keys)
        time.sleep(max(0.0, due_s - BEFORE_S - time.time()))
        with readers_and_writers(nodes) as load:
            longest_latency_s("before expiry", nodes, load, lambda: time.sleep(due_s - time.time()))
            longest_latency_s("during removal", nodes, load, partial(wait_until_gone, nodes))
            gone_s = time.time() - due_s
    print(f"removed on all nodes after {gone_s:.1f} s")
    yield from map(repr, load.exceptions[:10])
