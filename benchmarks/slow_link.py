"""Bytes sent per useful byte on a slow link, and the time for a new node to join over it.

Each node runs in a network namespace, with TLS. The kernel limits the traffic to every node except the leader. One
client writes random values of 2 MB to the leader, at 40% of the link's rate. The bytes are counted on the link, so they
include the headers of Ethernet, IP, TCP and TLS. Then a fourth node joins, and has to receive all the values.

Target: no error, no election, and at most 1.3 bytes per useful byte.
"""

import os
import subprocess
import time
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from tests.harness.namespaces import machines
from tests.harness.nodes import Nodes, until
from tests.harness.runner import Parser, require

IN_NAMESPACES: Final = True
RATIO_MAX: Final = 1.3
VALUE_BYTES: Final = 2_000_000
UTILIZATION: Final = 0.4
PORTS: Final = ("port2", "port3", "port4")
"""The ports of the bridge that lead to the two followers and to the new node."""


def sent_bytes(port: str) -> int:
    """Return the number of bytes that a port of the bridge has sent."""
    rows = (line.split() for line in Path("/proc/net/dev").read_text("ascii").splitlines())
    return next(int(row[9]) for row in rows if row[0] == f"{port}:")


def add_options(parser: Parser) -> None:
    parser.number("--mbits", 20, "the rate of the link in Mbit/s")
    parser.number("--values", 25, "number of values")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("ip", "tc", "openssl")
    useful = options.values * VALUE_BYTES
    least_s = 8 * useful / (options.mbits * 1e6)
    with machines(directory, ("db1", "db2", "db3", "db4")) as found, Nodes(directory, found.endpoints[:3]) as nodes:
        nodes.transfer(leader := nodes.all[0])
        term = nodes.term()
        for port in PORTS:
            limit = ("tbf", "rate", f"{options.mbits}mbit", "burst", "64k", "latency", "100ms")
            subprocess.run(("tc", "qdisc", "add", "dev", port, "root", *limit), check=True)  # noqa: S607

        with leader.endpoint.connect() as client:
            began = time.monotonic()
            for number in range(1, options.values + 1):
                client.set(f"value:{number}", os.urandom(VALUE_BYTES))
                time.sleep(max(0, began + least_s / UTILIZATION * number / options.values - time.monotonic()))
        for follower in nodes.all[1:]:
            follower.wait_until_serving()

        new = nodes.add("--join", leader.name, endpoint=found.endpoints[3])
        written = [sent_bytes(port) for port in PORTS[:2]]
        began = time.monotonic()
        new.start()
        until(lambda: nodes.standing(leader).get(new.name) == "voter", "the new node is not a voter", 30 + 5 * least_s)
        print(f"The join took {time.monotonic() - began:.1f} s; the link needs {least_s:.1f} s for {useful:,} bytes.")

        for name, count in zip(("follower 1", "follower 2", "new node"), (*written, sent_bytes(PORTS[2])), strict=True):
            print(f"{name}: {count / useful:.2f} bytes per useful byte")
            if count / useful > RATIO_MAX:
                yield f"{name}: the target is {RATIO_MAX} bytes per useful byte"
        if nodes.term() != term:
            yield "there was an election"
