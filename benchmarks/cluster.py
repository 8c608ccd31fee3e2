"""Throughput and latency of durable writes and linearizable reads, compared with etcd if that is installed.

Three nodes and three etcd members run on loopback. Each leader is loaded by 1, 8, 64 and 512 connections with one
request in flight on each: ours by `redis-benchmark`, etcd's by `h2load`. Keys and values have 32 bytes. Our load
spreads over 1,000 keys, and etcd's has one. A write is on the disks of a majority before its reply, and a majority
confirms each read. A second table has the CPU time of our three nodes per request, on Linux.

Also measured are requests through one `typed-raft proxy`, which gives each connection a session and shares the same
cores; requests through a follower; pipelines of 16 requests on 64 connections; and a single Redis without persistence.
Each load runs on one store after the other, and the output has the medians of all rounds. A rate includes the
time to open the connections and sessions, which matters less with a higher `--length`.

`--against` and `--python` each add three more nodes and their proxy. For example, this compares two interpreters:

    python -m benchmarks cluster --stores direct proxy --connections 1 512 --python other-venv/bin/python
"""

import re
import shutil
import subprocess
from argparse import Namespace
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from functools import partial
from itertools import product
from pathlib import Path
from typing import Final, TypeAlias

from benchmarks.support.throughput import BYTES, Throughput, Workload, redis_benchmark
from tests.harness.etcd import Etcd
from tests.harness.nodes import Nodes
from tests.harness.programs import redis_server
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser, print_table, require

STORES: Final = ("direct", "proxy", "follower", "etcd", "redis")
CONNECTIONS: Final = (1, 8, 64, 512)
PIPELINED_CONNECTIONS: Final = 64
WARM_UP: Final = Workload("SET", 8)
ETCD_PROGRAMS: Final = ("etcd", "etcdctl", "h2load")

Store: TypeAlias = Callable[[Workload], Throughput | None]
"""A function that measures a load, or returns None if the store does not support it."""


def h2load(url: str, directory: Path, load: Workload) -> Throughput | None:
    """Measure a load at an etcd member, whose protocol has no pipelines."""
    if load.pipeline > 1:
        return None
    fields = (b"K" * BYTES, b"v" * BYTES)[: 2 if load.command == "SET" else 1]
    protobuf = b"".join(bytes([number << 3 | 2, len(text)]) + text for number, text in enumerate(fields, 1))
    request, log = directory / "request", directory / "replies"
    request.write_bytes(b"\0" + len(protobuf).to_bytes(4, "big") + protobuf)
    log.unlink(missing_ok=True)
    command = [
        *("h2load", "-n", str(load.requests), "-c", str(load.connections), "-m", "1", f"--log-file={log}"),
        *("-H", "content-type: application/grpc", "-H", "te: trailers", "-d", str(request)),
        f"{url}/etcdserverpb.KV/{'Put' if load.command == 'SET' else 'Range'}",
    ]
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    finished = re.search(r"finished in .*?, ([0-9.]+) req/s", output)
    if finished is None or f"{load.requests} succeeded" not in output:
        raise RuntimeError(f"h2load failed: {output[-1000:]}")
    return Throughput.of(float(finished[1]), (int(line.split()[2]) / 1e6 for line in log.read_text().splitlines()))


def start_cluster(stack: ExitStack, nodes: Nodes, wanted: Sequence[str], suffix: str = "") -> dict[str, Store]:
    """Start a cluster until `stack` closes, and return the wanted ways to reach it, by name."""
    stack.enter_context(nodes)
    ports = {"direct": nodes.leader().endpoint.port, "follower": nodes.followers()[0].endpoint.port}
    if "proxy" in wanted:
        ports["proxy"] = stack.enter_context(Proxy(nodes)).port
    return {name + suffix: partial(redis_benchmark, ports[name], nodes.all) for name in wanted if name in ports}


def start_stores(stack: ExitStack, directory: Path, options: Namespace) -> dict[str, Store]:
    """Start the selected stores that are installed, until `stack` closes, and return them by name."""
    stores = start_cluster(stack, Nodes(directory), options.stores)
    if options.against is not None:
        other = Nodes(directory / "against", checkout=options.against)
        stores |= start_cluster(stack, other, options.stores, ", --against")
    if options.python is not None:
        other = Nodes(directory / "python")
        for node in other.all:
            node.program = (str(options.python), "-m", "typed_raft")
        stores |= start_cluster(stack, other, options.stores, ", --python")
    if "etcd" in options.stores:
        if all(map(shutil.which, ETCD_PROGRAMS)):
            stores["etcd"] = partial(h2load, stack.enter_context(Etcd(directory / "etcd")).leader(), directory)
        else:
            print("Skipping etcd, which requires Debian's etcd-server, etcd-client and nghttp2-client.")
    if "redis" in options.stores and shutil.which("redis-server"):
        stores["redis"] = partial(redis_benchmark, stack.enter_context(redis_server(directory)), ())
    return stores


def add_options(parser: Parser) -> None:
    parser.number("--rounds", 3, "runs per load and store")
    parser.number("--length", 1, "factor for the number of requests in each run")
    parser.some_of("--stores", STORES)
    text = "any of %(choices)s (default: all)"
    parser.add_argument(
        "--connections", nargs="+", type=int, choices=CONNECTIONS, default=CONNECTIONS, metavar="N", help=text
    )
    parser.path("--against", "also measure the checkout in this directory")
    parser.path("--python", "also measure this checkout with this interpreter, which must have its dependencies")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    require("redis-benchmark", *([str(options.python)] if options.python else []))
    loads = [
        Workload(command, count, length=options.length) for command in ("SET", "GET") for count in options.connections
    ]
    loads += [each._replace(pipeline=16) for each in loads if each.connections == PIPELINED_CONNECTIONS]
    runs = defaultdict[tuple[Workload, str], list[Throughput]](list)
    with ExitStack() as stack:
        stores = start_stores(stack, directory, options)
        for store in stores.values():
            store(WARM_UP)
        for _, load, name in product(range(options.rounds), loads, stores):
            if result := stores[name](load):
                runs[load, name].append(result)
    found = {what: Throughput.median(results) for what, results in runs.items()}

    def show(title: str, names: Sequence[str], cell: str) -> None:
        rows = [
            (*load[:3], *(cell.format(*found[load, n]) if (load, n) in found else "" for n in names)) for load in loads
        ]
        print(title)
        print_table(("Command", "Connections", "Pipeline", *names), *rows)

    show("Requests per second (p50/p99 in ms):", list(stores), "{0:,.0f} ({1:.2f}/{2:.1f})")
    ours = [name for name in stores if found[loads[0], name].cpu_us]
    show("CPU time of all three nodes per request, without the proxy's, in µs:", ours, "{3:,.0f}")
    return ()
