"""Nodes of a cluster as processes on loopback, each on a directory of its own; for benchmarks, and for tests."""

import os
import signal
import socket
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from random import Random
from types import TracebackType
from typing import Any, Final, Self

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from benchmarks.support.elections import ElectionCheck, Stalls
from simulator.real.processes import waited_s

ROOT: Final = Path(__file__).resolve().parents[2]
PORTS: Final = range(20_000, 32_000)
"""The system gives none of these to a connection that leaves, so a node finds its own free when it comes back."""

REPLY_TIMEOUT_S: Final = 6.0
"""A node answers within 4 s whatever has happened, unless it is stopped."""

READY_TIMEOUT_S: Final = 30.0
"""A machine may be busy; no node takes longer to come back."""


class Client(redis.Redis):
    """Says how often it has sent a command: redis-py repeats one by itself when the connection closes."""

    sends = 0

    def _send_command_parse_response(self, conn, command_name, *args, **options):  # type: ignore[no-untyped-def]  # noqa: ANN001, ANN002, ANN003, ANN202  # as it is there
        if not conn.is_connected:
            conn.connect()  # what finds no connection is not sent
        self.sends += 1
        return super()._send_command_parse_response(conn, command_name, *args, **options)  # type: ignore[no-untyped-call]  # its


@dataclass(frozen=True, slots=True, kw_only=True)
class Endpoint:
    """Where a node runs, and what clients need there."""

    port: int
    """It listens there."""
    host: str = "127.0.0.1"
    address: str = ""
    """What others are told, when it is something else."""
    inside: tuple[str, ...] = ()
    """What a command begins with that is to run there."""
    options: tuple[str, ...] = ()
    """More for `typed-raft start`."""
    access: Mapping[str, Any] = field(default_factory=dict)
    """More for `redis.Redis`."""

    @property
    def advertised(self) -> str:
        """Where the other nodes find it."""
        return self.address or f"{self.host}:{self.port}"

    def connect(self, *, retries: bool = False) -> Client:
        """One that asks nothing twice, on a connection that is there now; or with `retries`, as redis-py makes it.

        Raises redis.ConnectionError.
        """
        settings = {"host": self.host, "port": self.port, "decode_responses": True, **self.access}
        if not retries:
            once = Retry(NoBackoff(), 0)
            settings |= {"single_connection_client": True, "retry": once, "socket_timeout": REPLY_TIMEOUT_S}
        return Client(**settings)


class Node:
    """One node: started, ended and started again on the same directory."""

    def __init__(self, directory: Path, endpoint: Endpoint, cluster: str | None, more: tuple[str, ...] = ()) -> None:
        """`cluster` are the addresses of all founders; None where it founds none with others."""
        self.endpoint = endpoint
        self.program: tuple[str, ...] = (sys.executable, "-m", "typed_raft")
        """What starts it: another release may go on with its directory."""
        self.directory: Final = directory
        self._log: Final = directory.with_suffix(".log")
        self._more: Final = (*(() if cluster is None else ("--cluster", cluster)), *more)
        self._process: subprocess.Popen[bytes] | None = None
        self.before_signal: Callable[[], None] = lambda: None
        """Called before each signal, which is a fault for the cluster."""

    def start(self, *more: str) -> None:
        """Start it, perhaps with more options, and do not wait."""
        self.run("--address", self.name, *self.endpoint.options, *self._more, *more)

    def run(self, *options: str) -> None:
        """Start it with these options, and no others."""
        command = (*self.endpoint.inside, *self.program, "start", str(self.directory), *options)
        with self._log.open("ab") as log:
            self._process = subprocess.Popen(command, cwd=ROOT, stdout=log, stderr=log)  # noqa: S603  # our own

    @property
    def name(self) -> str:
        """What others call it: its address."""
        return self.endpoint.advertised

    @property
    def waited_s(self) -> float:
        """How long its threads have wanted a processor and had none, together; 0 where the system does not tell."""
        return 0.0 if self._process is None else waited_s(self._process.pid) or 0.0

    @property
    def pid(self) -> int | None:
        """The id of its latest process; None before the first start."""
        return None if self._process is None else self._process.pid

    def move(self, port: int) -> None:
        """It is at another port when it is started again; it must have ended."""
        self.endpoint = replace(self.endpoint, port=port, address="")

    def signal(self, number: signal.Signals) -> None:
        """Send it a signal, if it is there."""
        if self._process is not None:
            self.before_signal()
            self._process.send_signal(number)

    def kill(self) -> None:
        """As a power cut would, but for the disk."""
        self.signal(signal.SIGKILL)
        self.wait()

    def wait(self, within_s: float = READY_TIMEOUT_S) -> int | None:
        """Wait until it has ended; its exit code."""
        return None if self._process is None else self._process.wait(within_s)

    @property
    def has_failed(self) -> bool:
        """Whether it has ended by itself."""
        return self._process is not None and self._process.poll() not in {None, 0, -signal.SIGKILL}

    @property
    def output(self) -> str:
        """All that it ever told people."""
        return self._log.read_text("utf-8", "replace") if self._log.exists() else ""

    def wait_until_running(self) -> None:
        """Return when it answers at all; raises TimeoutError."""
        self._until_answered("PING")

    def wait_until_serving(self) -> None:
        """Return when it answers for the cluster, and so is in touch with a majority; raises TimeoutError."""
        self._until_answered("GET", "serves")

    def _until_answered(self, *command: str) -> None:
        until = time.monotonic() + READY_TIMEOUT_S
        while time.monotonic() < until:
            try:
                with self.endpoint.connect() as client:
                    client.execute_command(*command)
            except redis.RedisError:
                time.sleep(0.02)
            else:
                return
        ended = f", for it has ended with {self.wait()}" if self.has_failed else ""
        raise TimeoutError(
            f"Node {self.name} did not answer within {READY_TIMEOUT_S:.0f} s{ended}; it said: {self.output[-2000:]}"
        )


class NodeGroup(ABC):
    """Several nodes, whose processes all end with the `with` statement, whatever they are doing.

    The statement raises UnexpectedElectionError if there was an election before the first fault. A signal to a node
    ends that check; call `elections.end()` before any other fault, and before a leadership transfer.
    """

    all: Sequence[Node]
    """Those that were ever started."""

    @abstractmethod
    def _begin(self) -> None:
        """Start those that are there from the beginning, and wait until they serve."""

    def __enter__(self) -> Self:
        """Begin."""
        try:
            self._begin()
            for node in self.all:
                node.before_signal = self.elections.end
            self.elections.begin()
        except BaseException:
            self._end()
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """End them, and report an election that had no cause."""
        self._end()
        if error is None:
            self.elections.verify()

    @cached_property
    def elections(self) -> ElectionCheck:
        """The check that there is no election without a fault."""
        return ElectionCheck(self._term, lambda: Stalls(lambda: filter(None, (node.pid for node in self.all))).stop)

    def _term(self) -> int | None:
        """The highest term of the nodes that reply."""
        terms = []
        for node in self.all:
            with suppress(redis.RedisError, KeyError), node.endpoint.connect() as client:
                terms.append(int(client.info("raft")["term"]))
        return max(terms, default=None)

    def _end(self) -> None:
        with ExitStack() as stack:
            for node in self.all:
                stack.callback(node.kill)


class Nodes(NodeGroup):
    """A cluster, by default of three on loopback."""

    def __init__(self, directory: Path, endpoints: Sequence[Endpoint] = ()) -> None:
        endpoints = endpoints or [Endpoint(port=port) for port in free_ports(3)]
        cluster = ",".join(endpoint.advertised for endpoint in endpoints)
        self.all = tuple(
            Node(directory / f"node{number}", endpoint, cluster) for number, endpoint in enumerate(endpoints, 1)
        )

    def _begin(self) -> None:
        for node in self.all:
            node.start()
        for node in self.all:
            node.wait_until_serving()

    @property
    def failed(self) -> tuple[Node, ...]:
        """Those that have ended by themselves."""
        return tuple(node for node in self.all if node.has_failed)

    def leader(self) -> Node:
        """Who leads, as the nodes themselves say; raises TimeoutError."""
        until = time.monotonic() + READY_TIMEOUT_S
        while time.monotonic() < until:
            for node in self.all:
                try:
                    with node.endpoint.connect() as client:
                        facts = client.info("raft")
                except redis.RedisError:
                    continue
                if facts["leader"] == facts["node"]:
                    return node
            time.sleep(0.02)
        raise TimeoutError(f"Nobody led within {READY_TIMEOUT_S:.0f} s.")


def until(holds: Callable[[], object], otherwise: str) -> None:
    """Return when it holds; raises TimeoutError."""
    end = time.monotonic() + READY_TIMEOUT_S
    while not holds():
        if time.monotonic() > end:
            raise TimeoutError(f"After {READY_TIMEOUT_S:.0f} s, {otherwise}.")
        time.sleep(0.02)


def free_ports(count: int) -> tuple[int, ...]:
    """Ports where nobody listens now."""
    found: list[int] = []
    random = Random(os.getpid() ^ time.monotonic_ns())
    while len(found) < count:
        port = random.choice(PORTS)
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        if port not in found:
            found.append(port)
    return tuple(found)
