"""Cost of exactly-once: the rates of SET and GET without a session, with one, and through the proxy.

Three nodes run on loopback, and their leader gets one request at a time on each connection. Keys and values have 32
bytes. One small Python client generates all loads, because `redis-benchmark` cannot number its requests. The runs are
interleaved; the output has their medians, and the median of the ratios within a round.

Last, one connection sends pipelines of 200 transactions, as a rate limiter on ioredis does.
"""

import socket
import time
from argparse import Namespace
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from functools import partial
from itertools import count
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.support.throughput import compare, send_requests
from client_failover.frames import encode, text_of
from tests.harness.nodes import Nodes
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser

KEYS: Final = 1000
KEYS_APART: Final = 15
"""The distance between the first keys of two connections."""
_SETS: Final = [encode(["SET", f"{number:032}", "v" * 32]) for number in range(KEYS)]
_GETS: Final = [encode(["GET", f"{number:032}"]) for number in range(KEYS)]


def plain_requests(requests: list[bytes], _stream: socket.socket, connection: int) -> Iterator[bytes]:
    """Yield the requests for one key after another."""
    return (requests[number % KEYS] for number in count(connection * KEYS_APART))


def session_requests(stream: socket.socket, connection: int) -> Iterator[bytes]:
    """Open a session, and return the same requests inside `SESSION RUN`."""
    stream.sendall(encode(["SESSION", "OPEN"]))
    head = b"*8" + encode(["SESSION", "RUN", text_of(stream.recv(100))])[2:]
    sets = [b"$1\r\n3\r\n" + each[4:] for each in _SETS]
    numbers = count(connection * KEYS_APART + 1)
    return (b"%s$%d\r\n%d\r\n%s" % (head, len(str(number)), number, sets[number % KEYS]) for number in numbers)


def transactions_s(port: int) -> float:
    """Return the median seconds for a pipeline of 200 transactions."""
    one = b"".join(map(encode, (["MULTI"], ["INCR", "hits"], ["PEXPIRE", "hits", "600000"], ["EXEC"])))
    seconds = []
    with socket.create_connection(("127.0.0.1", port), 60) as stream, stream.makefile("rb") as replies:
        for _ in range(5):
            began_at = time.perf_counter()
            stream.sendall(one * 200)
            if [replies.readline() for _ in range(6 * 200)].count(b"*2\r\n") != 200:
                raise RuntimeError("A transaction has failed.")
            seconds.append(time.perf_counter() - began_at)
    return median(seconds)


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 7, "runs of each load")
    parser.number("--connections", 64, "number of connections")
    parser.path("--against", "also measure the checkout in this directory")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    load = partial(send_requests, connections=options.connections)
    with Nodes(directory) as nodes, Proxy(nodes) as proxy, ExitStack() as stack:
        direct = partial(load, nodes.leader().endpoint.port, nodes.all)
        targets = {"without a session": direct, "through the proxy": partial(load, proxy.port, nodes.all)}
        if options.against is not None:
            other = stack.enter_context(Nodes(directory / "other", checkout=options.against))
            targets[str(options.against)] = partial(load, other.leader().endpoint.port, other.all)
        for command, requests in (("SET", _SETS), ("GET", _GETS)):
            loads = {name: partial(target, partial(plain_requests, requests)) for name, target in targets.items()}
            if command == "SET":
                loads["with a session"] = partial(direct, session_requests)
            compare(f"{command}, {options.connections} connections", loads, options.rounds)
        pairs = [
            (transactions_s(nodes.leader().endpoint.port), transactions_s(proxy.port)) for _ in range(options.rounds)
        ]
        plain_ms, proxied_ms = (1000 * median(each) for each in zip(*pairs, strict=True))
        ratio = median(proxied / plain for plain, proxied in pairs)
        print(
            f"200 transactions: {plain_ms:.1f} ms directly, {proxied_ms:.1f} ms through the proxy ({ratio:.2f} times)"
        )
    return ()
