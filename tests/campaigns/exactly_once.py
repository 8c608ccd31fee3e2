"""Exactly-once execution for unmodified clients, while the node that they use fails.

The nodes run in network namespaces, with TLS and a password. Each fault hits the node in use, which is the leader in
every other round, and lasts until all clients have continued. The parts are:

    proxy        redis-py, ioredis, go-redis, redis-rb and GLIDE count through the proxy, with a raised timeout
    restarts     ioredis writes 300 times a second, with default settings, while the proxy is restarted 20 times
    connect      `typed_raft.connect` counts, with threads and with asyncio, alone and on shared connections
    celery       Celery runs 3,000 tasks through the proxy during 30 kills, and none is submitted again
    subscriber   a subscriber gets 10,000 messages through the proxy, during the faults
    failover     redis-py through the proxy and `connect` count together, and their node is the leader in every round
    etcd         for comparison, the time from a kill of etcd's leader to the next write, with its default settings

There may be no error, and nothing may be lost, repeated or reordered. That needs a client timeout above the proxy's, as
`docs/connecting.md` says. With `--client-timeout 0`, a client gives up in a long outage, and may resend a write.

A client that is not installed is skipped. ioredis, GLIDE and Celery are taken from a directory outside the project:

    npm install --prefix DIR ioredis
    python -m venv DIR/venv && DIR/venv/bin/pip install celery redis packaging valkey-glide
"""

import json
import os
import shutil
import signal
import socket
import tempfile
import time
from argparse import Namespace
from collections import defaultdict
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median
from threading import Event, Semaphore
from typing import Final, TypeAlias, cast

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.campaigns.support.counting import (
    DIRECT,
    INSTALLATION,
    PYTHON_CLIENT,
    THROUGH_PROXY,
    Counter,
    command_of,
    counter,
)
from tests.harness.etcd import Etcd
from tests.harness.faults import FAULTS, RESTART_ALL, Faults
from tests.harness.namespaces import create_certificates, machines
from tests.harness.nodes import Node, Nodes, until
from tests.harness.programs import running
from tests.harness.proxy import Proxy
from tests.harness.runner import Parser, print_table

IN_NAMESPACES: Final = True
PARTS: Final = ("proxy", "restarts", "connect", "celery", "subscriber", "failover", "etcd")
TASKS: Final = 3000
KILLS: Final = 30
RESTARTS: Final = 20
WRITES_PER_S: Final = 300
MESSAGES: Final = 10_000
STUCK_S: Final = 60.0

_Waits: TypeAlias = dict[tuple[str, str], list[float]]
"""The longest wait of each round in seconds, by client and fault."""

USER: Final = "application"
_RIGHTS: Final = (
    "~count:*",
    "&numbers",
    "+@connection",
    "+info",
    "+incr",
    "+incrby",
    "+rpush",
    "+publish",
    "+subscribe",
)

_CELERY: Final = """
import sys
from celery import Celery

app = Celery("tasks", broker={url!r})

@app.task(name="record")
def record(number):
    with open("executed", "a") as file:
        print(number, file=file)

if __name__ == "__main__":
    for line in sys.stdin:
        record.delay(int(line))
"""


class Trial:
    """A cluster with a proxy. Each part is a method that prints its results and yields its failures."""

    def __init__(self, options: Namespace, directory: Path, stack: ExitStack) -> None:
        self._options: Final = options
        self._directory: Final = directory
        self._stack: Final = stack
        links = stack.enter_context(machines(directory, [f"db{each + 1}" for each in range(options.nodes)]))
        self._node_authority: Final = str(links.endpoints[0].access["ssl_ca_certs"])
        os.environ["SSL_CERT_FILE"] = self._node_authority  # redis-py would load the system's CAs for each poll
        timeout = ("--election-timeout", str(options.election_timeout))
        self._nodes: Final = stack.enter_context(Nodes(directory, links.endpoints, timeout))
        self._nodes.elections.end()
        self._faults: Final = Faults(self._nodes, links)
        self._password: Final = links.password
        self._user = self._authority = ""
        more: tuple[str, ...] = ()
        if options.secure:
            files = create_certificates(directory / "proxy", ("localhost",))
            self._user, self._authority = USER, str(files / "authority.pem")
            more = ("--listen-tls", str(files / "localhost"))
            with self._nodes.all[0].endpoint.connect() as client:
                client.execute_command("ACL", "SETUSER", USER, "on", f">{links.password}", *_RIGHTS)
        self._proxy = stack.enter_context(Proxy(self._nodes, *more))

    def _connect(self) -> redis.Redis:
        """Return a client of the proxy that hides no error by a retry."""
        return redis.Redis(
            "localhost",
            self._proxy.port,
            username=self._user or None,
            password=self._password,
            ssl=bool(self._authority),
            ssl_ca_certs=self._authority or None,
            retry=Retry(NoBackoff(), 0),
            socket_timeout=STUCK_S,
        )

    def _node_at(self, address: str) -> Node:
        return next(node for node in self._nodes.all if node.name == address)

    def _node_of_proxy(self) -> Node:
        with self._connect() as client:
            return self._node_at(client.info("raft")["address"])

    def _plan(self, *, only_leaders: bool = False) -> list[tuple[str, bool]]:
        """Return each round's fault, and whether its victim is the leader."""
        rounds, faults = range(self._options.rounds), self._options.faults
        return [(fault, only_leaders or number % 2 == 0) for number in rounds for fault in faults]

    def _aim(self, find: Callable[[], Node], *, is_leader: bool) -> Node:
        """Return the node in use, after making it the leader or a follower."""
        victim = find()
        if (self._nodes.leader() is victim) != is_leader:
            self._nodes.transfer(victim if is_leader else self._nodes.other_than(victim))
        return find()

    def _wait_until_healed(self) -> None:
        for node in self._nodes.all:
            node.wait_until_serving()
        voters = dict.fromkeys(self._nodes.addresses, "voter")
        until(lambda: self._nodes.standing(self._nodes.all[0]) == voters, "the new member does not vote")

    # --- counting ----------------------------------------------------------------------------------------------

    def proxy(self) -> Iterator[str]:
        """Count through the proxy."""
        return self._count([name for name in THROUGH_PROXY if name in self._options.clients])

    def connect(self) -> Iterator[str]:
        """Count with `typed_raft.connect`."""
        return self._count(DIRECT)

    def failover(self) -> Iterator[str]:
        """Count through the proxy and with `typed_raft.connect`, while each fault hits the leader."""
        return self._count(("redis-py", "connect"), only_leaders=True)

    def etcd(self) -> Iterable[str]:
        """Print the failover times of three etcd members on loopback."""
        if not (shutil.which("etcd") and shutil.which("etcdctl")):
            print("Skipped etcd: install etcd and etcdctl.")
            return ()
        with Etcd(self._directory / "etcd") as etcd:
            waits_s = [etcd.failover_s() for _ in range(self._options.rounds)]
        print(f"etcd: the median and the longest wait in {len(waits_s)} kills were {_summary(waits_s)} s.")
        return ()

    def _count(self, names: Sequence[str], *, only_leaders: bool = False) -> Iterator[str]:
        folder = Path(tempfile.mkdtemp(dir=self._directory))
        variables = {
            "PORT": str(self._proxy.port),
            "NODES": ",".join(self._nodes.addresses),
            "USERNAME": self._user,
            "PASSWORD": self._password,
            "TIMEOUT": str(self._options.client_timeout or ""),
        }
        commands = {name: command_of(name, folder, self._options.packages) for name in names}
        for name in (name for name in names if commands[name] is None):
            print(f"Skipped {name}: {INSTALLATION[name]}.")
        with ExitStack() as stack:
            counters = [
                stack.enter_context(
                    counter(name, command, {**variables, "AUTHORITY": self._authority_for(name)}, folder)
                )
                for name, command in commands.items()
                if command is not None
            ]
            if not counters:
                return
            waits_s = yield from self._run_rounds(counters, folder, self._plan(only_leaders=only_leaders))
            (folder / "stop").touch()
            until(lambda: not any(each.is_running for each in counters), "a client has not stopped")
        with self._nodes.leader().endpoint.connect() as client:
            for each in counters:
                each.check_total(int(str(client.get(each.key))))
        _print_counts(counters, self._options.faults, waits_s)
        for each in counters:
            yield from each.new_failures()

    def _authority_for(self, client: str) -> str:
        return self._node_authority if client in DIRECT else self._authority

    def _run_rounds(
        self, counters: Sequence[Counter], folder: Path, plan: Sequence[tuple[str, bool]]
    ) -> Generator[str, None, _Waits]:
        """Inject the faults, yield the failures, and return the longest wait of each client for each kind."""

        def go_on() -> None:
            since = time.monotonic()
            until(lambda: all(each.has_counted(since) for each in counters), "a client is stuck", STUCK_S)

        def node_of(client: Counter) -> Node:
            if client.name not in DIRECT:
                return self._node_of_proxy()
            (folder / "locate").touch()
            go_on()
            (folder / "locate").unlink()
            return self._node_at(client.node)

        waits_s = defaultdict[tuple[str, str], list[float]](list)
        for number, (fault, is_leader) in enumerate(plan):
            go_on()
            victim = self._aim(partial(node_of, counters[number % len(counters)]), is_leader=is_leader)
            go_on()
            begun = time.monotonic()
            with self._faults.applied(fault, victim):
                go_on()
            self._wait_until_healed()
            go_on()
            found = {each.name: each.longest_wait_s(begun) for each in counters}
            for name, wait_s in found.items():
                waits_s[name, fault].append(wait_s)
            text = ", ".join(f"{name} {wait_s:.3f} s" for name, wait_s in found.items())
            print(f"{number + 1:3} {fault}, {'leader' if is_leader else 'follower'}: {text}", flush=True)
            for each in counters:
                yield from each.new_failures()
        return waits_s

    # --- restarts of the proxy ---------------------------------------------------------------------------------

    def restarts(self) -> Iterator[str]:
        """Start each proxy before its predecessor stops. ioredis never pauses, and another client keeps connecting."""
        folder, key, port = Path(tempfile.mkdtemp(dir=self._directory)), "count:restarts", self._proxy.port
        if (command := command_of("ioredis", folder, self._options.packages)) is None:
            print(f"Skipped the restarts: {INSTALLATION['ioredis']}.")
            return
        variables = (
            f"PORT={port}",
            f"USERNAME={self._user}",
            f"PASSWORD={self._password}",
            f"AUTHORITY={self._authority}",
        )
        program = (
            "env",
            *variables,
            *command[:-1],
            str(PYTHON_CLIENT.with_name("busy_writer.cjs")),
            key,
            str(WRITES_PER_S),
        )
        is_over, stops_s = Event(), list[float]()
        with (
            running(program, folder / "ioredis.log", folder) as writer,
            ThreadPoolExecutor() as threads,
            self._nodes.leader().endpoint.connect() as client,
        ):
            connecting = threads.submit(_keep_connecting, port, is_over)
            try:
                for number in range(RESTARTS):
                    enough = int(str(client.llen(key))) + WRITES_PER_S // 2
                    until(
                        partial(lambda count: int(str(client.llen(key))) > count, enough), "ioredis is stuck", STUCK_S
                    )
                    old, self._proxy = self._proxy, self._stack.enter_context(self._proxy.successor(f"proxy-{number}"))
                    began = time.monotonic()
                    old.signal(signal.SIGTERM)
                    if old.wait() != 0:
                        yield f"restarts: a proxy has failed: {old.output}"
                    stops_s.append(time.monotonic() - began)
            finally:
                is_over.set()
                (folder / "stop").touch()
            report = json.loads(writer.communicate(timeout=STUCK_S)[0])
            executed = [int(each) for each in cast("list[bytes]", client.lrange(key, 0, -1))]
        connections, refused = connecting.result()
        lost, doubled = report["writes"] - len(set(executed)), len(executed) - len(set(executed))
        print(
            f"ioredis: {report['writes']} writes during {RESTARTS} restarts; {lost} were lost, and {doubled} doubled."
        )
        print(
            f"{refused} of {connections} connections were refused. The median and longest stop: {_summary(stops_s)} s."
        )
        if executed != list(range(report["writes"])) or refused:
            yield "restarts: writes were lost, doubled or reordered, or connections were refused"
        yield from (f"restarts: ioredis reported {error}" for error in dict.fromkeys(report["errors"]))

    # --- tasks and messages ------------------------------------------------------------------------------------

    def _in_shares(
        self, plan: Sequence[tuple[str, bool]], total: int, release: Callable[[range], None], done: Callable[[], int]
    ) -> None:
        """Release `total` items in one share per fault, and inject the fault while that share is being processed."""
        for number, (fault, is_leader) in enumerate(plan):
            share = range(total * number // len(plan), total * (number + 1) // len(plan))
            victim = self._aim(self._node_of_proxy, is_leader=is_leader)
            release(share)
            until(partial(lambda count: done() > count, share.start), "nothing is processed", STUCK_S)
            with self._faults.applied(fault, victim):
                until(partial(lambda count: done() >= count, share.stop), f"items are missing after {fault}", STUCK_S)
            self._wait_until_healed()

    def celery(self) -> Iterator[str]:
        """Run tasks that record each of their executions in a file."""
        python, folder = self._options.packages / "venv/bin/python", self._directory
        if not python.exists():
            print("Skipped Celery: run `python -m venv DIR/venv && DIR/venv/bin/pip install celery redis packaging`.")
            return
        url = f"redis://:{self._password}@localhost:{self._proxy.port}"
        if self._authority:
            url = f"{url.replace('redis', 'rediss', 1)}?ssl_cert_reqs=required&ssl_ca_certs={self._authority}"
        (folder / "tasks.py").write_text(_CELERY.format(url=url), "utf-8")
        (record := folder / "executed").touch()
        worker = (python, "-m", "celery", "-q", "-A", "tasks", "worker", "--concurrency", "2")
        with (
            running(worker, folder / "worker.log", folder) as working,
            running((python, "tasks.py"), folder / "producer.log", folder) as producer,
        ):
            try:
                self._in_shares(
                    [("kill", number % 2 == 0) for number in range(KILLS)],
                    TASKS,
                    lambda share: print(*share, sep="\n", file=producer.stdin, flush=True),
                    lambda: record.read_bytes().count(b"\n"),
                )
            except TimeoutError as error:
                yield f"celery: {error}"
            complaints = [(folder / name).read_text("utf-8") for name in ("worker.log", "producer.log")]
            working.terminate()  # a warm shutdown, which also ends its child processes
            until(lambda: working.poll() is not None, "the Celery worker has not stopped")
        executed = record.read_text("ascii").split()
        lost, repeated = TASKS - len(set(executed)), len(executed) - len(set(executed))
        print(f"Celery: {TASKS} tasks during {KILLS} kills; {lost} were lost, and {repeated} repeated.")
        if lost or repeated:
            yield "celery: not each task ran once"
        yield from (f"celery: {text[-2000:]}" for text in complaints if "Traceback" in text)

    def subscriber(self) -> Iterator[str]:
        """Publish numbers one by one, and compare what a subscriber gets."""
        received: list[int] = []
        permits, plan = Semaphore(0), self._plan()
        with self._connect() as client, client.pubsub() as subscription, ThreadPoolExecutor() as threads:
            subscription.subscribe("numbers")
            subscription.get_message(timeout=STUCK_S)

            def publish() -> None:
                for number in range(MESSAGES):
                    permits.acquire()
                    client.publish("numbers", number)

            def listen() -> None:
                while received[-1:] != [MESSAGES - 1] and (message := subscription.get_message(timeout=STUCK_S)):
                    received.append(int(message["data"]))

            work = [threads.submit(publish), threads.submit(listen)]
            try:
                self._in_shares(plan, MESSAGES, lambda share: permits.release(len(share)), lambda: len(received))
            except TimeoutError as error:
                yield f"subscriber: {error}"
            finally:
                permits.release(MESSAGES)
        yield from (f"subscriber: {each.exception()!r}" for each in work if each.exception())
        is_exact = received == list(range(MESSAGES))
        print(f"Subscriber: {len(received)} of {MESSAGES} messages during {len(plan)} faults", end="")
        print(", each once and in order." if is_exact else ".")
        if not is_exact:
            yield "subscriber: messages were lost, repeated or reordered"

    def warnings(self) -> list[str]:
        """Return the lines of the proxy's log that concern clients."""
        return [
            line for line in self._proxy.output.splitlines() if "127.0.0.1:" in line and "serves clients" not in line
        ]


def _keep_connecting(port: int, is_over: Event) -> tuple[int, int]:
    """Connect fifty times a second. Return the numbers of attempts and of failures."""
    attempts = failures = 0
    while not is_over.wait(0.02):
        attempts += 1
        try:
            socket.create_connection(("127.0.0.1", port), STUCK_S).close()
        except OSError:
            failures += 1
    return attempts, failures


def _summary(waits_s: Sequence[float]) -> str:
    return f"{median(waits_s):.3f} / {max(waits_s):.3f}"


def _print_counts(counters: Sequence[Counter], faults: Sequence[str], waits_s: _Waits) -> None:
    rows = []
    for each in counters:
        waits = (_summary(waits_s[each.name, fault]) for fault in faults)
        rows.append((each.name, len(each.times), len(each.errors), len(each.wrong), *waits))
    print("\nCounts, and the median and maximum of each round's longest wait in seconds:")
    print_table(("Client", "Increments", "Errors", "Wrong counts", *faults), *rows)


def add_options(parser: Parser) -> None:
    parser.some_of("--parts", PARTS)
    parser.some_of("--clients", THROUGH_PROXY)
    parser.some_of("--faults", (*FAULTS, RESTART_ALL))
    parser.number("--rounds", 10, "rounds per fault")
    parser.number("--nodes", 3, "number of nodes", least=3, most=7)
    parser.number("--election-timeout", 500, "the nodes' election timeout in milliseconds")
    parser.number("--client-timeout", 60, "read timeout of the proxy's clients in seconds; 0 for their own", least=0)
    parser.add_argument("--secure", action="store_true", help="reach the proxy with TLS, and as a restricted user")
    parser.path("--packages", "directory with the client packages (default: .)", ".")


def run(options: Namespace, directory: Path) -> Iterator[str]:
    with ExitStack() as stack:
        trial, has_failed = Trial(options, directory, stack), False
        for part in options.parts:
            for failure in getattr(trial, part)():
                has_failed = True
                yield failure
        if has_failed:
            print("The proxy's log:", *trial.warnings(), sep="\n")
