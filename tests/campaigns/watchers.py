"""Fault test of the change feed: every watcher must see each change once and in the same order, despite kills.

Three nodes run on loopback. Writers set a new key with each request, at any node, and watchers follow all changes. One
node after another is killed with SIGKILL and restarted. Finally the watchers' sequences are compared with each other
and with the acknowledged writes.

The exit code is 0 if all watchers saw the same sequence, with each acknowledged write exactly once, otherwise 1.
"""

import itertools
import signal
import sys
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Final

import redis

from server.net.address import HostPort
from server.net.errors import ClusterError
from tests.harness.command_line import benchmark_parser
from tests.harness.nodes import Nodes
from typed_raft.admin.node_client import Access
from typed_raft.admin.watcher import Change, Watcher

KILLS: Final = 200
CLIENTS: Final = 10
DOWN_S: Final = 0.5
UP_S: Final = 0.5
"""Seconds between a node's recovery and the next kill."""
PAUSE_MS: Final = 2.0
"""Default pause between a writer's requests. It bounds the number of keys, all of which a restarting node must load."""
PAUSE_MS_MAX: Final = 1000
LAST: Final = "last"
DRAIN_TIMEOUT_S: Final = 60.0
"""Maximum wait for the watchers to receive the last change, in seconds."""


class Writer(threading.Thread):
    """Thread that sets a new key with each request, and records acknowledged keys and those with an unknown outcome."""

    def __init__(self, name: str, nodes: Nodes, pause_s: float) -> None:
        super().__init__(daemon=True)
        self._pause_s: Final = pause_s
        self._prefix: Final = name
        self._nodes: Final = nodes
        self.done: Final[set[str]] = set()
        self.unknown: Final[set[str]] = set()
        self.is_over = False

    def run(self) -> None:
        """Write at a random node until the connection fails, and then pick another."""
        random = Random(self._prefix)
        numbers = itertools.count()
        while not self.is_over:
            with suppress(redis.RedisError), random.choice(self._nodes.all).endpoint.connect() as client:
                client.ping()
                while not self.is_over:
                    key = f"{self._prefix}:{next(numbers)}"
                    self.unknown.add(key)
                    client.set(key, "x")
                    self.unknown.remove(key)
                    self.done.add(key)
                    time.sleep(self._pause_s)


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
                self.seen.append(_noted(change))
                if change.key == LAST:
                    return
        except ClusterError as error:
            self.error = str(error)


def _noted(change: Change) -> tuple[int, str | None]:
    return change.index, change.key


def violations(viewers: list[WatcherThread], writers: list[Writer]) -> list[str]:
    """Return a message for each missing, duplicated, unexpected or reordered change, and for each failed watcher."""
    found = [f"A watcher failed: {viewer.error}" for viewer in viewers if viewer.error]
    found += ["A watcher has not seen the last change." for viewer in viewers if viewer.is_alive()]
    first = viewers[0].seen
    found += ["Two watchers have seen different changes." for viewer in viewers if viewer.seen != first]
    keys = [key for _, key in first]
    if len(keys) != len(set(keys)):
        found.append("A change was seen twice.")
    done = {key for writer in writers for key in writer.done}
    if missing := done - set(keys):
        found.append(f"{len(missing)} of {len(done)} acknowledged changes were not seen.")
    if odd := set(keys) - done - {LAST, *(key for writer in writers for key in writer.unknown)}:
        found.append(f"{len(odd)} changes were seen that no writer sent.")
    if [index for index, _ in first] != sorted(index for index, _ in first):
        found.append("Changes were seen out of log order.")
    return found


def main() -> int:
    """Run the fault test and return the exit code."""
    parser = benchmark_parser("watchers", __doc__)
    parser.add_argument("--kills", type=int, default=KILLS, metavar="N", help=f"number of kills (default: {KILLS})")
    parser.add_argument(
        "--watchers", type=int, default=CLIENTS, metavar="N", help=f"number of watchers (default: {CLIENTS})"
    )
    parser.add_argument(
        "--writers", type=int, default=CLIENTS, metavar="N", help=f"number of writers (default: {CLIENTS})"
    )
    parser.add_argument(
        "--pause-ms", type=float, default=PAUSE_MS, metavar="MS", help=f"pause between writes (default: {PAUSE_MS:g})"
    )
    options = parser.parse_args()
    if not 0 <= options.pause_ms <= PAUSE_MS_MAX:
        parser.error(f"--pause-ms must be between 0 and {PAUSE_MS_MAX}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory() as directory, Nodes(Path(directory)) as nodes:
        endpoints = [HostPort.parse(node.endpoint.advertised) for node in nodes.all]
        since = Watcher(endpoints[0], Access()).since
        viewers = [WatcherThread(endpoints[number % len(endpoints)], since) for number in range(options.watchers)]
        writers = [Writer(f"w{number}", nodes, options.pause_ms / 1000) for number in range(options.writers)]
        for thread in (*viewers, *writers):
            thread.start()
        for node in itertools.islice(itertools.cycle(nodes.all), options.kills):
            time.sleep(UP_S)
            node.kill()
            time.sleep(DOWN_S)
            node.start()
            node.wait_until_serving()
        for writer in writers:
            writer.is_over = True
            writer.join()
        with nodes.all[0].endpoint.connect() as client:
            client.set(LAST, "x")
        until = time.monotonic() + DRAIN_TIMEOUT_S
        for viewer in viewers:
            viewer.join(max(until - time.monotonic(), 0.0))
        found = violations(viewers, writers)
    done, unknown = (sum(len(getattr(writer, what)) for writer in writers) for what in ("done", "unknown"))
    seen = len(viewers[0].seen)
    print(f"{options.kills} kills; {done:,} writes acknowledged, {unknown} unknown, {seen:,} changes seen.")
    print("\n".join(found) or f"All {len(viewers)} watchers saw the same sequence, with each acknowledged write once.")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
