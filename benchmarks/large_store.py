"""Recovery times with a gigabyte of data, and client latency on the other nodes meanwhile.

Three nodes run on loopback, and clients of the unaffected nodes write and read throughout. The parts:

- `kill`: a follower is killed and restarted. With `--cold` its files are first dropped from the page cache, as after a
  power cycle. Target: 15 s.
- `stop`: a follower is paused with SIGSTOP until the entries that it lacks are compacted, so that it needs a snapshot
  when it resumes. Target: 60 s.
- `join`: a fourth node joins and receives all data. Target: 60 s.

No request may take longer than 500 ms. The exit code is 1 if a target is missed, otherwise 0.
"""

import argparse
import os
import random
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Final

import redis

from tests.harness.background import Background
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Endpoint, Node, Nodes, free_ports

RESTART_MAX_S: Final = 15.0
CATCH_UP_MAX_S: Final = 60.0
LATENCY_MAX_S: Final = 0.5
GIVE_UP_S: Final = 180.0
BATCH_SIZE: Final = 50
"""The number of keys per MSET when the data is loaded."""

PAUSE_S: Final = 0.01
PARTS: Final = ("kill", "stop", "join")


class LatencyProbe(Background):
    """One client per node that writes and reads a small value, and records latencies and errors."""

    def __init__(self, nodes: Iterable[Node]) -> None:
        super().__init__(partial(self._ask, node) for node in nodes)
        self.errors: Final[list[str]] = []
        self._took: Final[list[float]] = []

    def _ask(self, node: Node, is_over: threading.Event) -> None:
        key = f"watch {node.name}"
        with node.endpoint.connect() as client:
            while not is_over.wait(PAUSE_S):
                self._time(lambda: client.set(key, "seen"))
                self._time(lambda: client.get(key))

    def _time(self, ask: Callable[[], object]) -> None:
        began = time.monotonic()
        try:
            ask()
        except redis.RedisError as error:
            self.errors.append(str(error))
        self._took.append(time.monotonic() - began)

    def collect(self) -> tuple[float, str]:
        """Return the maximum latency since the last call in seconds and a summary text, and reset the samples."""
        took, self._took[:] = sorted(self._took), []
        p99 = took[len(took) * 99 // 100]
        return took[-1], f"{len(took):,} replies, p99 {p99 * 1000:.0f} ms, longest {took[-1] * 1000:.0f} ms"


def arguments() -> argparse.Namespace:
    """Parse the command line."""
    parser = benchmark_parser("large-store", __doc__)
    parser.add_argument("--keys", type=int, default=100_000, metavar="N", help="number of keys (default: 100,000)")
    parser.add_argument("--bytes", type=int, default=10_000, metavar="N", help="size of each value (default: 10,000)")
    parser.add_argument("--binary", action="store_true", help="use binary values instead of text")
    parser.add_argument(
        "--missed", type=int, default=40_000, metavar="N", help="writes during the pause (default: 40,000)"
    )
    parser.add_argument("--cold", action="store_true", help="drop the killed node's files from the page cache")
    parser.add_argument("--only", choices=PARTS, help="run only this part (default: all)")
    return parser.parse_args()


def fill(node: Node, keys: Iterable[int], size: int, *, binary: bool) -> float:
    """Write a value of `size` bytes under each key, and return the seconds that this took."""
    dice, began = random.Random(1), time.monotonic()
    numbers = list(keys)
    with redis.Redis(port=node.endpoint.port, socket_timeout=30) as client:
        for start in range(0, len(numbers), BATCH_SIZE):
            block = dice.randbytes(size if binary else size // 2)
            value = block if binary else block.hex().encode()
            client.mset({f"key{number}": b"%d %b" % (number, value) for number in numbers[start : start + BATCH_SIZE]})
    return time.monotonic() - began


def resident_mb(node: Node) -> float:
    """Return the resident memory of a node's process."""
    with node.endpoint.connect() as client:
        process = client.info("server")["process_id"]
    return int(Path(f"/proc/{process}/statm").read_text().split()[1]) * 4096 / 1e6


def directory_mb(node: Node) -> float:
    """Return the total size of the files in a node's directory."""
    return sum(path.stat().st_size for path in node.directory.rglob("*") if path.is_file()) / 1e6


def applied(node: Node) -> int:
    """Return a node's applied index, or -1 if the node cannot be queried."""
    try:
        with node.endpoint.connect() as client:
            return int(client.info("raft")["applied_index"])
    except redis.RedisError:
        return -1


def wait_for_catch_up(node: Node, leader: Node) -> float:
    """Wait until the node reaches the leader's current applied index; return the seconds taken, or raise
    TimeoutError.
    """
    began, goal = time.monotonic(), applied(leader)
    while time.monotonic() < began + GIVE_UP_S:
        if applied(node) >= goal:
            return time.monotonic() - began
        time.sleep(0.1)
    raise TimeoutError(f"Node {node.name} did not catch up within {GIVE_UP_S:.0f} s.")


def drop_page_cache(directory: Path) -> None:
    """Evict the files in this directory from the page cache, so that the next read goes to the disk."""
    for path in directory.rglob("*"):
        if path.is_file():
            with path.open("rb") as file:
                os.fsync(file.fileno())  # dirty pages cannot be evicted
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def restart(node: Node, leader: Node, *, cold: bool) -> float:
    """Kill and restart a node, and wait until it has caught up; return the seconds until it served again."""
    node.kill()
    if cold:
        drop_page_cache(node.directory)
    node.start()
    began = time.monotonic()
    node.wait_until_serving()
    serves_s = time.monotonic() - began
    wait_for_catch_up(node, leader)
    return serves_s


def lose_contact(node: Node, leader: Node, options: argparse.Namespace) -> float:
    """Pause a node while the leader writes enough to compact the log; return the seconds that it needs to catch up."""
    node.signal(signal.SIGSTOP)
    fill(leader, range(options.missed), options.bytes, binary=options.binary)
    node.signal(signal.SIGCONT)
    return wait_for_catch_up(node, leader)


def join(node: Node, leader: Node) -> float:
    """Start a node with `--join`, and return the seconds until it has all data."""
    node.start("--join", leader.name)
    return wait_for_catch_up(node, leader)


class Trial:
    """Runner for the selected parts. Afterwards, `held` is true if all targets were met."""

    def __init__(self, nodes: Nodes, newcomer: Node, options: argparse.Namespace) -> None:
        self._options: Final = options
        self._leader: Final = nodes.leader()
        self._first, self._second = (node for node in nodes.all if node is not self._leader)
        self._newcomer: Final = newcomer
        self.held = True

    def _parts(self) -> dict[str, tuple[str, float, Callable[[], float]]]:
        """Return, for each part, its label, its target in seconds, and the function that measures it."""
        cold = self._options.cold
        return {
            "kill": ("Serving after a kill", RESTART_MAX_S, lambda: restart(self._first, self._leader, cold=cold)),
            "stop": (
                "Caught up after a pause",
                CATCH_UP_MAX_S,
                lambda: lose_contact(self._first, self._leader, self._options),
            ),
            "join": ("New node caught up", CATCH_UP_MAX_S, lambda: join(self._newcomer, self._leader)),
        }

    def run(self) -> None:
        """Run the selected parts and print a line for each."""
        with LatencyProbe([self._leader, self._second]) as watch:
            time.sleep(5)
            print(f"Baseline: {watch.collect()[1]}", flush=True)
            for part, (name, max_s, do) in self._parts().items():
                if self._options.only in {None, part}:
                    took_s = do()
                    gap_s, figures = watch.collect()
                    print(f"{name}: {took_s:.1f} s (target {max_s:.0f}); {figures}", flush=True)
                    self.held = self.held and took_s < max_s and gap_s < LATENCY_MAX_S
        print("\n".join(sorted(set(watch.errors))[:10]))
        self.held = self.held and not watch.errors


def main() -> int:
    """Run the benchmark and return the exit code."""
    options = arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory)) as nodes, ExitStack() as ending:
        took = fill(nodes.leader(), range(options.keys), options.bytes, binary=options.binary)
        print(
            f"{options.keys:,} keys, {options.keys * options.bytes / 1e6:,.0f} MB, written in {took:.0f} s", flush=True
        )
        newcomer = Node(Path(directory) / "node4", Endpoint(port=free_ports(1)[0]), None)
        ending.callback(newcomer.kill)
        trial = Trial(nodes, newcomer, options)
        for node in nodes.all:
            wait_for_catch_up(node, nodes.leader())
        show(nodes.all)
        trial.run()
        show((*nodes.all, newcomer) if options.only in {None, "join"} else nodes.all)
    return 0 if trial.held else 1


def show(nodes: Iterable[Node]) -> None:
    """Print each node's memory and disk usage."""
    for node in nodes:
        print(f"  node {node.name}: memory {resident_mb(node):,.0f} MB, directory {directory_mb(node):,.0f} MB")


if __name__ == "__main__":
    sys.exit(main())
