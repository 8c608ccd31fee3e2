"""CPU time that an open console costs three nodes with 1,000,000 keys, and the time that its data pages take.

A thread sends the requests of the overview page, each once a second, which is the page's highest rate. Periods with and
without it are interleaved. The other pages read data only when they are opened.
"""

import json
import sys
import time
from argparse import Namespace
from collections.abc import Iterable, Sequence
from functools import partial
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.load import retrying
from tests.harness.nodes import Node, Nodes, endpoints_with_metrics
from tests.harness.runner import Parser
from tests.harness.scraping import http_get

PERIOD_S: Final = 10
POLLED: Final = ("/api/overview", "/api/timeline?seconds=3600")
BATCH: Final = 2000


def fill(node: Node, count: int) -> None:
    """Write `count` small keys. A batch that fails, as in an election on a busy machine, is sent again."""
    with node.endpoint.connect(retries=True) as client:
        for first in range(0, count, BATCH):
            retrying(partial(client.mset, {f"key:{n}": n for n in range(first, min(first + BATCH, count))}))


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


def add_options(parser: Parser) -> None:
    parser.number("--keys", 1_000_000, "number of keys")
    parser.number("--rounds", 3, "periods per setting")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    with Nodes(directory, endpoints_with_metrics()) as nodes:
        nodes.elections.end()
        fill(nodes.leader(), options.keys)
        address = nodes.all[0].endpoint.options[1]
        cpu_share(nodes.all, address, ())  # until the snapshots are written
        rounds = [[cpu_share(nodes.all, address, paths) for paths in ((), POLLED)] for _ in range(options.rounds)]
        closed, opened = map(median, zip(*rounds, strict=True))
        print(f"three nodes use {closed:.1%} of a core, and {opened:.1%} with an open console")
        print(f"first page of keys: {page_s(address, '/api/keys?db=0'):.2f} s")
        print(f"search of all keys for locks: {page_s(address, '/api/locks?db=0'):.1f} s")
    print(f"the console costs {opened - closed:.1%} of a core")
    return ()
