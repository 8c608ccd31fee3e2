"""Accuracy of the metrics that Prometheus scrapes from a cluster under load and kills.

Three nodes run on loopback, clients count their replies, and a leader or a follower is killed every ten seconds. Counts
between the last scrape and a kill are lost, so a sum may be too low by that much, but never too high.

The exit code is 0 if every metric matches, 1 if one does not, and 2 if Prometheus is not installed.
"""

import contextlib
import json
import shutil
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from random import Random
from typing import Final, NamedTuple

from benchmarks.support.command_line import benchmark_parser
from benchmarks.support.nodes import Endpoint, Node, Nodes, free_ports
from benchmarks.support.prometheus import Prometheus, is_installed
from server.net.address import HostPort
from server.net.errors import ClusterError
from storage.connection import connect_read_only, state_of
from typed_raft.admin.node_client import Access, NodeClient

EVERY_S: Final = 10.0
AWAY_S: Final = 3.0
PAUSE_S: Final = 0.005
"""Pause between two requests of a client in seconds, which gives a few hundred requests per second in total."""


class Comparison(NamedTuple):
    """The actual and the scraped value of one metric, with the tolerances below (`less`) and above (`more`)."""

    name: str
    happened: float
    scraped: float
    less: float = 0.0
    more: float = 0.0

    @property
    def holds(self) -> bool:
        """True if the scraped value is within the tolerances of the actual value."""
        return self.happened - self.less <= self.scraped <= self.happened + self.more


class Load:
    """One client per node that counts its replies, and sends no requests other than the counted ones."""

    def __init__(self, nodes: Iterable[Node]) -> None:
        self.answered: Final = Counter[str]()
        self._is_over: Final = threading.Event()
        self._threads: Final = [threading.Thread(target=self._ask, args=(node,)) for node in nodes]

    def __enter__(self) -> "Load":
        """Start the client threads."""
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Stop the client threads."""
        self._is_over.set()
        for thread in self._threads:
            thread.join()

    def _ask(self, node: Node) -> None:
        number = 0
        while not self._is_over.wait(PAUSE_S):
            with (
                contextlib.suppress(ClusterError),
                contextlib.closing(NodeClient(HostPort.parse(node.name), Access())) as asking,
            ):
                while not self._is_over.wait(PAUSE_S):
                    number += 1
                    asking.ask("SET" if number % 2 else "GET", f"{node.name} {number % 100}", *["x"][: number % 2])
                    self.answered[node.name] += 1


def counter_increase(values: Iterable[float]) -> float:
    """Return the total increase of a counter that resets to zero whenever its process restarts."""
    total = last = 0.0
    for value in values:
        total += value - last if value >= last else value
        last = value
    return total


def compare_metrics(minutes: float, directory: Path) -> Iterator[Comparison]:
    """Run the load and the kills, and yield each scraped metric with its actual value."""
    ports = free_ports(6)
    endpoints = [
        Endpoint(port=port, options=("--metrics", f"127.0.0.1:{metrics}"))
        for port, metrics in zip(ports[:3], ports[3:], strict=True)
    ]
    targets = {endpoint.options[1]: endpoint.advertised for endpoint in endpoints}
    span = f"[{60 * minutes + 60:.0f}s]"
    (directory / "nodes").mkdir()
    with (
        Nodes(directory / "nodes", endpoints) as nodes,
        Prometheus(directory / "prometheus", tuple(targets)) as prometheus,
    ):
        time.sleep(2)
        with Load(nodes.all) as load:
            kills, away = _kill_repeatedly(nodes, minutes)
        time.sleep(3)  # let Prometheus scrape once more after the last reply
        answered = prometheus.samples(f"typed_raft_clients_requests_total{span}")
        rate = sum(load.answered.values()) / len(targets) / (60 * minutes)
        for target, name in targets.items():
            lost = 2 * rate * kills + 10
            # Polling for readiness and for the leader adds some requests per kill.
            yield Comparison(
                f"requests {name}", load.answered[name], counter_increase(answered[target]), lost, 100 * kills
            )
            up = prometheus.samples(f"up{span}")[target]
            yield Comparison(f"seconds down {name}", away[name], up.count(0.0), 2 * kills, 2 * kills)
        led = prometheus.samples(f"(typed_raft_server_term * (typed_raft_server_is_leader == 1)){span[:-1]}:1s]")
        terms = {term for values in led.values() for term in values}
        yield Comparison("terms with a leader", len(_elections(directory / "nodes")), len(terms), less=kills / 4 + 1)
        yield from _compare_gauges(nodes, prometheus, targets)
        syncs = prometheus.samples(f"typed_raft_disk_sync_duration_seconds_count{span}")
    for node, target in zip(nodes.all, targets, strict=True):
        (path,) = (path for path in node.directory.iterdir() if path.is_dir() and path.name != "trail")
        transactions, seen = _transactions(path), counter_increase(syncs[target])
        yield Comparison(f"disk transactions {node.name}", transactions, seen, less=transactions / 5 + 50)


def _kill_repeatedly(nodes: Nodes, minutes: float) -> tuple[int, Counter[str]]:
    """Kill the leader and a random node alternately; return the number of kills and each node's downtime in seconds."""
    random, kills, away = Random(1), 0, Counter[str]()
    until = time.monotonic() + 60 * minutes
    while time.monotonic() < until:
        node = nodes.leader() if kills % 2 == 0 else random.choice(nodes.all)
        since = time.monotonic()
        node.kill()
        kills += 1
        time.sleep(AWAY_S)
        node.start()
        node.wait_until_serving()
        away[node.name] += round(time.monotonic() - since)
        time.sleep(EVERY_S - AWAY_S)
    return kills, away


def _compare_gauges(nodes: Nodes, prometheus: Prometheus, targets: Mapping[str, str]) -> Iterator[Comparison]:
    """Compare the gauges at the end of the run. `targets` maps each metrics address to its node's address."""
    yield Comparison("leaders now", 1, prometheus.query("sum(typed_raft_server_is_leader)")[""])
    with nodes.all[0].endpoint.connect() as client:
        facts, keys = client.info(), client.dbsize()
    for target, value in prometheus.query("typed_raft_keys").items():
        yield Comparison(f"keys {targets[target.split()[-1]]}", keys, value)
    for target, value in prometheus.query("typed_raft_server_commit_index").items():
        yield Comparison(f"commit index {targets[target]}", facts["applied_index"], value)
    resident = prometheus.query("process_resident_memory_bytes")[next(iter(targets))]
    yield Comparison("resident memory", _resident(facts["process_id"]), resident, less=5e6, more=5e6)


def _resident(process: int) -> int:
    status = Path(f"/proc/{process}/status").read_text(encoding="ascii")
    return 1024 * int(next(line for line in status.splitlines() if line.startswith("VmRSS")).split()[1])


def _elections(nodes: Path) -> set[int]:
    """Return the terms in which a leader was elected, according to the audit trails."""
    found = set()
    for path in nodes.glob("*/trail/*.jsonl"):
        for line in path.read_text(encoding="utf-8", errors="replace").splitlines():
            if '"role.changed"' in line and '"leader"' in line and (record := json.loads(line))["role"] == "leader":
                found.add(record["term"])
    return found


def _transactions(path: Path) -> int:
    """Return the number of disk transactions ever committed in this storage directory."""
    with contextlib.closing(connect_read_only(path)) as connection:
        state = state_of(connection)
    assert state is not None
    return state.transactions


def main(arguments: list[str]) -> int:
    """Run the comparison and return the exit code."""
    parser = benchmark_parser("figures", __doc__)
    parser.add_argument(
        "minutes", type=float, nargs="?", default=10.0, metavar="MINUTES", help="duration of the load (default: 10)"
    )
    minutes = parser.parse_args(arguments).minutes
    if not is_installed():
        sys.stderr.write("Prometheus is not installed: apt-get install prometheus\n")
        return 2
    directory = Path(tempfile.mkdtemp(prefix="figures-"))
    failed = False
    try:
        for each in compare_metrics(minutes, directory):
            failed |= not each.holds
            sys.stdout.write(
                f"{'ok ' if each.holds else 'NOT'}  {each.name:40}{each.happened:>14.0f}{each.scraped:>14.0f}\n"
            )
    finally:
        shutil.rmtree(directory)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
