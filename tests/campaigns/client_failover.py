"""Recovery of Redis client libraries, set up as in `examples/without-proxy.md`, when the node that they use is lost.

Three nodes run in network namespaces, with TLS and a password. In each round, all clients connect to the named master,
which is the leader in every other round, and increment 20 times a second. Then that node suffers a fault, until every
client has recovered through another node. Recovery is a client's longest wait between two acknowledged increments.
Finally Celery runs 1,000 tasks while each node is killed once.

No increment or task may be lost, no increment may be doubled, and every client must recover.

Clients other than redis-py need `node`, `haproxy`, and packages in a directory outside the project:

    npm install --prefix DIR ioredis redis
    python -m venv DIR/venv && DIR/venv/bin/pip install celery django redis packaging
"""

import os
import shutil
import time
from argparse import Namespace
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

import redis

from tests.campaigns.support.failover_celery import run_celery
from tests.campaigns.support.failover_clients import COUNTING, NODE_JS, CountingClient, counting
from tests.harness.faults import FAULTS, Faults
from tests.harness.namespaces import Machines, machines
from tests.harness.nodes import ROOT, Endpoint, Nodes, until
from tests.harness.programs import running
from tests.harness.runner import MissingError, Parser, print_table

IN_NAMESPACES: Final = True
CLIENTS: Final = (*COUNTING, "celery")

ACKNOWLEDGED_MIN: Final = 5
"""Increments that each client must complete before a fault, and again during it."""
SETTLE_S: Final = 1.2
"""Seconds after a fault within which the other nodes announce the failed node to their clients. The announcement may
interrupt a client a second time.
"""
PROXY_PORT: Final = 6379


class Trial:
    """The cluster, its clients, and the results so far."""

    def __init__(self, nodes: Nodes, links: Machines, clients: Sequence[CountingClient]) -> None:
        self._nodes: Final = nodes
        self._links: Final = links
        self._faults: Final = Faults(nodes, links)
        self._clients: Final = clients
        self._victim, self._survivor, _ = nodes.all
        self.slowest_s: Final[defaultdict[tuple[str, str], float]] = defaultdict(float)
        self.acknowledged = self.errors = 0

    def run_round(self, fault: str, number: int) -> Iterator[str]:
        """Run one round, and yield its failures."""
        until(self._find_master, "the nodes do not name the same master")
        self._nodes.transfer(self._survivor if number % 2 else self._victim)
        for client in self._clients:
            client.begin(f"{client.name}:{fault}:{number}", self._victim.endpoint.host)
        yield from self._wait_for_progress(0.0, "did not start")
        begun = time.monotonic()
        with self._faults.applied(fault, self._victim):
            yield from self._wait_for_progress(time.monotonic() + SETTLE_S, "did not go on")
            ended = time.monotonic()
            if fault == "cut-off" and any(client.name == "haproxy" for client in self._clients):
                yield from self._check_proxy()
            for client in self._clients:
                client.end()
            until(lambda: all(client.round.is_done for client in self._clients), "a client has not stopped")
        time.sleep(SETTLE_S)  # a thawed node may still execute what was sent to it
        with self._survivor.endpoint.connect() as store:
            for client in self._clients:
                counted = client.round
                stored = {str(name): str(count) for name, count in store.hgetall(counted.key).items()}
                yield from (f"{client.name}: {each}" for each in counted.faults(stored))
                self.slowest_s[client.name, fault] = max(
                    self.slowest_s[client.name, fault], counted.longest_gap_s(begun, ended)
                )
                self.acknowledged += len(counted.acknowledged)
                self.errors += len(counted.errors)

    def _find_master(self) -> bool:
        """Make the named master the next victim; return False if the nodes do not agree on one."""
        named = set()
        for node in self._nodes.all:
            with node.endpoint.connect() as client:
                try:
                    named.add(client.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "typed-raft")[0])
                except redis.ResponseError:
                    return False
        self._victim, self._survivor, _ = sorted(self._nodes.all, key=lambda node: node.endpoint.host not in named)
        return len(named) == 1

    def _wait_for_progress(self, since: float, otherwise: str) -> Iterator[str]:
        def stuck() -> list[CountingClient]:
            return [client for client in self._clients if client.round.count_since(since) < ACKNOWLEDGED_MIN]

        with suppress(TimeoutError):
            until(lambda: not stuck(), "")
        yield from (f"{client.name} {otherwise}: {client.last_errors}" for client in stuck())

    def _check_proxy(self) -> Iterator[str]:
        for _ in self._nodes.all:
            with Endpoint(port=PROXY_PORT, access={"password": self._links.password}).connect() as client:
                if client.info("raft")["address"] == self._victim.name:
                    yield "HAProxy still uses the node that has no majority"


def add_options(parser: Parser) -> None:
    parser.some_of("--clients", CLIENTS)
    parser.some_of("--faults", FAULTS)
    parser.number("--rounds", 5, "rounds per fault")
    parser.path("--packages", "directory with the client packages (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    if missing := list(_missing(options.clients, options.packages)):
        raise MissingError("; ".join(missing))
    with ExitStack() as stack:
        links = stack.enter_context(machines(directory))
        nodes = stack.enter_context(Nodes(directory, links.endpoints))
        nodes.elections.end()
        files = directory / "certificates"
        (files / "node_modules").symlink_to(options.packages / "node_modules")
        if "haproxy" in options.clients:
            os.environ.update(REDIS_PASSWORD=links.password, REDIS_CA_FILE=str(files / "authority.pem"))
            stack.enter_context(running(("haproxy", "-f", ROOT / "deploy/haproxy.cfg"), files / "proxy.log", files))
        clients = [
            stack.enter_context(counting(name, files, options.packages)) for name in options.clients if name in COUNTING
        ]
        trial = Trial(nodes, links, clients)
        for fault in options.faults if clients else ():
            for number in range(options.rounds):
                yield from (f"{fault}, round {number + 1}: {each}" for each in trial.run_round(fault, number))
            print(f"{fault}: slowest recovery {max(trial.slowest_s[each.name, fault] for each in clients):.1f} s")
        if clients:
            _print_table(trial, [client.name for client in clients], options.faults)
        if "celery" in options.clients:
            yield from run_celery(nodes.all, files, options.packages)


def _print_table(trial: Trial, clients: Sequence[str], faults: Sequence[str]) -> None:
    rows = ((name, *(f"{trial.slowest_s[name, fault]:.1f}" for fault in faults)) for name in clients)
    print_table(("Slowest recovery in seconds", *faults), *rows)
    print(f"{trial.acknowledged} increments were acknowledged, and {trial.errors} ended in an error.")


def _missing(clients: Sequence[str], packages: Path) -> Iterator[str]:
    """Yield a description of each prerequisite of `clients` that is missing on this machine."""
    if set(clients) & set(NODE_JS) and not (shutil.which("node") and (packages / "node_modules").exists()):
        yield "node, and ioredis and redis in --packages"
    if set(clients) & {"django", "celery"} and not (packages / "venv").exists():
        yield "Celery and Django in --packages"
    if "haproxy" in clients and not shutil.which("haproxy"):
        yield "haproxy"
