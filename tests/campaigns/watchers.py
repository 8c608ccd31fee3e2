"""Fault test of the change feed: every watcher must see each change once and in the same order, despite kills.

Three nodes run on loopback. Writers set a new key with each request, at any node, and watchers follow all changes. One
node after another is killed with SIGKILL and restarted. Finally the watchers' sequences are compared with each other
and with the acknowledged writes.
"""

import itertools
import threading
import time
from argparse import Namespace
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any, Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from tests.harness.faults import Faults
from tests.harness.load import Load, connect_to_next
from tests.harness.nodes import Nodes
from tests.harness.runner import Parser
from typed_raft.admin.node_client import Access
from typed_raft.admin.watcher import Watcher

DOWN_S: Final = 0.5
UP_S: Final = 0.5
"""Seconds between a node's recovery and the next kill."""
LAST: Final = "last"
DRAIN_TIMEOUT_S: Final = 60.0
"""Maximum wait for the watchers to receive the last change, in seconds."""


class Writers(Load):
    """Clients that set a new key with each request, and move to the next node after an error."""

    def __init__(self, nodes: Nodes, count: int, pause_s: float) -> None:
        super().__init__(pause_s)
        self.sent: Final[set[str]] = set()
        self.acknowledged: Final[set[str]] = set()
        for number in range(count):
            connect = partial(connect_to_next, itertools.islice(itertools.cycle(nodes.all), number, None))
            self.add(connect, partial(self._write, f"w{number}", itertools.count()))

    def _write(self, prefix: str, numbers: Iterator[int], client: Any) -> None:
        self.sent.add(key := f"{prefix}:{next(numbers)}")
        client.set(key, "x")
        self.acknowledged.add(key)


class WatcherThread(threading.Thread):
    """Thread that records the change feed until the key `LAST` appears."""

    def __init__(self, address: HostPort, since: int) -> None:
        super().__init__(daemon=True)
        self._watcher: Final = Watcher(address, Access(), since=since)
        self.seen: Final[list[tuple[int, str | None]]] = []
        self.error = ""

    def run(self) -> None:
        """Record each change, or the error that ends the feed."""
        try:
            for change in self._watcher.changes():
                self.seen.append((change.index, change.key))
                if change.key == LAST:
                    return
        except ClusterError as error:
            self.error = str(error)


def violations(viewers: list[WatcherThread], writers: Writers) -> list[str]:
    """Return a message for each missing, duplicated, unexpected or reordered change, and for each failed watcher."""
    found = [f"A watcher failed: {viewer.error}" for viewer in viewers if viewer.error]
    found += ["A watcher has not seen the last change." for viewer in viewers if viewer.is_alive()]
    first = viewers[0].seen
    found += ["Two watchers have seen different changes." for viewer in viewers if viewer.seen != first]
    keys = [key for _, key in first]
    if len(keys) != len(set(keys)):
        found.append("A change was seen twice.")
    done = writers.acknowledged
    if missing := done - set(keys):
        found.append(f"{len(missing)} of {len(done)} acknowledged changes were not seen.")
    if odd := set(keys) - writers.sent - {LAST}:
        found.append(f"{len(odd)} changes were seen that no writer sent.")
    if [index for index, _ in first] != sorted(index for index, _ in first):
        found.append("Changes were seen out of log order.")
    return found


def add_options(parser: Parser) -> None:
    parser.number("--kills", 200, "number of kills")
    parser.number("--watchers", 10, "number of watchers")
    parser.number("--writers", 10, "number of writers")
    # The pause bounds the number of keys, all of which a restarting node must load.
    parser.number("--pause-ms", 2.0, "mean pause between a writer's requests", least=0, most=1000)


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with Nodes(directory) as nodes:
        addresses = [HostPort.parse(address) for address in nodes.addresses]
        since = Watcher(addresses[0], Access()).since
        viewers = [WatcherThread(addresses[number % len(addresses)], since) for number in range(options.watchers)]
        for viewer in viewers:
            viewer.start()
        writers = Writers(nodes, options.writers, 2 * options.pause_ms / 1000)
        with writers:
            for node in itertools.islice(itertools.cycle(nodes.all), options.kills):
                time.sleep(UP_S)
                Faults(nodes).inject("kill", node, seconds=DOWN_S)
        with nodes.all[0].endpoint.connect() as client:
            client.set(LAST, "x")
        deadline = time.monotonic() + DRAIN_TIMEOUT_S
        for viewer in viewers:
            viewer.join(max(deadline - time.monotonic(), 0.0))
        yield from violations(viewers, writers)
    counts = f"{len(writers.acknowledged):,} of {len(writers.sent):,} writes acknowledged"
    print(f"{options.kills} kills; {counts}, {len(viewers[0].seen):,} changes seen by {len(viewers)} watchers.")
