"""Cost of exactly-once: the rate of SET without a session, with one, and through the proxy.

Three nodes run on loopback, and their leader gets one request at a time on each connection. Keys and values have 32
bytes. One small Python client generates all loads, because `redis-benchmark` cannot number its requests. The runs are
interleaved; the output has their medians, and the median of the ratios within a round.
"""

import selectors
import socket
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from typing import Final, NamedTuple

from kvstore.client.frames import encode, text_of
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Node, Nodes
from typed_raft.testing import LocalProxy

KEYS: Final = 1000
PLAIN: Final = "without a session"
_SETS: Final = [encode(["SET", f"{number:032}", "v" * 32]) for number in range(KEYS)]


class Target(NamedTuple):
    """A port to load, and the nodes whose CPU time counts."""

    name: str
    port: int
    nodes: Sequence[Node]
    requests: Callable[[socket.socket, int], Iterator[bytes]]


def plain_requests(_stream: socket.socket, first: int) -> Iterator[bytes]:
    """Yield SET requests for one key after another."""
    return (_SETS[number % KEYS] for number in count(first))


def session_requests(stream: socket.socket, first: int) -> Iterator[bytes]:
    """Open a session, and return the same requests inside `SESSION RUN`."""
    stream.sendall(encode(["SESSION", "OPEN"]))
    head = b"*8" + encode(["SESSION", "RUN", text_of(stream.recv(100))])[2:]
    sets = [b"$1\r\n3\r\n" + each[4:] for each in _SETS]
    return (b"%s$%d\r\n%d\r\n%s" % (head, len(str(number)), number, sets[number % KEYS]) for number in count(first + 1))


def run_load(target: Target, connections: int, seconds: float) -> tuple[float, float]:
    """Return the requests per second, and the nodes' CPU time per request in microseconds."""
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        for number in range(connections):
            stream = stack.enter_context(socket.create_connection(("127.0.0.1", target.port)))
            requests = target.requests(stream, number * KEYS // connections)
            stream.sendall(next(requests))
            stream.recv(100)  # the first request logs in, and opens the proxy's session
            selector.register(stream, selectors.EVENT_READ, (stream, requests))
        cpu_before_s, started, done = sum(node.cpu_s for node in target.nodes), time.monotonic(), 0
        for key in selector.get_map().values():
            key.data[0].sendall(next(key.data[1]))
        while (elapsed_s := time.monotonic() - started) < seconds:
            for key, _ in selector.select():
                stream, requests = key.data
                if not (reply := stream.recv(100)).endswith(b"+OK\r\n"):
                    sys.exit(f"{target.name}: SET got {reply!r}")
                stream.sendall(next(requests))
                done += 1
        return done / elapsed_s, 1e6 * (sum(node.cpu_s for node in target.nodes) - cpu_before_s) / done


def main() -> int:
    """Run the benchmark and print the result table."""
    parser = benchmark_parser("sessions", __doc__)
    parser.add_argument("--rounds", type=int, default=7, metavar="N", help="runs of each load (default: 7)")
    parser.add_argument("--connections", type=int, default=64, metavar="N", help="connections (default: 64)")
    parser.add_argument("--against", type=Path, metavar="DIR", help="also measure the checkout in this directory")
    options = parser.parse_args()
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        nodes = stack.enter_context(Nodes(directory))
        leader = nodes.leader()
        proxy = stack.enter_context(LocalProxy([leader.name]))
        targets = [
            Target(PLAIN, leader.endpoint.port, nodes.all, plain_requests),
            Target("with a session", leader.endpoint.port, nodes.all, session_requests),
            Target("through the proxy", proxy.port, nodes.all, plain_requests),
        ]
        if options.against is not None:
            (directory / "other").mkdir()
            other = Nodes(directory / "other")
            for node in other.all:
                node.run_from(options.against)
            port = stack.enter_context(other).leader().endpoint.port
            targets.append(Target(str(options.against), port, other.all, plain_requests))
        rounds = [
            {each.name: run_load(each, options.connections, 2.0) for each in targets} for _ in range(options.rounds)
        ]
    print(f"| `SET`, {options.connections} connections | Per second | Ratio | Nodes' CPU, µs |\n|---|---|---|---|")
    for target in targets:
        rate, cpu_us = (statistics.median(each[target.name][part] for each in rounds) for part in (0, 1))
        ratio = statistics.median(each[target.name][0] / each[PLAIN][0] for each in rounds)
        print(f"| {target.name} | {rate:,.0f} | {ratio:.2f} | {cpu_us:.0f} |")
    return 0


if __name__ == "__main__":
    sys.exit(main())
