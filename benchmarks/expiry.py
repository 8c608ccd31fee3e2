"""Mass expiry: the time to remove many keys that expire in the same second, and client latency meanwhile.

Three nodes run on loopback, and all keys get the same expiry time. One reader and one writer per node run throughout;
their latency during the removal is printed next to that in the seconds before.

Targets: 1,000,000 keys are gone within 30 s, and no request takes longer than 50 ms meanwhile. The exit code is 0 if
both are met, otherwise 1.
"""

import signal
import socket
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

from tests.harness.background import Background
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Node, Nodes

GONE_S: Final = 30.0
WAIT_S: Final = 0.05
"""Maximum latency of a request while the keys are removed, in seconds."""

KEYS: Final = 1_000_000
LOADERS: Final = 3
BATCH_SIZE: Final = 2_000
"""The number of SET commands per pipeline when the keys are loaded."""

BEFORE_S: Final = 10.0
"""Seconds for which the baseline latency is measured, between loading and expiry."""

KEYS_A_SECOND: Final = 10_000
"""Minimum loading rate expected of any machine; it determines how far ahead the expiry time is set."""

PAUSE_S: Final = 0.003
OK: Final = b"+OK\r\n"


def load_keys(node: Node, keys: int, deadline_ms: int) -> None:
    """Set all keys with the given expiry time, on several connections in parallel."""
    size = -(-keys // LOADERS)
    with ThreadPoolExecutor(LOADERS) as threads:
        shares = [range(start, min(start + size, keys)) for start in range(0, keys, size)]
        for made in [threads.submit(load_range, node, share, deadline_ms) for share in shares]:
            made.result()


def load_range(node: Node, keys: range, deadline_ms: int) -> None:
    """Set a range of keys with the given expiry time, in pipelined batches."""
    deadline = str(deadline_ms).encode()
    with socket.create_connection(("127.0.0.1", node.endpoint.port)) as stream:
        for start in range(0, len(keys), BATCH_SIZE):
            numbers = keys[start : start + BATCH_SIZE]
            stream.sendall(
                b"".join(
                    b"*5\r\n$3\r\nSET\r\n$11\r\nkey:%07d\r\n$5\r\nvalue\r\n$4\r\nPXAT\r\n$13\r\n%s\r\n"
                    % (number, deadline)
                    for number in numbers
                )
            )
            wanted = len(OK) * len(numbers)
            answer = b""
            while len(answer) < wanted:
                answer += stream.recv(wanted)
            if answer != OK * len(numbers):
                raise RuntimeError(f"Unexpected reply: {answer.replace(OK, b'')[:100]!r}.")


def key_count(node: Node) -> int:
    """Return the number of keys on this node, including expired keys that are not yet removed."""
    with node.endpoint.connect() as client:
        return int(client.info("keyspace").get("db0", {"keys": 0})["keys"])


class LatencyClients(Background):
    """One reading and one writing client per node, which record the latency of each request."""

    def __init__(self, nodes: Nodes) -> None:
        super().__init__(partial(self._ask, node, name) for node in nodes.all for name in ("GET", "SET"))
        self.waits: Final[list[tuple[float, float]]] = []
        """The reply time and the latency of each request, in seconds."""

    def _ask(self, node: Node, name: str, is_over: threading.Event) -> None:
        words = (name, f"asked:{node.endpoint.port}", *(("value",) if name == "SET" else ()))
        with node.endpoint.connect() as client:
            while not is_over.wait(PAUSE_S):
                began = time.monotonic()
                client.execute_command(*words)
                at = time.monotonic()
                self.waits.append((at, at - began))

    def between(self, start: float, end: float) -> list[float]:
        """Return the latencies of the requests that completed in this interval, in ascending order."""
        return sorted(wait for at, wait in self.waits if start <= at <= end)


def cpu_wait_s(nodes: Nodes) -> float:
    """Return the total seconds that the nodes' threads have waited for a CPU, which reveals other load on the
    machine.
    """
    return sum(node.waited_s for node in nodes.all)


def format_latencies(name: str, waits: list[float], cpu_waited_s: float) -> str:
    """Format one line with the statistics of sorted latencies and the time that the nodes waited for a CPU."""
    median, p99 = (waits[int(share * (len(waits) - 1))] * 1000 for share in (0.5, 0.99))
    longest = f"longest {waits[-1] * 1000:.1f} ms"
    found = f"{len(waits):>7,} replies: median {median:.1f} ms, p99 {p99:.1f} ms, {longest}"
    return f"{name:<20} {found}; threads waited {cpu_waited_s:.1f} s for a CPU"


def measure(nodes: Nodes, keys: int) -> bool:
    """Load the keys, measure their expiry, and return true if both targets are met."""
    began = time.monotonic()
    due_s = time.time() + keys / KEYS_A_SECOND + BEFORE_S
    load_keys(nodes.leader(), keys, int(due_s) * 1000)
    print(f"{keys:,} keys loaded in {time.monotonic() - began:.1f} s", flush=True)
    if time.time() > int(due_s) - BEFORE_S:
        raise TimeoutError("Loading the keys took too long to finish before their expiry time.")
    time.sleep(int(due_s) - time.time() - BEFORE_S)
    with LatencyClients(nodes) as clients:
        cpu_waited_s = [cpu_wait_s(nodes)]
        time.sleep(max(0.0, int(due_s) - time.time()))
        due = time.monotonic()
        cpu_waited_s.append(cpu_wait_s(nodes))
        while any(key_count(node) > len(nodes.all) for node in nodes.all):
            if time.monotonic() > due + 10 * GONE_S:
                raise TimeoutError("The expired keys were not removed.")
            time.sleep(0.25)
        gone = time.monotonic()
        cpu_waited_s.append(cpu_wait_s(nodes))
    before, meanwhile = clients.between(due - BEFORE_S, due), clients.between(due, gone)
    print(format_latencies("before expiry", before, cpu_waited_s[1] - cpu_waited_s[0]))
    print(format_latencies("during removal", meanwhile, cpu_waited_s[2] - cpu_waited_s[1]))
    print(f"removed on all nodes after {gone - due:.1f} s")
    return gone - due <= GONE_S and meanwhile[-1] <= WAIT_S


def main() -> int:
    """Run the benchmark and return the exit code."""
    parser = benchmark_parser("expiry", __doc__)
    parser.add_argument("--keys", type=int, default=KEYS, metavar="N", help=f"number of keys (default: {KEYS:,})")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        held = measure(stack.enter_context(Nodes(Path(directory))), options.keys)
    print("Both targets met." if held else f"Target missed: {GONE_S:.0f} s, {WAIT_S * 1000:.0f} ms.")
    return 0 if held else 1


if __name__ == "__main__":
    sys.exit(main())
