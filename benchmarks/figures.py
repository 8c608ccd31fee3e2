"""`python -m benchmarks.figures [MINUTES]`: what Prometheus has scraped under load and kills, against what happened.

Three nodes on loopback, clients that count their answers, and a leader or a follower killed every ten seconds. Whatever
was counted between the last scrape and a kill is lost, so sums may lack that; and nothing may be too much.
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

from benchmarks.support.nodes import Endpoint, Node, Nodes, free_ports
from benchmarks.support.prometheus import Prometheus, is_installed
from server.net.address import Address
from server.net.errors import ClusterError
from storage.connection import read_only, state_of
from typed_raft.cli.client import Access, Asking

EVERY_S: Final = 10.0
AWAY_S: Final = 3.0
PAUSE_S: Final = 0.005
"""A client thinks for so long, so that all of them together ask some hundred times a second."""


class Comparison(NamedTuple):
    """One figure: what happened, what Prometheus knows of it, and by how much that may be less, and more."""

    name: str
    happened: float
    scraped: float
    less: float = 0.0
    more: float = 0.0

    @property
    def holds(self) -> bool:
        """Whether it says what happened."""
        return self.happened - self.less <= self.scraped <= self.happened + self.more


class Load:
    """A client for each node, which counts what it was answered, and no request more."""

    def __init__(self, nodes: Iterable[Node]) -> None:
        self.answered: Final = Counter[str]()
        self._is_over: Final = threading.Event()
        self._threads: Final = [threading.Thread(target=self._ask, args=(node,)) for node in nodes]

    def __enter__(self) -> "Load":
        """Begin."""
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """End."""
        self._is_over.set()
        for thread in self._threads:
            thread.join()

    def _ask(self, node: Node) -> None:
        number = 0
        while not self._is_over.wait(PAUSE_S):
            with (
                contextlib.suppress(ClusterError),
                contextlib.closing(Asking(Address.parse(node.name), Access())) as asking,
            ):
                while not self._is_over.wait(PAUSE_S):
                    number += 1
                    asking.ask("SET" if number % 2 else "GET", f"{node.name} {number % 100}", *["x"][: number % 2])
                    self.answered[node.name] += 1


def counter_increase(values: Iterable[float]) -> float:
    """How much a counter has grown that begins anew with each process."""
    total = last = 0.0
    for value in values:
        total += value - last if value >= last else value
        last = value
    return total


def compare_metrics(minutes: float, directory: Path) -> Iterator[Comparison]:
    """Play, and compare."""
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
        time.sleep(3)  # the last scrape is behind the last answer
        answered = prometheus.samples(f"typed_raft_clients_requests_total{span}")
        rate = sum(load.answered.values()) / len(targets) / (60 * minutes)
        for target, name in targets.items():
            lost = 2 * rate * kills + 10
            # whoever asks whether a node serves, or who leads, adds some requests for each kill
            yield Comparison(
                f"requests {name}", load.answered[name], counter_increase(answered[target]), lost, 100 * kills
            )
            up = prometheus.samples(f"up{span}")[target]
            yield Comparison(f"seconds away {name}", away[name], up.count(0.0), 2 * kills, 2 * kills)
        led = prometheus.samples(f"(typed_raft_server_term * (typed_raft_server_is_leader == 1)){span[:-1]}:1s]")
        terms = {term for values in led.values() for term in values}
        yield Comparison("terms that were led", len(_elections(directory / "nodes")), len(terms), less=kills / 4 + 1)
        yield from _compare_gauges(nodes, prometheus, targets)
        syncs = prometheus.samples(f"typed_raft_disk_sync_duration_seconds_count{span}")
    for node, target in zip(nodes.all, targets, strict=True):
        (path,) = (path for path in node.directory.iterdir() if path.is_dir() and path.name != "trail")
        transactions, seen = _transactions(path), counter_increase(syncs[target])
        yield Comparison(f"disk transactions {node.name}", transactions, seen, less=transactions / 5 + 50)


def _kill_repeatedly(nodes: Nodes, minutes: float) -> tuple[int, Counter[str]]:
    """Kill the leader, and then anybody, in turns; how often, and for how many seconds each node was away."""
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
    """What holds at the end; `targets` says where each node shows its figures."""
    yield Comparison("leaders now", 1, prometheus.query("sum(typed_raft_server_is_leader)")[""])
    with nodes.all[0].endpoint.connect() as client:
        facts, keys = client.info(), client.dbsize()
    for target, value in prometheus.query("typed_raft_keys").items():
        yield Comparison(f"keys {targets[target.split()[-1]]}", keys, value)
    for target, value in prometheus.query("typed_raft_server_commit_index").items():
        yield Comparison(f"commit index {targets[target]}", facts["applied_index"], value)
    resident = prometheus.query("process_resident_memory_bytes")[next(iter(targets))]
    yield Comparison("memory of a process", _resident(facts["process_id"]), resident, less=5e6, more=5e6)


def _resident(process: int) -> int:
    status = Path(f"/proc/{process}/status").read_text(encoding="ascii")
    return 1024 * int(next(line for line in status.splitlines() if line.startswith("VmRSS")).split()[1])


def _elections(nodes: Path) -> set[int]:
    """The terms in which somebody was elected, as the trails have them."""
    found = set()
    for path in nodes.glob("*/trail/*.jsonl"):
        for line in path.read_text(encoding="utf-8", errors="replace").splitlines():
            if '"role.changed"' in line and '"leader"' in line and (record := json.loads(line))["role"] == "leader":
                found.add(record["term"])
    return found


def _transactions(path: Path) -> int:
    """So many were ever committed there."""
    with contextlib.closing(read_only(path)) as connection:
        state = state_of(connection)
    assert state is not None
    return state.transactions


def main(arguments: list[str]) -> int:
    """0 when every figure says what happened."""
    if not is_installed():
        sys.stderr.write("This needs Prometheus: apt-get install prometheus\n")
        return 2
    directory = Path(tempfile.mkdtemp(prefix="figures-"))
    failed = False
    try:
        for each in compare_metrics(float(arguments[0]) if arguments else 10.0, directory):
            failed |= not each.holds
            sys.stdout.write(
                f"{'ok ' if each.holds else 'NOT'}  {each.name:40}{each.happened:>14.0f}{each.scraped:>14.0f}\n"
            )
    finally:
        shutil.rmtree(directory)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
