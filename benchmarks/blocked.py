"""Effect of blocked clients on the latency of other clients.

Three nodes run on loopback. One client sends sequential SETs, then GETs, in three interleaved settings: alone, with
1,000 idle connections to the same node, and with 1,000 clients blocked there in BLPOP.

Target: the median latency with blocked clients is at most 10 % above that with idle ones.
"""

import socket
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.nodes import Node, Nodes, until
from tests.harness.runner import Parser

REQUESTS: Final = 500
RATIO_MAX: Final = 1.1
SETTLED_S: Final = 0.5
IDLE: Final = b"PING\r\n"
WAITING: Final = b"BLPOP nothing:NUMBER 0\r\n"


def connect_others(node: Node, count: int, options: bytes) -> ExitStack:
    """Open `count` connections and send the request on each. They stay open until the returned stack is closed."""
    with ExitStack() as opened:
        for number in range(count):
            stream = opened.enter_context(socket.create_connection((node.endpoint.host, node.endpoint.port)))
            stream.sendall(options.replace(b"NUMBER", b"%d" % (number % 100)))
        time.sleep(SETTLED_S)
        blocked = count if options == WAITING else 0
        until(lambda: node.info("clients")["blocked_clients"] == blocked, f"{blocked:,} clients should be blocked")
        return opened.pop_all()


def median_latency_us(ask: Callable[[], object]) -> float:
    """Return the median latency of `REQUESTS` calls, in microseconds."""
    took = []
    for _ in range(REQUESTS):
        began = time.perf_counter()
        ask()
        took.append(time.perf_counter() - began)
    return median(took) * 1e6


def add_options(parser: Parser) -> None:
    parser.number("--clients", 1000, "idle or blocked clients")
    parser.number("--rounds", 15, "runs per setting")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes, (node := nodes.followers()[0]).endpoint.connect() as client:
        for name, ask in {"SET": lambda: client.set("key", "x"), "GET": lambda: client.get("key")}.items():
            alone: list[float] = []
            beside: dict[bytes, list[float]] = {IDLE: [], WAITING: []}
            for _ in range(options.rounds):
                alone.append(median_latency_us(ask))
                for what, took in beside.items():
                    with connect_others(node, options.clients, what):
                        took.append(median_latency_us(ask))
            idle, waiting = (median(took) for took in beside.values())
            summary = f"{median(alone):.0f} µs alone, {idle:.0f} with {options.clients:,} idle clients"
            print(f"{name}: {summary}, {waiting:.0f} with blocked clients; ratio {waiting / idle:.2f}", flush=True)
            if waiting / idle > RATIO_MAX:
                yield f"{name}: the target is a ratio of {RATIO_MAX}"
