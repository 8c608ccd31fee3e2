"""Write delays during a rolling restart that waits only for `/readyz`.

One follower is stopped and misses 200 MB. It is started again, and then the other two nodes are restarted, each as soon
as the previous one is ready. Meanwhile a client writes through a node that is running and ready.

The exit code is 1 if a write was delayed by more than 2 s, otherwise 0.
"""

import os
import signal
import sys
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

import redis

from tests.harness.background import Background
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Node, Nodes, endpoints_with_metrics, until
from tests.harness.reply_gaps import ReplyGaps
from tests.harness.scraping import http_get

DELAY_MAX_S: Final = 2.0
VALUE_BYTES: Final = 200_000
CATCH_UP_TIMEOUT_S: Final = 240.0


class Writer:
    """A client that writes through `node`, and retries until each write is acknowledged."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.gaps: Final = ReplyGaps()

    def run(self, is_over: threading.Event) -> None:
        """Write about 100 times a second until `is_over` is set."""
        while not is_over.wait(0.01):
            node = self.node
            with suppress(redis.RedisError), node.endpoint.connect() as client:
                while node is self.node and not is_over.wait(0.01):
                    client.incr("counter")
                    self.gaps.answered(self, time.monotonic())
        self.gaps.answered(self, time.monotonic())  # so that a write that is still failing counts too


def is_ready(node: Node) -> bool:
    """Return True if the node's `/readyz` is 200."""
    with suppress(OSError):
        return http_get(node.endpoint.options[1], "/readyz")[0] == 200
    return False


def restart(node: Node, name: str, writer: Writer) -> None:
    """Stop the node if it is running, start it, and wait until it is ready."""
    writer.gaps.during = name
    node.signal(signal.SIGTERM)
    node.wait()
    node.start()
    began = time.monotonic()
    until(lambda: is_ready(node), f"the {name} is not ready", CATCH_UP_TIMEOUT_S)
    print(f"{name}: ready after {time.monotonic() - began:.1f} s", end=", ")
    print(f"longest write delay {writer.gaps.longest_s[name]:.2f} s", flush=True)


def main() -> int:
    """Run the benchmark, print the delays, and return the exit code."""
    parser = benchmark_parser("rolling-restart", __doc__)
    parser.add_argument(
        "--missed", type=int, default=200, metavar="MB", help="data that one node misses (default: 200)"
    )
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory), endpoints_with_metrics()) as nodes:
        leader = nodes.leader()
        late, follower = (node for node in nodes.all if node is not leader)
        late.signal(signal.SIGTERM)
        late.wait()
        with leader.endpoint.connect(retries=True) as client:
            for number in range(options.missed * 10**6 // VALUE_BYTES):
                client.set(f"key:{number}", os.urandom(VALUE_BYTES // 2).hex())
        writer = Writer(leader)
        with Background([writer.run]):
            restart(late, "late follower", writer)
            restart(follower, "other follower", writer)
            writer.node = late
            restart(leader, "leader", writer)
    longest_s = max(writer.gaps.longest_s.values())
    print(f"longest write delay {longest_s:.2f} s; target: at most {DELAY_MAX_S:g} s")
    return int(longest_s > DELAY_MAX_S)


if __name__ == "__main__":
    sys.exit(main())
