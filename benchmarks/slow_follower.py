"""Write latency while one follower is slow, relative to that without a slow follower.

Three nodes run on loopback and reach each other through a relay, which delays the leader's messages to one follower.
One connection sends `SET` to the leader. Each follower is slowed in turn, so the one that the leader prefers is too.

Target: a slow follower makes the median write at most 1.5 times as slow.
"""

import time
from argparse import Namespace
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.links import relayed
from tests.harness.load import describe_latencies
from tests.harness.nodes import Client, Nodes
from tests.harness.runner import Parser

RATIO_MAX: Final = 1.5
WRITES: Final = 500
"""Number of writes in each round and setting."""


def write_latencies_s(client: Client) -> list[float]:
    """Send `WRITES` writes one after another, and return their latencies."""
    latencies = []
    for number in range(WRITES):
        began = time.perf_counter()
        client.set(f"{number:032}", "v" * 32)
        latencies.append(time.perf_counter() - began)
    return latencies


def add_options(parser: Parser) -> None:
    parser.number("--delay", 20, "the follower's delay in milliseconds")
    parser.number("--rounds", 3, "runs per setting")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    found: defaultdict[str, list[float]] = defaultdict(list)
    with (
        relayed() as links,
        Nodes(directory, links.endpoints) as nodes,
        (leader := nodes.leader()).endpoint.connect() as client,
    ):
        to_followers = [link for link in links.all if nodes.all[link[0]] is leader]
        for _ in range(options.rounds):
            found["no slow follower"] += write_latencies_s(client)
            for number, link in enumerate(to_followers, 1):
                links.set_delay(link, options.delay)
                found[f"follower {number} slowed by {options.delay} ms"] += write_latencies_s(client)
                links.set_delay(link, 0)
    for name, latencies_s in found.items():
        ratio = median(latencies_s) / median(found["no slow follower"])
        print(f"{name}: {ratio:.2f} times; {describe_latencies(sorted(latencies_s))}")
        if ratio > RATIO_MAX:
            yield f"the target is {RATIO_MAX} times"
