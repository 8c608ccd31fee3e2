"""Staleness of the caches of redis-py and node-redis behind the proxy, and of `connect`, while their node fails.

Each client reads four keys in a loop. In each round, the node with the most caching clients gets a fault; in every
other round, it is the leader. During the fault, the keys are overwritten through another node. A read that starts more
than a second after a write was acknowledged must not return an older value, and no client may get an error.

node-redis is skipped unless it is installed in a directory outside the project:

    npm install --prefix DIR redis
"""

import shutil
import subprocess
import sys
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from tests.harness.faults import Faults
from tests.harness.links import relayed
from tests.harness.load import retrying
from tests.harness.nodes import ROOT, Node, Nodes, until
from tests.harness.programs import running
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser, print_table

KEYS: Final = ("a", "b", "c", "d")
FAULTS: Final = ("kill", "freeze", "cut-off", "stop", "power-off")
STALE_MAX_S: Final = 1.0
STUCK_S: Final = 60.0
_READER: Final = Path(__file__).parent / "support" / "cache_reader.py"


class Read(NamedTuple):
    started_at: float
    key: str
    value: int
    is_cached: bool


class Reader:
    """A running client, and the reads that it has reported."""

    def __init__(self, name: str, process: subprocess.Popen[str], log: Path) -> None:
        self.name: Final = name
        self.reads: Final[list[Read]] = []
        self._process: Final = process
        self._log: Final = log
        threading.Thread(target=self._collect, daemon=True).start()

    def _collect(self) -> None:
        assert self._process.stdout is not None
        for started_at, key, value, size in map(str.split, self._process.stdout):
            self.reads.append(Read(float(started_at), key, int(value), int(size) == len(KEYS)))

    def has_cached(self, value: int) -> bool:
        """Return True if the cache has this value for all keys. Raises RuntimeError if the client has had an error."""
        if self._process.poll() is not None:
            raise RuntimeError(f"{self.name} has exited: {self._log.read_text('utf-8', 'replace')[-2000:]}")
        return {read.key for read in self.reads[-len(KEYS) :] if read.is_cached and read.value == value} == set(KEYS)

    def staleness_s(self, acknowledged: dict[tuple[str, int], float]) -> float:
        """Return the longest time from the acknowledgement of a write to a read of the value before it."""
        reads = tuple(self.reads)
        return max(read.started_at - acknowledged.get((read.key, read.value + 1), read.started_at) for read in reads)


def _write(node: Node, value: int, acknowledged: dict[tuple[str, int], float]) -> None:
    def write(key: str) -> None:
        with node.endpoint.connect() as client:
            client.set(key, value)
            acknowledged[key, value] = time.monotonic()

    for key in KEYS:
        retrying(partial(write, key))


def _start_readers(stack: ExitStack, nodes: Nodes, packages: Path, directory: Path) -> Iterator[Reader]:
    proxy = stack.enter_context(Proxy(nodes)).address
    python = ("env", f"PYTHONPATH={ROOT}", sys.executable, "-P", _READER)
    commands: dict[str, tuple[str | Path, ...]] = {
        "redis-py": (*python, "redis-py", proxy),
        "connect": (*python, "connect", ",".join(nodes.addresses)),
    }
    if shutil.which("node") and (packages / "node_modules/redis").is_dir():
        variable = f"NODE_PATH={packages / 'node_modules'}"
        commands["node-redis"] = ("env", variable, "node", _READER.with_suffix(".cjs"), "node-redis", proxy)
    else:
        print("Skipped node-redis: install node, and run `npm install --prefix DIR redis` for --packages DIR.")
    for name, command in commands.items():
        log = directory / f"{name}.log"
        yield Reader(name, stack.enter_context(running((*command, *KEYS), log, directory)), log)


def _aim(nodes: Nodes, *, is_leader: bool) -> Node:
    """Return the node with the most caching clients, after making it the leader or a follower."""
    victim = max(nodes.all, key=lambda node: node.info("clients")["tracking_clients"])
    if (nodes.leader() is victim) != is_leader:
        nodes.transfer(victim if is_leader else nodes.other_than(victim))
    return victim


def add_options(parser: Parser) -> None:
    parser.number("--faults", 30, "number of faults")
    parser.path("--packages", "directory with node-redis (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    acknowledged: dict[tuple[str, int], float] = {}
    with ExitStack() as stack:
        links = stack.enter_context(relayed())
        nodes = stack.enter_context(Nodes(directory, links.endpoints))
        nodes.elections.end()
        faults = Faults(nodes, links)
        _write(nodes.leader(), 0, acknowledged)
        readers = list(_start_readers(stack, nodes, options.packages, directory))

        def wait_for_caches(value: int) -> None:
            until(lambda: all(each.has_cached(value) for each in readers), f"a cache lacks the value {value}", STUCK_S)

        for number in range(options.faults):
            fault, is_leader = FAULTS[number % len(FAULTS)], number % 2 == 0
            wait_for_caches(number)
            victim = _aim(nodes, is_leader=is_leader)
            time.sleep(0.3)  # a transfer drops the caches
            wait_for_caches(number)
            with faults.applied(fault, victim):
                _write(nodes.other_than(victim), number + 1, acknowledged)
                wait_for_caches(number + 1)
            latest = {key: at for key, at in acknowledged.items() if key[1] == number + 1}
            text = ", ".join(f"{each.name} {each.staleness_s(latest):.3f} s" for each in readers)
            print(f"{number + 1:3} {fault}, {'leader' if is_leader else 'follower'}: {text}", flush=True)
    rows = [
        (
            each.name,
            len(each.reads),
            sum(read.is_cached for read in each.reads),
            f"{each.staleness_s(acknowledged):.3f}",
        )
        for each in readers
    ]
    print_table(("Client", "Reads", "With all keys cached", "Longest staleness in seconds"), *rows)
    yield from (f"{each.name} read an old value" for each in readers if each.staleness_s(acknowledged) > STALE_MAX_S)
