"""Start-up time of the test fixture `LocalCluster`, relative to that of a single node.

Both start with empty directories, in interleaved rounds, and are timed until they serve a read. The median of the
fixture, which has three nodes and a relay, may be at most twice that of the node.

The exit code is 1 if the target is missed, otherwise 0.
"""

import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Endpoint, Nodes, free_ports
from typed_raft.testing import LocalCluster

RATIO_MAX: Final = 2.0


def start_s(launcher: Callable[[Path], AbstractContextManager[object]]) -> float:
    """Return the seconds that a launcher needs to start in an empty directory."""
    with tempfile.TemporaryDirectory() as directory:
        began = time.monotonic()
        with launcher(Path(directory)):
            return time.monotonic() - began


def main() -> int:
    """Measure, print the medians, and return the exit code."""
    parser = benchmark_parser("fixture", __doc__)
    parser.add_argument("--rounds", type=int, default=9, metavar="N", help="number of starts of each (default: 9)")
    node, fixture = [], []
    for _ in range(max(1, parser.parse_args().rounds)):
        node.append(start_s(lambda directory: Nodes(directory, [Endpoint(port=port) for port in free_ports(1)])))
        fixture.append(start_s(lambda directory: LocalCluster(directory=directory)))
    ratio = median(fixture) / median(node)
    print(f"one node {median(node):.2f} s, fixture {median(fixture):.2f} s: {ratio:.2f} times (target: {RATIO_MAX:g})")
    return int(ratio > RATIO_MAX)


if __name__ == "__main__":
    sys.exit(main())
