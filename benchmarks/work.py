"""The work for one request in the leader, a follower and the proxy, counted instead of timed.

Three nodes run on loopback with a trace function on all their threads, and a client sends SET or GET to the leader.
The row of the proxy comes from the same load through `typed-raft proxy`. The row of a follower is the mean of both.

    Calls          of Python functions, including comprehensions and each step of a generator
    Bytecodes      that those calls execute
    Deliveries     of a message to an actor
    Wake-ups       voluntary context switches, which include waits for the disk and the GIL; Linux only
    System calls   only if `perf` is installed and may read tracepoints

With one connection, the client pauses for 6 ms after each reply. Hedged replication then involves both followers in
every request, whatever the machine's speed. A second run with longer pauses separates the work per request from the
periodic work. The load `set-64` has no pauses, so the size of its batches depends on the machine. Wake-ups and
system calls depend on its other load.
"""

import shutil
import socket
import subprocess
import sys
import tempfile
import time
from argparse import Namespace
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from multiprocessing.connection import Client
from pathlib import Path
from typing import Final, NamedTuple, TypeAlias

from benchmarks.support import counter
from benchmarks.support.counter import Function, Mode
from benchmarks.support.throughput import BYTES, Workload, redis_benchmark
from client_failover.frames import encode
from tests.harness.nodes import ROOT, Node, Nodes
from tests.harness.proxy import Proxy
from tests.harness.resource_usage import wake_ups
from tests.harness.runner import Parser, print_table, require

LOADS: Final = {"set": Workload("SET", 1), "get": Workload("GET", 1), "set-64": Workload("SET", 64)}
MEASURES: Final[Mapping[str, Mode]] = {"calls": "calls", "bytecodes": "bytecodes", "system": "off"}
PAUSE_S: Final = 0.006
LONG_PAUSE_S: Final = 0.05
"""The pauses between requests: more than half of `hedge_ms`, and less than a heartbeat interval."""
WARM_UP_REQUESTS: Final = 120
"""Enough requests for the proxy to give a lone reader its own socket."""
IDLE_S: Final = 3.0
START_S: Final = 6.0
"""Seconds for which the replicators treat a new connection as one that may have lost messages."""
SETTLE_S: Final = 1.0
"""Seconds for the closed connections and the snapshot of the previous load."""
_TIMEOUTS: Final = ("--election-timeout", "3s", "--heartbeat", "100ms")
"""The default heartbeats, with time for the counting of bytecodes, which makes a node many times slower."""
_WAKE_UPS: Final = ("", "wake-ups")
_SYSTEM_CALLS: Final = ("", "system calls")
_PERF: Final = ("perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter")

Counts: TypeAlias = defaultdict[Function, float]
Results: TypeAlias = dict[tuple[str, str], dict[str, Counts]]
"""The counts by load and role, and then by measure."""


class Counted:
    """A node or proxy that runs the code of `checkout` with the counter. Create this before the process starts."""

    def __init__(self, process: Node | Proxy, checkout: Path, sockets: str) -> None:
        self._process: Final = process
        self._socket: Final = f"{sockets}/{process.directory.name}"
        process.program = ("env", f"PYTHONPATH={checkout}", sys.executable, "-P", counter.__file__, self._socket)

    @contextmanager
    def counting(self, mode: Mode) -> Iterator[Counter[Function]]:
        """Yield the counts of the block, which are filled in at its end. The mode "off" gives those of the system."""
        counts = Counter[Function]()
        if mode == "off":
            with _system_calls(self._process.pid, counts):
                before = wake_ups(self._process.pid)
                yield counts
                counts[_WAKE_UPS] = wake_ups(self._process.pid) - before
        else:
            self._switch(mode)
            yield counts
            counts.update(self._switch("off"))

    def _switch(self, mode: Mode) -> Counter[Function]:
        with Client(self._socket) as connection:
            connection.send(mode)
            return Counter(connection.recv())


Roles: TypeAlias = Mapping[str, Sequence[Counted]]


@contextmanager
def _system_calls(pid: int | None, counts: Counter[Function]) -> Iterator[None]:
    if shutil.which("perf") is None:
        yield
        return
    # perf counts for as long as its command runs, and this one runs until its input is closed.
    command, pipe = (*_PERF, "-p", str(pid), "--", "sh", "-c", "echo; cat"), subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as perf:
        assert perf.stdout is not None
        perf.stdout.readline()
        yield
        if (number := perf.communicate()[1].partition(",")[0]).isdigit():
            counts[_SYSTEM_CALLS] = int(number)


class Sample(NamedTuple):
    """The counts of a process of each role, during some requests."""

    counts: dict[str, Counts]
    requests: int
    seconds: float

    def per_second(self, role: str) -> Counts:
        """Return the counts of one second."""
        return defaultdict(float, {function: number / self.seconds for function, number in self.counts[role].items()})

    def per_request(self, role: str, slower: Sample) -> Counts:
        """Return the counts of one request, given a sample with the same periodic work and a lower rate."""
        more_per_s = self.requests / self.seconds - slower.requests / slower.seconds
        high, low = self.per_second(role), slower.per_second(role)
        return defaultdict(float, {each: (high[each] - low[each]) / more_per_s for each in {*high, *low}})


def take_sample(roles: Roles, mode: Mode, requests: int, send: Callable[[int], object]) -> Sample:
    """Count the work while `send` makes that many requests."""
    with ExitStack() as stack:
        counted = [(role, stack.enter_context(each.counting(mode))) for role in roles for each in roles[role]]
        began = time.monotonic()
        send(requests)
        sample = Sample({role: defaultdict(float) for role in roles}, requests, time.monotonic() - began)
    for role, counts in counted:
        for function, number in counts.items():
            sample.counts[role][function] += number / len(roles[role])
    return sample


def send_singly(stream: socket.socket, command: str, pause_s: float, requests: int) -> None:
    """Send requests one at a time, with a pause after each reply. Raises RuntimeError after an error reply."""
    request = encode([command, "K" * BYTES, "v" * BYTES][: 3 if command == "SET" else 2])
    for _ in range(requests):
        stream.sendall(request)
        if (reply := stream.recv(1000))[:1] in {b"-", b""}:
            raise RuntimeError(f"A request got the reply {reply!r}.")
        time.sleep(pause_s)


def count_loads(roles: Roles, port: int, options: Namespace) -> Results:
    """Count the work of an idle second, and that of one request of each load at `port`."""
    results: Results = defaultdict(dict)
    for measure in options.measures:
        sample = partial(take_sample, roles, MEASURES[measure])
        time.sleep(SETTLE_S)
        idle = sample(0, lambda _: time.sleep(IDLE_S))
        for role in roles:
            results["idle second", role][measure] = idle.per_second(role)
        for name in options.loads:
            if (load := LOADS[name]).connections > 1:
                slow, fast = idle, sample(20 * options.requests, partial(redis_benchmark, port, (), load))
            else:
                with socket.create_connection(("127.0.0.1", port), 60) as stream:
                    send = partial(send_singly, stream, load.command)
                    send(0, WARM_UP_REQUESTS)
                    slow = sample(options.requests // 5, partial(send, LONG_PAUSE_S))
                    fast = sample(options.requests, partial(send, PAUSE_S))
            for role in roles:
                results[name, role][measure] = fast.per_request(role, slow)
    return results


def count_checkout(checkout: Path, directory: Path, options: Namespace) -> Results:
    """Start a cluster and a proxy with the code of `checkout`, and count their work."""
    nodes = Nodes(directory, options=_TIMEOUTS, checkout=checkout)
    results: Results = {}
    with tempfile.TemporaryDirectory() as sockets:
        counted = {node: Counted(node, checkout, sockets) for node in nodes.all}
        proxy = Proxy(nodes)
        counted_proxy = Counted(proxy, checkout, sockets)
        with nodes:
            time.sleep(START_S)
            if "nodes" in options.processes:
                roles = {"leader": [counted[nodes.leader()]], "follower": [counted[n] for n in nodes.followers()]}
                results |= count_loads(roles, nodes.leader().endpoint.port, options)
            if "proxy" in options.processes:
                with proxy:
                    results |= count_loads({"proxy": [counted_proxy]}, proxy.port, options)
    return results


def totals(measured: Mapping[str, Counts]) -> tuple[float, ...]:
    """Return the calls, bytecodes, deliveries, wake-ups and system calls; 0 for what was not measured."""
    calls, bytecodes, system = (measured.get(measure, defaultdict(float)) for measure in MEASURES)
    deliveries = sum(number for (_, name), number in calls.items() if name.endswith(".on_receive"))
    return sum(calls.values()), sum(bytecodes.values()), deliveries, system[_WAKE_UPS], system[_SYSTEM_CALLS]


def _cell(number: float, other: float = 0.0) -> str:
    text = f"{number:,.{0 if number >= 100 else 1}f}" if number else ""
    return f"{text} / {_cell(other)} = {number / other:.2f}" if number and other else text


def add_options(parser: Parser) -> None:
    parser.number("--requests", 200, "requests on one connection; 64 connections send 20 times as many", least=10)
    parser.some_of("--loads", list(LOADS))
    parser.some_of("--measures", list(MEASURES))
    parser.some_of("--processes", ("nodes", "proxy"))
    parser.path("--against", "also count the checkout in this directory, and divide by its counts")
    parser.path("--functions", "write the counts of each function to this file, separated by tabs")


def run(options: Namespace, directory: Path) -> Iterable[str]:
    require("redis-benchmark")
    others = count_checkout(options.against, directory / "against", options) if options.against else {}
    results = count_checkout(ROOT, directory, options)
    print_table(
        ("Work", "Process", "Calls", "Bytecodes", "Deliveries", "Wake-ups", "System calls"),
        *((*row, *map(_cell, totals(results[row]), totals(others.get(row, {})))) for row in sorted(results)),
    )
    if options.functions:
        lines = (
            "\t".join((*row, measure, *function, f"{number:.2f}\n"))
            for row, measured in results.items()
            for measure, counts in measured.items()
            for function, number in sorted(counts.items())
            if round(number, 2)
        )
        options.functions.write_text("".join(lines), "utf-8")
    return ()
