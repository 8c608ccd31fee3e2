"""Effect of numerous, slow or misbehaving clients on a node's memory and on other clients.

Three nodes run on loopback. One kind of client after another connects to the leader, while an ordinary client writes
and reads there. Each kind has a limit for the node's additional memory, and no ordinary request may take longer than
500 ms.

Then a separate node with a low memory limit is filled: it must reject further writes and keep serving reads and
deletions. The exit code is 1 if any of that fails, otherwise 0.
"""

import argparse
import contextlib
import signal
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final, NamedTuple

import redis

from benchmarks.large_store import LatencyProbe, resident_mb
from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.nodes import Endpoint, Node, Nodes, free_ports
from util.systems import raise_file_limit

LATENCY_MAX_S: Final = 0.5
LASTS_S: Final = 5.0
LARGE: Final = 8_000_000
MEMORY_MB: Final = 100

Streams = list[socket.socket]


class Kind(NamedTuple):
    """A kind of client: its name, its behaviour, and the limit for the node's additional memory.

    `visit` receives the port and a list to which it adds its connections, which the caller closes.
    """

    name: str
    visit: Callable[[int, Streams], None]
    memory_max_mb: int


def connect(port: int) -> socket.socket:
    """Open a loopback connection with a timeout of 5 s."""
    return socket.create_connection(("127.0.0.1", port), timeout=5)


def idle(port: int, streams: Streams) -> None:
    """Open nearly 10,000 connections that send one PING each and then stay idle."""
    for _ in range(10_000 - 10):
        stream = connect(port)
        streams.append(stream)
        stream.sendall(b"PING\r\n")
        if stream.recv(7) != b"+PONG\r\n":
            raise AssertionError("an idle client's connection was rejected")
    time.sleep(LASTS_S)


def announce(port: int, streams: Streams) -> None:
    """Declare a value of 512 MB on 50 connections, and send data until the node closes them."""
    streams.extend(connect(port) for _ in range(50))
    for stream in streams:
        with contextlib.suppress(OSError):
            stream.sendall(b"*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$536870912\r\n")
            for _ in range(512):
                stream.sendall(bytes(1_000_000))


def send_half(port: int, streams: Streams) -> None:
    """Send all but the end of a request of the maximum size, on 50 connections."""
    value = b"$%d\r\n%b\r\n" % (LARGE, bytes(LARGE))
    streams.extend(connect(port) for _ in range(50))
    for stream in streams:
        with contextlib.suppress(OSError):
            stream.sendall(b"*9\r\n$4\r\nMSET\r\n$1\r\na\r\n")
            for name in (b"b", b"c", b"d"):
                stream.sendall(value + b"$1\r\n%b\r\n" % name)
    time.sleep(LASTS_S)


def never_read(port: int, streams: Streams) -> None:
    """Request a large value repeatedly on 50 connections, and never read the replies."""
    with Endpoint(port=port).connect() as client:
        client.set("large", "v" * LARGE)
    streams.extend(connect(port) for _ in range(50))
    until = time.monotonic() + LASTS_S
    while time.monotonic() < until:
        for stream in streams:
            stream.settimeout(0)
            with contextlib.suppress(OSError):
                stream.send(b"*2\r\n$3\r\nGET\r\n$5\r\nlarge\r\n")
        time.sleep(0.05)


def reconnect(port: int, streams: Streams) -> None:
    """Connect and disconnect as fast as possible."""
    del streams
    until = time.monotonic() + LASTS_S
    while time.monotonic() < until:
        connect(port).close()


def send_slowly(port: int, streams: Streams) -> None:
    """Send a request byte by byte on 500 connections."""
    streams.extend(connect(port) for _ in range(500))
    for byte in b"*3\r\n$3\r\nSET\r\n$4\r\nslow\r\n$5\r\nvalue\r\n":
        for stream in streams:
            stream.sendall(bytes([byte]))
        time.sleep(0.1)


KINDS: Final = (
    Kind("10,000 idle connections", idle, 200),
    Kind("50 that announce 512 MB", announce, 100),
    Kind("50 that send half of 32 MB", send_half, 600),
    Kind("50 that never read 8 MB", never_read, 800),
    Kind("come and go", reconnect, 100),
    Kind("500 that send byte by byte", send_slowly, 100),
)


def measure(kind: Kind, node: Node) -> bool:
    """Run one kind of client against the node, and return true if memory and other clients' latency stay within
    limits.
    """
    streams: Streams = []
    before_mb = resident_mb(node)
    with LatencyProbe([node]) as watch:
        try:
            kind.visit(node.endpoint.port, streams)
            took_mb = resident_mb(node) - before_mb
        finally:
            for stream in streams:
                stream.close()
        time.sleep(1)
        gap_s, figures = watch.collect()
    print(f"{kind.name}: {took_mb:,.0f} MB (limit {kind.memory_max_mb}); other clients: {figures}", flush=True)
    for error in sorted(set(watch.errors)):
        print(f"  error: {error}")
    return took_mb <= kind.memory_max_mb and gap_s <= LATENCY_MAX_S and not watch.errors


def fill_up(node: Node) -> bool:
    """Write until the memory limit rejects it; return true if reads still work and deletions free up memory."""
    with redis.Redis(port=node.endpoint.port, socket_timeout=10) as client:
        written = 0
        refused = ""
        while not refused and written < 2 * MEMORY_MB:
            try:
                client.set(f"full{written}", bytes(1_000_000))
                written += 1
            except redis.ResponseError as error:
                refused = str(error)
        reads = client.get("full0") == bytes(1_000_000)
        client.delete(*(f"full{number}" for number in range(written // 2)))
        goes_on = client.set("full0", "again")
    print(f"{written} MB written with a limit of {MEMORY_MB}, then {refused!r}; RSS {resident_mb(node):,.0f} MB")
    return bool(refused and reads and goes_on) and written <= MEMORY_MB + 10


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("hard-clients", __doc__)
    parser.add_argument(
        "--only", default="", metavar="WORD", help="run only the kinds of client whose name contains WORD, or `memory`"
    )
    return parser.parse_args()


def main() -> int:
    """Run the benchmark and return the exit code."""
    options = arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    raise_file_limit()
    held = []
    with tempfile.TemporaryDirectory() as directory:
        with Nodes(Path(directory)) as nodes:
            held += [measure(kind, nodes.leader()) for kind in KINDS if options.only in kind.name]
        if options.only in "memory":
            small = Endpoint(port=free_ports(1)[0], options=("--memory", str(MEMORY_MB)))
            (small_directory := Path(directory) / "small").mkdir()
            with Nodes(small_directory, [small]) as nodes:
                held.append(fill_up(nodes.all[0]))
    return 0 if all(held) else 1


if __name__ == "__main__":
    sys.exit(main())
