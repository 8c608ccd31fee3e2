"""Peak memory and disk usage while data is created, overwritten and deleted, and nodes restart.

Three nodes run on loopback. Each round creates small keys, a large set and large values, overwrites the values, runs
short-lived hashes after the set was deleted, and deletes everything. One node per round is stopped or killed, misses
some of the writes, and restarts; every third time it misses so many that it needs a snapshot.

No node may fail, or exceed the sizing of docs/operations.md. Linux only.
"""

import os
import signal
import time
from argparse import Namespace
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from tests.harness import real_data
from tests.harness.load import retrying
from tests.harness.nodes import Client, Node, Nodes
from tests.harness.real_data import Command
from tests.harness.resource_usage import memory_mb
from tests.harness.runner import Parser

MEMORY_MB: Final = (2.5, 100)
DISK_MB: Final = (2, 1000)
"""Limits on memory and disk usage from `docs/operations.md`, as (multiple of the data size, additional MB)."""

SMALL_RECORDS: Final = 40_000
AT_ONCE: Final = 1000
LARGE_KEYS: Final = 200
LARGE_BYTES: Final = 100_000
JOBS: Final = 150
JOB_BYTES: Final = 500_000
BEYOND_THE_LOG: Final = 300
"""Number of 1 MB writes after which the leader no longer has the first of them in its log."""

SAMPLE_S: Final = 0.25


def create() -> Iterator[Command]:
    """Yield the commands that create small keys, a large set and large values."""
    for start in range(0, SMALL_RECORDS, AT_ONCE):
        numbers = range(start, start + AT_ONCE)
        yield ("MSET", *(word for number in numbers for word in (f"small:{number}", real_data.value(number, 32))))
        yield ("SADD", "visitors", *numbers)
    yield from overwrite()


def overwrite() -> Iterator[Command]:
    """Yield the commands that write each large value once."""
    return (("SET", f"large:{number}", real_data.value(number, LARGE_BYTES)) for number in range(LARGE_KEYS))


def delete() -> Iterator[Command]:
    """Yield the commands that delete the set, create and delete large hashes, and then delete everything."""
    yield ("DEL", "visitors")
    for number in range(JOBS):
        yield ("HSET", f"job:{number}", "payload", real_data.value(number, JOB_BYTES))
        yield ("DEL", f"job:{number}")
    yield ("FLUSHALL",)


@dataclass
class Peaks:
    """The highest values seen on any node, in MB, and the duration of each restart in seconds."""

    data: float = 0.0
    memory: float = 0.0
    disk: float = 0.0
    restarts_s: list[float] = field(default_factory=list)


class Churn:
    """The workload that creates, overwrites and deletes data, throttled to an average CPU usage of `--cores`."""

    def __init__(self, nodes: Nodes, options: Namespace) -> None:
        self.peaks: Final = Peaks()
        self.commands = 0
        self._nodes: Final = nodes
        self._cores: Final[float] = options.cores
        self._began: Final = time.monotonic()
        self._ends_at: Final[float] = self._began + 60 * options.minutes
        self._sampled_at = 0.0
        self._cpu_s: Final[dict[int | None, float]] = {}

    @property
    def is_over(self) -> bool:
        """True once the requested time has passed."""
        return time.monotonic() >= self._ends_at

    @property
    def cores(self) -> float:
        """The average number of cores used so far."""
        return (sum(self._cpu_s.values()) + time.process_time()) / (time.monotonic() - self._began)

    def round(self, number: int) -> None:
        """Create, overwrite and delete the data once, and restart one node in between."""
        stopped, serving = (self._nodes.all[(number + offset) % 3] for offset in (0, 1))
        with serving.endpoint.connect() as client:
            self._run(client, create())
            self._sample(client)
            stopped.signal(signal.SIGKILL if number % 2 else signal.SIGTERM)
            stopped.wait()
            self._run(client, overwrite())
            if number % 3 == number // 3 % 3:
                self._run(client, (("SET", "huge", os.urandom(1_000_000)) for _ in range(BEYOND_THE_LOG)))
            began = time.monotonic()
            stopped.start()
            stopped.wait_until_running()
            self.peaks.restarts_s.append(time.monotonic() - began)
            self._run(client, overwrite())
            self._run(client, delete())
            stopped.wait_until_serving()
            self._sample(client)

    def _run(self, client: Client, commands: Iterator[Command]) -> None:
        for command in commands:
            if self.is_over:
                return
            retrying(partial(client.execute_command, *command))
            self.commands += 1
            if time.monotonic() >= self._sampled_at + SAMPLE_S:
                self._sample(client)
                ahead_s = (self.cores / self._cores - 1) * (time.monotonic() - self._began)
                time.sleep(max(ahead_s, 0))
                self._sampled_at = time.monotonic()

    def _sample(self, client: Client) -> None:
        peaks = self.peaks
        peaks.data = max(peaks.data, int(client.info("memory")["used_memory"]) / 1e6)
        for node in self._nodes.all:
            with suppress(FileNotFoundError):  # the process or a file has just gone
                peaks.disk = max(peaks.disk, _disk_mb(node))
                peaks.memory = max(peaks.memory, memory_mb(node.pid, "VmHWM"))
                self._cpu_s[node.pid] = node.total_cpu_s


def _disk_mb(node: Node) -> float:
    """Return the size of the node's log and snapshot files. The audit trail is not part of the sizing."""
    return sum(file.stat().st_size for file in node.directory.glob("*/raft.sqlite*")) / 1e6


def add_options(parser: Parser) -> None:
    parser.number("--minutes", 10.0, "duration", least=0.1)
    parser.number("--cores", 0.35, "average CPU use to pace the load to", least=0.01)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        nodes.elections.end()
        churn = Churn(nodes, options)
        peaks = churn.peaks
        while not churn.is_over:
            churn.round(number := len(peaks.restarts_s))
            sizes = f"data {peaks.data:.0f} MB, RSS {peaks.memory:.0f} MB, disk {peaks.disk:.0f} MB"
            print(f"round {number + 1}: peak {sizes}; restart {peaks.restarts_s[-1]:.1f} s", flush=True)
        print(f"{churn.commands:,} commands, {len(peaks.restarts_s)} restarts, {churn.cores:.2f} cores on average")
    for name, peak, (factor, constant) in (("RSS", peaks.memory, MEMORY_MB), ("disk", peaks.disk, DISK_MB)):
        limit = factor * peaks.data + constant
        print(f"peak {name} {peak:.0f} MB; limit {limit:.0f} MB for {peaks.data:.0f} MB of data")
        if peak > limit:
            yield f"the peak {name} exceeds its limit"
