"""Effect of 8 MB values on the latency of small requests and on the leader's stability.

Three nodes run on loopback, each with one client that reads a small key and one that writes another. After a baseline
period, a further client writes one large value per second through a follower and reads it back.

The exit code is 1 if the slowest read is then more than 50 ms slower than before or there is an election, otherwise 0.
Run it on an otherwise idle machine.
"""

import argparse
import random
import signal
import sys
import tempfile
import threading
import time
from functools import partial
from pathlib import Path
from typing import Final

import redis

from benchmarks.support.background import Background
from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.nodes import Node, Nodes

DELAY_MAX_S: Final = 0.05
EVERY_S: Final = 1.0
PAUSE_S: Final = 0.005
KEYS: Final = 8


class SmallValueClients(Background):
    """One reader and one writer of small values per node, which record their latencies."""

    def __init__(self, nodes: Nodes) -> None:
        self._reads: Final[list[float]] = []
        self._writes: Final[list[float]] = []
        super().__init__(partial(self._ask, node, took) for node in nodes.all for took in self._kinds)

    @property
    def _kinds(self) -> tuple[list[float], list[float]]:
        return self._reads, self._writes

    def _ask(self, node: Node, took: list[float], is_over: threading.Event) -> None:
        with node.endpoint.connect() as client:
            while not is_over.wait(PAUSE_S):
                began = time.monotonic()
                if took is self._reads:
                    client.get("small")
                else:
                    client.set(f"small{node.endpoint.port}", "value")
                took.append(time.monotonic() - began)

    def forget(self) -> None:
        """Discard the latencies recorded so far."""
        for took in self._kinds:
            took.clear()

    def longest_read_s(self) -> float:
        """Return the maximum latency of the recorded reads."""
        return max(self._reads)

    def __str__(self) -> str:
        """Summarize the read and write latencies in one line."""
        return "; ".join(f"{name} {_figures(took)}" for name, took in (("GET", self._reads), ("SET", self._writes)))


def _figures(took: list[float]) -> str:
    ordered = [each * 1000 for each in sorted(took)]
    median, p99 = ordered[len(ordered) // 2], ordered[len(ordered) * 99 // 100]
    return f"{len(ordered):,} requests, median {median:.1f} ms, p99 {p99:.0f} ms, longest {ordered[-1]:.0f} ms"


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("large-values", __doc__)
    parser.add_argument(
        "--bytes", type=int, default=8_000_000, metavar="N", help="size of a value (default: 8,000,000)"
    )
    parser.add_argument("--seconds", type=int, default=20, metavar="S", help="duration of each phase (default: 20)")
    parser.add_argument("--text", action="store_true", help="use text values instead of binary")
    return parser.parse_args()


def write_large(node: Node, size: int, seconds: int, *, text: bool) -> list[float]:
    """Write and read back large values; return the latency of each acknowledged write, in seconds."""
    dice, took = random.Random(1), []
    with redis.Redis(port=node.endpoint.port, socket_timeout=10) as client:
        for number in range(int(seconds / EVERY_S)):
            began = time.monotonic()
            value = dice.randbytes(size // 2).hex().encode() if text else dice.randbytes(size)
            asked = time.monotonic()
            try:
                client.set(f"large{number % KEYS}", value)
            except redis.ResponseError as error:
                print(f"a large value was rejected: {error}")
                continue
            took.append(time.monotonic() - asked)
            if client.get(f"large{number % KEYS}") != value:
                raise AssertionError("a large value was read back differently")
            time.sleep(max(began + EVERY_S - time.monotonic(), 0))
    return took


def current_term(nodes: Nodes) -> int:
    """Return the Raft term that the first node reports."""
    with nodes.all[0].endpoint.connect() as client:
        return int(client.info("raft")["term"])


def main() -> int:
    """Run the benchmark and return the exit code."""
    asked = arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory)) as nodes:
        leader = nodes.leader()
        follower = next(node for node in nodes.all if node is not leader)
        with SmallValueClients(nodes) as small:
            time.sleep(1)
            small.forget()
            time.sleep(asked.seconds)
            before_s, before = small.longest_read_s(), current_term(nodes)
            print(f"without: {small}", flush=True)
            small.forget()
            took = write_large(follower, asked.bytes, asked.seconds, text=asked.text)
            delay_s, elections = small.longest_read_s() - before_s, current_term(nodes) - before
            print(f"with:    {small}")
    print(f"{len(took)} large values, written in {_figures(took)}")
    print(
        f"reads waited {delay_s * 1000:.0f} ms longer (limit {DELAY_MAX_S * 1000:.0f}), elections {elections} (limit 0)"
    )
    return 0 if delay_s <= DELAY_MAX_S and not elections else 1


if __name__ == "__main__":
    sys.exit(main())
