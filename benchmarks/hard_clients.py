"""Clients that are many, slow, greedy or gone half way: what do they cost a node, and what do the others notice?

    python -m benchmarks.hard_clients [--only WORD]

Three nodes run on loopback. The leader has visitors of one kind after another, while an ordinary client writes and
reads there. For each kind, the memory that the node takes in addition has a bar, and no ordinary answer may take over
500 ms. Then a node of its own, with little memory, is filled up: what grows is refused, and the rest goes on.

The exit code is 1 when any of that is not so.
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
from benchmarks.support.nodes import Endpoint, Node, Nodes, free_ports
from typed_raft.cli.start import raise_file_limit

LATENCY_MAX_S: Final = 0.5
LASTS_S: Final = 5.0
LARGE: Final = 8_000_000
MEMORY_MB: Final = 100

Streams = list[socket.socket]


class Kind(NamedTuple):
    """Who comes; what they do with connections that are closed afterwards; the bar for the node's memory."""

    name: str
    visit: Callable[[int, Streams], None]
    memory_max_mb: int


def connect(port: int) -> socket.socket:
    """A connection on which nothing takes long."""
    return socket.create_connection(("127.0.0.1", port), timeout=5)


def idle(port: int, streams: Streams) -> None:
    """10,000 that have said something once."""
    for _ in range(10_000 - 10):
        stream = connect(port)
        streams.append(stream)
        stream.sendall(b"PING\r\n")
        if stream.recv(7) != b"+PONG\r\n":
            raise AssertionError("an idle client was not let in")
    time.sleep(LASTS_S)


def announce(port: int, streams: Streams) -> None:
    """Announce a value of 512 MB, and send what the node takes of it, until it closes."""
    streams.extend(connect(port) for _ in range(50))
    for stream in streams:
        with contextlib.suppress(OSError):
            stream.sendall(b"*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$536870912\r\n")
            for _ in range(512):
                stream.sendall(bytes(1_000_000))


def send_half(port: int, streams: Streams) -> None:
    """Send all but the end of the longest requests that are allowed, on many connections."""
    value = b"$%d\r\n%b\r\n" % (LARGE, bytes(LARGE))
    streams.extend(connect(port) for _ in range(50))
    for stream in streams:
        with contextlib.suppress(OSError):
            stream.sendall(b"*9\r\n$4\r\nMSET\r\n$1\r\na\r\n")
            for name in (b"b", b"c", b"d"):
                stream.sendall(value + b"$1\r\n%b\r\n" % name)
    time.sleep(LASTS_S)


def never_read(port: int, streams: Streams) -> None:
    """Ask for much, again and again, and read nothing."""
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
    """Connect and close, as fast as possible."""
    del streams
    until = time.monotonic() + LASTS_S
    while time.monotonic() < until:
        connect(port).close()


def send_slowly(port: int, streams: Streams) -> None:
    """Send a request byte by byte, on many connections."""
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
    """Let them come; whether the node and its other clients bore it."""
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
    print(f"{kind.name}: {took_mb:,.0f} MB (bar {kind.memory_max_mb}); others: {figures}", flush=True)
    for error in sorted(set(watch.errors)):
        print(f"  they were told: {error}")
    return took_mb <= kind.memory_max_mb and gap_s <= LATENCY_MAX_S and not watch.errors


def fill_up(node: Node) -> bool:
    """Write until it is refused; then reads and removals go on, and make room."""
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
    print(f"{written} MB written into {MEMORY_MB}, then {refused!r}; the node takes {resident_mb(node):,.0f} MB")
    return bool(refused and reads and goes_on) and written <= MEMORY_MB + 10


def arguments() -> argparse.Namespace:
    """The command line."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks.hard_clients",
        description="Let clients come that are many, slow, greedy or gone half way: what do the others notice?",
    )
    parser.add_argument("--only", default="", metavar="WORD", help="those whose name has this word")
    return parser.parse_args()


def main() -> int:
    """Receive all kinds, and say whether the bars are met."""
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
