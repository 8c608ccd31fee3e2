"""Effect of blocked clients on the latency of other clients.

Three nodes run on loopback. One client sends sequential SETs, then GETs, in three interleaved settings: alone, with
1,000 idle connections to the same node, and with 1,000 clients blocked there in BLPOP.

The exit code is 0 if the median latency with blocked clients is at most 10 % above that with idle ones, otherwise 1.
"""

import signal
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Final

from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Node, Nodes

CLIENTS: Final = 1_000
ROUNDS: Final = 15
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
        return opened.pop_all()


def median_latency_us(ask: Callable[[], object]) -> float:
    """Return the median latency of `REQUESTS` calls, in microseconds."""
    took = []
    for _ in range(REQUESTS):
        began = time.perf_counter()
        ask()
        took.append(time.perf_counter() - began)
    return median(took) * 1e6


def main() -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("blocked", __doc__)
    parser.add_argument(
        "--clients", type=int, default=CLIENTS, metavar="N", help=f"idle or blocked clients (default: {CLIENTS:,})"
    )
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    ratios = []
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory)) as nodes:
        node = next(each for each in nodes.all if each is not nodes.leader())
        with node.endpoint.connect() as client:
            for name, ask in {"SET": lambda: client.set("key", "x"), "GET": lambda: client.get("key")}.items():
                alone: list[float] = []
                beside: dict[bytes, list[float]] = {IDLE: [], WAITING: []}
                for _ in range(ROUNDS):
                    alone.append(median_latency_us(ask))
                    for what, took in beside.items():
                        with connect_others(node, options.clients, what):
                            took.append(median_latency_us(ask))
                idle, waiting = (median(took) for took in beside.values())
                ratios.append(waiting / idle)
                summary = f"{median(alone):.0f} µs alone, {idle:.0f} with {options.clients:,} idle clients"
                print(f"{name}: {summary}, {waiting:.0f} with blocked clients; ratio {ratios[-1]:.2f}", flush=True)
    return 0 if max(ratios) <= RATIO_MAX else 1


if __name__ == "__main__":
    sys.exit(main())
