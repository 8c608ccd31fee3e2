"""Start-up time of the test fixture `LocalCluster`, relative to that of a single node.

Both start with empty directories, in interleaved rounds, and are timed until they serve a read. The median of the
fixture, which has three nodes and a relay, may be at most twice that of the node.
"""

import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.nodes import Nodes
from tests.harness.runner import Parser
from typed_raft.testing import LocalCluster

RATIO_MAX: Final = 2.0


def start_s(cluster: AbstractContextManager[object]) -> float:
    """Return the seconds that a cluster needs to start."""
    began = time.monotonic()
    with cluster:
        return time.monotonic() - began


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 9, "starts of each")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    node, fixture = [], []
    for number in range(options.rounds):
        node.append(start_s(Nodes(directory / f"node{number}", size=1)))
        fixture.append(start_s(LocalCluster(directory=directory / f"fixture{number}")))
    ratio = median(fixture) / median(node)
    print(f"one node {median(node):.2f} s, fixture {median(fixture):.2f} s: {ratio:.2f} times")
    if ratio > RATIO_MAX:
        yield f"the target is {RATIO_MAX:g} times"
