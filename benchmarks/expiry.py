"""Mass expiry: the time to remove many keys that expire in the same second, and client latency meanwhile.

Three nodes run on loopback, and all keys get the same expiry time. One reader and one writer per node run throughout;
their latency during the removal is printed next to that in the seconds before.

Targets: 1,000,000 keys are gone within 30 s, and no request takes longer than 50 ms meanwhile.
"""

import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Final

from server.net.address import HostPort
from tests.harness.load import Load, describe_latencies
from tests.harness.nodes import READY_TIMEOUT_S, Node, Nodes, until
from tests.harness.runner import Parser
from typed_raft.admin.node_client import Access, NodeClient

GONE_S: Final = 30.0
WAIT_S: Final = 0.05
"""Maximum latency of a request while the keys are removed, in seconds."""

LOADERS: Final = 3
BATCH_SIZE: Final = 2_000
"""The number of SET commands per pipeline when the keys are loaded."""

BEFORE_S: Final = 10.0
"""Seconds for which the baseline latency is measured, between loading and expiry."""

KEYS_A_SECOND: Final = 10_000
"""Minimum loading rate expected of any machine; it determines how far ahead the expiry time is set."""


def load_keys(node: Node, expires_at_ms: int, keys: range) -> None:
    """Set keys with the given expiry time, in pipelined batches."""
    with closing(NodeClient(HostPort.parse(node.name), Access(), timeout_s=READY_TIMEOUT_S)) as client:
        for start in range(0, len(keys), BATCH_SIZE):
            batch = [("SET", f"key:{n:07}", "value", "PXAT", str(expires_at_ms)) for n in keys[start:][:BATCH_SIZE]]
            if unexpected := set(client.ask_all(batch)) - {"OK"}:
                raise RuntimeError(f"Unexpected reply: {unexpected.pop()!r}.")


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

    until(are_gone, "the expired keys were not removed", 10 * GONE_S)


def add_options(parser: Parser) -> None:
    parser.number("--keys", 1_000_000, "number of keys")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        began, due_s = time.monotonic(), int(time.time() + options.keys / KEYS_A_SECOND + BEFORE_S) + 2
        with ThreadPoolExecutor(LOADERS) as threads:
            shares = (range(options.keys * n // LOADERS, options.keys * (n + 1) // LOADERS) for n in range(LOADERS))
            list(threads.map(partial(load_keys, nodes.leader(), 1000 * due_s), shares))
        print(f"{options.keys:,} keys loaded in {time.monotonic() - began:.1f} s", flush=True)
        if (spare_s := due_s - BEFORE_S - time.time()) < 0:
            raise TimeoutError("Loading the keys took too long to finish before their expiry time.")
        time.sleep(spare_s)
        with readers_and_writers(nodes) as load:
            longest_latency_s("before expiry", nodes, load, lambda: time.sleep(due_s - time.time()))
            longest_s = longest_latency_s("during removal", nodes, load, partial(wait_until_gone, nodes))
            gone_s = time.time() - due_s
    print(f"removed on all nodes after {gone_s:.1f} s")
    yield from map(repr, load.exceptions[:10])
    if gone_s > GONE_S or longest_s > WAIT_S:
        yield f"the targets are {GONE_S:.0f} s and {WAIT_S * 1000:.0f} ms"
