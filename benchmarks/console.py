"""CPU time that an open console costs three nodes with 1,000,000 keys, and the time that its data pages take.

A thread sends the requests of the overview page, each once a second, which is the page's highest rate. Periods with and
without it are interleaved. The other pages read data only when they are opened.

The exit code is 1 if the open console costs the nodes together 5 % of a core or more, otherwise 0.
"""

import json
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import redis

from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Node, Nodes, endpoints_with_metrics
from tests.harness.scraping import http_get

SHARE_MAX: Final = 0.05
PERIOD_S: Final = 10
POLLED: Final = ("/api/overview", "/api/timeline?seconds=3600")
BATCH: Final = 2000


def fill(node: Node, count: int) -> None:
    """Write `count` small keys. A batch that fails, as in an election on a busy machine, is sent again."""
    first = 0
    with node.endpoint.connect(retries=True) as client:
        while first < count:
            try:
                client.mset({f"key:{number}": number for number in range(first, min(first + BATCH, count))})
                first += BATCH
            except redis.ResponseError as error:
                if not str(error).startswith(("UNAVAILABLE", "UNKNOWN")):
                    raise


def get(address: str, path: str) -> str:
    """Return the body of a successful response; exit on any other."""
    status, body = http_get(address, path)
    return body if status == 200 else sys.exit(f"{path}: {status} {body}")


def cpu_share(nodes: Sequence[Node], address: str, paths: Sequence[str]) -> float:
    """Return the share of a core that the nodes use while `paths` are requested once a second."""
    before_s, began = sum(node.total_cpu_s for node in nodes), time.monotonic()
    for second in range(1, PERIOD_S + 1):
        for path in paths:
            get(address, path)
        time.sleep(max(0.0, began + second - time.monotonic()))
    return (sum(node.total_cpu_s for node in nodes) - before_s) / (time.monotonic() - began)


def page_s(address: str, path: str) -> float:
    """Return the seconds until a search has found its first rows, or has ended."""
    began, cursor = time.monotonic(), ""
    while not (page := json.loads(get(address, f"{path}&cursor={cursor}")))["rows"] and page["cursor"]:
        cursor = page["cursor"]
    return time.monotonic() - began


def main() -> int:
    """Run the benchmark, print the figures, and return the exit code."""
    parser = benchmark_parser("console", __doc__)
    parser.add_argument("--keys", type=int, default=1_000_000, metavar="N", help="number of keys (default: 1,000,000)")
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="periods per setting (default: 3)")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory), endpoints_with_metrics()) as nodes:
        nodes.elections.end()
        fill(nodes.leader(), options.keys)
        address = nodes.all[0].endpoint.options[1]
        cpu_share(nodes.all, address, ())  # until the snapshots are written
        rounds = [[cpu_share(nodes.all, address, paths) for paths in ((), POLLED)] for _ in range(options.rounds)]
        closed, opened = map(statistics.median, zip(*rounds, strict=True))
        print(f"three nodes use {closed:.1%} of a core, and {opened:.1%} with an open console")
        print(f"first page of keys: {page_s(address, '/api/keys?db=0'):.2f} s")
        print(f"search of all keys for locks: {page_s(address, '/api/locks?db=0'):.1f} s")
    print(f"the console costs {opened - closed:.1%} of a core; target: below {SHARE_MAX:.0%}")
    return int(opened - closed >= SHARE_MAX)


if __name__ == "__main__":
    sys.exit(main())
