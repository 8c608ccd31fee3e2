"""Time and CPU time of the requests that real libraries send: to the leader, through the proxy, and through `connect`.

Small applications of Django (cache and sessions), Celery, RQ, BullMQ and the rate limiter `limits` run against a Redis,
through a relay that records their requests. At scale 10, their batches and values are ten times as large.

redis-py then replays each recording on an empty store, one round trip after the other, on as many connections as the
application had. A blocking command waits for 1 ms. The peer is one Redis that syncs each write. A replay must get no
error, and leave the same keys as the application. The figures are microseconds per command, and the medians of
interleaved rounds. Those of the nodes include their periodic work. CPU times need Linux.

The benchmark needs `node`, `redis-server`, and packages in a directory outside the project:

    npm install --prefix DIR bullmq ioredis
    python -m venv DIR/venv && DIR/venv/bin/pip install django 'celery[redis]' rq limits
"""

import asyncio
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack
from itertools import product
from pathlib import Path
from statistics import median
from typing import Final, TypeAlias

import redis

from benchmarks.support.applications import APPLICATIONS
from benchmarks.support.recording import RUN_S, RoundTrip, prepare_replay, record
from tests.harness.nodes import Nodes
from tests.harness.programs import redis_server
from tests.harness.proxy import Proxy
from tests.harness.resource_usage import cpu_s
from tests.harness.runner import MissingError, Parser, print_table, require
from typed_raft import connect

SCALES: Final = ("1", "10")
COLUMNS: Final = ("elapsed", "client", "proxy", "server", "followers")

Clocks: TypeAlias = Mapping[str, Callable[[], float]]
"""Functions that return seconds, by column."""


def record_application(library: str, scale: str, port: int, packages: Path, directory: Path) -> list[RoundTrip]:
    """Run an application against the Redis at `port`, in a new directory, and return its requests."""
    interpreter, file, source = APPLICATIONS[library]
    directory.mkdir()
    (directory / file).write_text(source, "utf-8")
    for each in ("venv", "node_modules"):
        (directory / each).symlink_to(packages / each)
    return asyncio.run(record((interpreter, file, scale), directory, port))


def measure(recording: Sequence[RoundTrip], client: redis.Redis, clocks: Clocks) -> dict[str, float]:
    """Replay a recording on an empty store, and return the seconds on each clock."""
    client.flushall()
    with ExitStack() as stack:
        replay = prepare_replay(recording, client, stack)
        clocks = {**clocks, "client": time.process_time, "elapsed": time.perf_counter}
        before = {column: clock() for column, clock in clocks.items()}
        replay()
        return {column: clocks[column]() - before[column] for column in reversed(before)}


def _open_paths(stack: ExitStack, directory: Path, port: int) -> dict[str, tuple[redis.Redis, Clocks]]:
    """Start a cluster and a proxy beside the Redis at `port`, and return a client and the clocks of each path."""

    def plain(port: int) -> redis.Redis:
        client = redis.Redis("127.0.0.1", port, protocol=2, socket_timeout=RUN_S)
        stack.callback(client.close)
        return client

    nodes = stack.enter_context(Nodes(directory))
    proxy, leader, followers = stack.enter_context(Proxy(nodes)), nodes.leader(), nodes.followers()
    clocks: Clocks = {"server": lambda: leader.cpu_s, "followers": lambda: sum(each.cpu_s for each in followers)}
    peer_pid = plain(port).info("server")["process_id"]
    return {
        "Redis": (plain(port), {"server": lambda: cpu_s(peer_pid)}),
        "direct": (plain(leader.endpoint.port), clocks),
        "proxy": (plain(proxy.port), {**clocks, "proxy": lambda: cpu_s(proxy.pid)}),
        "connect": (stack.enter_context(connect(leader.name, protocol=2)), clocks),
    }


def _cells(samples: Sequence[Mapping[str, float]], commands: int) -> Iterator[str]:
    for column in COLUMNS:
        yield f"{median(each[column] for each in samples) / commands * 1e6:,.0f}" if column in samples[0] else ""


def add_options(parser: Parser) -> None:
    parser.some_of("--libraries", tuple(APPLICATIONS))
    parser.some_of("--scales", SCALES)
    parser.number("--rounds", 3, "replays on each path")
    parser.path("--packages", "directory with the libraries (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    require("node", "redis-server")
    needed = ("node_modules/bullmq", "venv/bin/django-admin", "venv/bin/celery", "venv/bin/rq", "venv/lib/*/*/limits")
    if not all(any(options.packages.glob(each)) for each in needed):
        raise MissingError("Django, Celery, RQ, BullMQ and limits in --packages")
    with ExitStack() as stack:
        port = stack.enter_context(redis_server(directory, is_durable=True))
        paths = _open_paths(stack, directory, port)
        peer = paths["Redis"][0]
        for library, scale in product(options.libraries, options.scales):
            peer.flushall()
            recording = record_application(library, scale, port, options.packages, directory / f"{library}-{scale}")
            keys, commands = set(peer.keys()), sum(len(each.requests) for each in recording)
            rounds: dict[str, list[dict[str, float]]] = {name: [] for name in paths}
            for _, (name, (client, clocks)) in product(range(options.rounds), paths.items()):
                rounds[name].append(measure(recording, client, clocks))
                if different := keys.symmetric_difference(client.keys()):
                    yield f"{library}, scale {scale}, {name}: {len(different)} keys differ, such as {min(different)!r}"
            title = f"{library}, scale {scale}: {commands:,} commands in {len(recording):,} round trips"
            print_table((title, *COLUMNS), *((name, *_cells(samples, commands)) for name, samples in rounds.items()))
