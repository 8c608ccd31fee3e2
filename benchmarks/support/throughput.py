"""Saturating loads, and the interleaved comparison of their rates."""

import csv
import selectors
import socket
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from statistics import median
from typing import Final, NamedTuple, TypeAlias

from tests.harness.nodes import Node
from tests.harness.runner import print_table

BYTES: Final = 32
KEYS: Final = 1000
_KEY: Final = "__rand_int__".rjust(BYTES, "K")
"""The pattern of the keys; `redis-benchmark` replaces the placeholder with as many digits."""

Requests: TypeAlias = Callable[[socket.socket, int], Iterator[bytes]]
"""A function that returns the encoded requests of a connection, given that connection and its number."""


class Throughput(NamedTuple):
    """The result of one run. `cpu_us` is the CPU time of all nodes per request, or 0 if it was not measured."""

    per_s: float
    p50_ms: float
    p99_ms: float
    cpu_us: float = 0.0

    @classmethod
    def of(cls, per_s: float, latencies_s: Iterable[float], cpu_us: float = 0.0) -> Throughput:
        """Summarize a run from the latencies of its requests."""
        ordered = sorted(latencies_s)
        p50, p99 = (1000 * ordered[int(share * (len(ordered) - 1))] for share in (0.5, 0.99))
        return cls(per_s, p50, p99, cpu_us)

    @classmethod
    def median(cls, runs: Iterable[Throughput]) -> Throughput:
        """Return the median of each field."""
        return cls(*map(median, zip(*runs, strict=True)))


class Workload(NamedTuple):
    """SET or GET on several connections, each with `pipeline` requests in flight."""

    command: str
    connections: int
    pipeline: int = 1
    length: int = 1
    """A factor for the number of requests."""

    @property
    def requests(self) -> int:
        """The total number of requests, chosen so that a run takes a few seconds."""
        return self.length * (3000 + 60 * self.connections * self.pipeline)


def redis_benchmark(port: int, nodes: Sequence[Node], load: Workload, requests: int = 0) -> Throughput:
    """Measure a load with `redis-benchmark`, and the CPU time of `nodes`. `requests` overrides the load's number."""
    requests = requests or load.requests
    options = {"-p": port, "-c": load.connections, "-P": load.pipeline, "-n": requests, "-r": KEYS}
    words = (load.command, _KEY, "v" * BYTES)[: 3 if load.command == "SET" else 2]
    command = ("redis-benchmark", *(str(word) for pair in options.items() for word in pair), "--csv", *words)
    cpu_before_s = _cpu_s(nodes)
    (row,) = csv.DictReader(
        subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    )  # as installed
    cpu_us = 1e6 * (_cpu_s(nodes) - cpu_before_s) / requests
    return Throughput(float(row["rps"]), float(row["p50_latency_ms"]), float(row["p99_latency_ms"]), cpu_us)


def send_requests(port: int, nodes: Sequence[Node], requests: Requests, connections: int) -> Throughput:
    """Measure for two seconds, with one request in flight on each connection, what `redis-benchmark` cannot send.

    Each reply must fit into one packet. Raises RuntimeError after an error reply.
    """
    latencies_s = []
    with ExitStack() as stack, selectors.DefaultSelector() as selector:
        pending = {}
        for number in range(connections):
            stream = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
            pending[stream] = requests(stream, number)
            stream.sendall(next(pending[stream]))
            stream.recv(1000)  # the first request is not measured, because it opens a proxy's session
            selector.register(stream, selectors.EVENT_READ, stream)
        cpu_before_s, began = _cpu_s(nodes), time.monotonic()
        sent_at = dict.fromkeys(pending, began)
        for stream, remaining in pending.items():
            stream.sendall(next(remaining))
        while (elapsed_s := time.monotonic() - began) < 2:
            for key, _ in selector.select():
                stream = key.data
                if (reply := stream.recv(1000))[:1] in {b"-", b""} or b"\r\n-" in reply:
                    raise RuntimeError(f"A request got the reply {reply!r}.")
                latencies_s.append((now := time.monotonic()) - sent_at[stream])
                sent_at[stream] = now
                stream.sendall(next(pending[stream]))
        cpu_us = 1e6 * (_cpu_s(nodes) - cpu_before_s) / len(latencies_s)
    return Throughput.of(len(latencies_s) / elapsed_s, latencies_s, cpu_us)


def compare(title: str, loads: Mapping[str, Callable[[], Throughput]], rounds: int) -> dict[str, float]:
    """Run the loads interleaved. Print their medians, and the median of each rate's ratio to the first in a round.

    Returns those ratios.
    """
    runs = [[load() for load in loads.values()] for _ in range(rounds)]
    rows, ratios = [], {}
    for number, name in enumerate(loads):
        found = Throughput.median(run[number] for run in runs)
        ratio = ratios[name] = median(run[number].per_s / run[0].per_s for run in runs)
        rows.append((name, f"{found.per_s:,.0f}", f"{ratio:.2f}", f"{found.p50_ms:.2f}", f"{found.cpu_us:.0f}"))
    print_table((title, "Per second", "Ratio", "Median latency, ms", "Nodes' CPU, µs"), *rows)
    return ratios


def _cpu_s(nodes: Sequence[Node]) -> float:
    return sum(node.cpu_s for node in nodes)
