"""Throughput and latency of durable writes and linearizable reads, compared with etcd if that is installed.

Three nodes and three etcd members run on loopback. Each leader is loaded by 1, 8, 64 and 512 connections with one
request in flight on each: ours by `redis-benchmark`, etcd's by `h2load`. Keys and values have 32 bytes. Our load
spreads over 1,000 keys, and etcd's has one. A write is on the disks of a majority before its reply, and a majority
confirms each read. A second table has the CPU time of our three nodes per request, on Linux.

Also measured are requests through a follower, pipelines of 16 requests, and a single Redis without persistence.
The output has the medians of all rounds.
"""

import csv
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType
from typing import Final

from tests.harness.command_line import benchmark_parser
from tests.harness.etcd import PROGRAMS, Etcd, is_installed
from tests.harness.nodes import ROOT, Node, Nodes, free_ports, until
from tests.harness.throughput import Kind, Load, Store, Throughput

KINDS: Final[tuple[Kind, ...]] = ("SET", "GET")
LOADS: Final = (
    *(Load(kind=kind, connections=connections) for kind in KINDS for connections in (1, 8, 64, 512)),
    *(Load(kind=kind, connections=64, pipeline=16) for kind in KINDS),
)
BASELINES: Final = ("single Redis",)
BYTES: Final = 32
KEYS: Final = 1000
KEY: Final = "__rand_int__".rjust(BYTES, "K")
"""The pattern of the keys; `redis-benchmark` replaces the placeholder with as many digits."""


class RedisEndpoint:
    """A server that speaks the Redis protocol on a loopback port. The CPU time of `nodes` is measured."""

    def __init__(self, name: str, port: int, nodes: Sequence[Node] = ()) -> None:
        self.name: Final = name
        self._port: Final = port
        self._nodes: Final = nodes

    def run_load(self, load: Load) -> Throughput | None:
        """Measure the load with `redis-benchmark`."""
        command = ["redis-benchmark", "-p", str(self._port), "-c", str(load.connections), "-P", str(load.pipeline)]
        arguments = [KEY, "v" * BYTES][: 2 if load.kind == "SET" else 1]
        cpu_before_s = sum(node.cpu_s for node in self._nodes)
        said = subprocess.run(  # noqa: S603  # as installed
            [*command, "-n", str(load.requests), "-r", str(KEYS), "--csv", load.kind, *arguments],
            capture_output=True,
            text=True,
            check=True,
        )
        (row,) = csv.DictReader(said.stdout.splitlines())
        return Throughput(
            per_s=float(row["rps"]),
            p50_ms=float(row["p50_latency_ms"]),
            p99_ms=float(row["p99_latency_ms"]),
            cpu_us=1e6 * (sum(node.cpu_s for node in self._nodes) - cpu_before_s) / load.requests,
        )


class BaselineServer(RedisEndpoint):
    """A single server process without persistence or replication, which is killed at the end of the `with` block."""

    def __init__(self, name: str, command: Callable[[int], Sequence[str]]) -> None:
        """Start the server on a free port. `command` returns its command line for a given port."""
        (port,) = free_ports(1)
        super().__init__(name, port)
        self._server: Final = subprocess.Popen(command(port), stdout=subprocess.DEVNULL, cwd=ROOT)  # noqa: S603  # trusted command

    def __enter__(self) -> "BaselineServer":
        """Wait until the server accepts connections."""

        def listens() -> bool:
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", self._port)) == 0

        until(listens, f"{self.name} did not listen")
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Kill the server."""
        self._server.kill()
        self._server.wait()


def redis_command(port: int) -> Sequence[str]:
    """Return the command line of a Redis server without persistence."""
    return "redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", ""


def measure(stores: list[Store], rounds: int) -> dict[tuple[Load, str], Throughput]:
    """Run every load against every store, interleaved, and return the medians by load and store name."""
    found: defaultdict[tuple[Load, str], list[Throughput]] = defaultdict(list)
    for store in stores:
        store.run_load(Load(kind="SET", connections=1))
    for _ in range(rounds):
        for load in LOADS:
            for store in stores:
                answers = store.run_load(load)
                if answers is not None:
                    found[load, store.name].append(answers)
    return {what: median(answers) for what, answers in found.items()}


def median(all_answers: list[Throughput]) -> Throughput:
    """Combine several results by taking the median of each field separately."""
    return Throughput(
        per_s=statistics.median(each.per_s for each in all_answers),
        p50_ms=statistics.median(each.p50_ms for each in all_answers),
        p99_ms=statistics.median(each.p99_ms for each in all_answers),
        cpu_us=statistics.median(each.cpu_us for each in all_answers),
    )


def cell(answers: Throughput | None, name: str) -> str:
    """Format a table cell: rate and latencies for a cluster, only the rate for a baseline."""
    if answers is None:
        return ""
    return f"{answers.per_s:,.0f}" if name in BASELINES else answers.text


def cpu_cell(answers: Throughput | None, _name: str) -> str:
    """Format a cell of the table of CPU times."""
    return "" if answers is None else f"{answers.cpu_us:,.0f}"


def table(found: dict[tuple[Load, str], Throughput], cell: Callable[[Throughput | None, str], str] = cell) -> str:
    """Format the results as a Markdown table of `docs/performance.md`."""
    names = list(dict.fromkeys(name for _, name in found))
    rows = [f"| | Connections | {' | '.join(names)} |", f"|---|---|{'---|' * len(names)}"]
    for load in LOADS:
        cells = [cell(found.get((load, name)), name) for name in names]
        connections = f"{load.connections}, pipeline {load.pipeline}" if load.pipeline > 1 else load.connections
        rows.append(f"| `{load.kind}` | {connections} | {' | '.join(cells)} |")
    return "\n".join(rows)


def other_checkout(stack: ExitStack, directory: Path, checkout: Path) -> RedisEndpoint:
    """Start three nodes with the code in `checkout`, until `stack` closes, and return their leader."""
    directory.mkdir()
    nodes = Nodes(directory)
    for node in nodes.all:
        node.run_from(checkout)
    stack.enter_context(nodes)
    return RedisEndpoint(str(checkout), nodes.leader().endpoint.port, nodes.all)


def main() -> int:
    """Run the benchmark and print the result table."""
    parser = benchmark_parser("cluster", __doc__)
    parser.add_argument("--rounds", type=int, default=3, metavar="N", help="runs per load and store (default: 3)")
    parser.add_argument("--against", type=Path, metavar="DIR", help="also measure the checkout in this directory")
    options = parser.parse_args()
    if options.against is not None and not (options.against / "typed_raft" / "__main__.py").exists():
        parser.error(f"{options.against} is not a checkout of typed-raft")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if shutil.which("redis-benchmark") is None:
        sys.exit("redis-benchmark is missing: Debian has it in redis-tools.")
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        nodes = stack.enter_context(Nodes(directory))
        leader = nodes.leader()
        follower = next(node for node in nodes.all if node is not leader)
        stores: list[Store] = [
            RedisEndpoint("typed-raft", leader.endpoint.port, nodes.all),
            RedisEndpoint("through a follower", follower.endpoint.port, nodes.all),
        ]
        if options.against is not None:
            stores.append(other_checkout(stack, directory / "other", options.against))
        if is_installed():
            stores.append(stack.enter_context(Etcd(directory / "etcd")))
        else:
            print(f"Skipping etcd, which requires {', '.join(PROGRAMS)}.")
        if shutil.which("redis-server") is not None:
            stores.append(stack.enter_context(BaselineServer(BASELINES[0], redis_command)))
        found = measure(stores, options.rounds)
    print("Requests per second; then the median and p99 latency.")
    print(f"\n{table(found)}")
    if measured := {what: answers for what, answers in found.items() if answers.cpu_us}:
        print("\nCPU time of all three nodes per request, in microseconds.")
        print(f"\n{table(measured, cpu_cell)}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
