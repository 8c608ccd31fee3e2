"""Clusters of real nodes for benchmarks and tests, with endpoints, TLS and namespaces that `LocalCluster` lacks."""

import os
import signal
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from simulator.real.processes import waited_s
from tests.harness.elections import ElectionCheck, Stalls
from typed_raft.launcher.ports import free_ports as free_ports  # noqa: PLC0414  # part of this module's interface
from typed_raft.launcher.process import NodeProcess

ROOT: Final = Path(__file__).resolve().parents[2]
REPLY_TIMEOUT_S: Final = 6.0
"""Client socket timeout in seconds. A node that is not paused always replies within 4 s."""

READY_TIMEOUT_S: Final = 30.0
"""Maximum wait for a node to start or recover, in seconds; generous enough for a busy machine."""


class Client(redis.Redis):
    """A Redis client that counts its sends, because redis-py silently resends a command when the connection closes."""

    sends = 0

    def _send_command_parse_response(self, conn, command_name, *args, **options):  # type: ignore[no-untyped-def]  # untyped in redis-py
        if not conn.is_connected:
            conn.connect()  # a command that fails to connect does not count as sent
        self.sends += 1
        return super()._send_command_parse_response(conn, command_name, *args, **options)  # type: ignore[no-untyped-call]  # untyped in redis-py


@dataclass(frozen=True, slots=True, kw_only=True)
class Endpoint:
    """The address of a node, and the settings needed to start it there and to connect to it."""

    port: int
    """The port on which the node listens."""
    host: str = "127.0.0.1"
    address: str = ""
    """The address advertised to other nodes, if it differs from `host:port`."""
    inside: tuple[str, ...] = ()
    """Command prefix that runs a program in the node's network namespace."""
    options: tuple[str, ...] = ()
    """Additional options for `typed-raft start`."""
    access: Mapping[str, Any] = field(default_factory=dict)
    """Additional keyword arguments for `redis.Redis`."""

    @property
    def advertised(self) -> str:
        """The address at which the other nodes reach this node."""
        return self.address or f"{self.host}:{self.port}"

    def connect(self, *, retries: bool = False, timeout_s: float = REPLY_TIMEOUT_S) -> Client:
        """Return a connected client that never retries, or with `retries` one with redis-py's defaults.

        Raises redis.ConnectionError.
        """
        settings = {"host": self.host, "port": self.port, "decode_responses": True, **self.access}
        if not retries:
            once = Retry(NoBackoff(), 0)
            settings |= {"single_connection_client": True, "retry": once, "socket_timeout": timeout_s}
        return Client(**settings)


def endpoints_with_metrics() -> list[Endpoint]:
    """Return three loopback endpoints. The address of each one's `--metrics` is its `options[1]`."""
    ports = free_ports(6)
    return [Endpoint(port=ports[n], options=("--metrics", f"127.0.0.1:{ports[n + 3]}")) for n in range(3)]


class Node(NodeProcess):
    """A node process with an endpoint. It inherits this process's environment, and runs in the checkout."""

    def __init__(self, directory: Path, endpoint: Endpoint, cluster: str | None, more: tuple[str, ...] = ()) -> None:
        """Prepare a node. `cluster` lists the addresses of all initial members, or is None to omit `--cluster`."""
        super().__init__(directory)
        self.endpoint = endpoint
        self.program = (sys.executable, "-m", "typed_raft")
        self._more: Final = (*(() if cluster is None else ("--cluster", cluster)), *more)
        self.before_signal: Callable[[], None] = lambda: None
        """Callback run before each signal is sent to the process; the cluster uses it to stop its election check."""

    def run_from(self, checkout: Path) -> None:
        """Use the code of another checkout from the next start on, and let it cache its bytecode."""
        variables = (f"PYTHONPATH={checkout.resolve()}", "PYTHONDONTWRITEBYTECODE=")
        self.program = ("env", *variables, sys.executable, "-P", "-m", "typed_raft")

    def start(self, *more: str) -> None:
        """Start the node with its configured options and `more`, without waiting for it."""
        self.run("--address", self.name, *self.endpoint.options, *self._more, *more)

    def run(self, *options: str) -> None:
        """Start the node with exactly these options, without waiting for it."""
        self.spawn((*self.endpoint.inside, *self.program, "start", str(self.directory), *options), os.environ, ROOT)

    @property
    def name(self) -> str:
        """The node's advertised address."""
        return self.endpoint.advertised

    @property
    def cpu_s(self) -> float:
        """Total CPU seconds that the node's running threads have used; 0 if the system does not report it."""
        total_ns = 0
        for thread in Path(f"/proc/{self.pid}/task").glob("*/schedstat"):
            with suppress(OSError):  # the thread has ended
                total_ns += int(thread.read_text("ascii").split()[0])
        return total_ns / 1e9

    @property
    def total_cpu_s(self) -> float:
        """Total CPU seconds of the node, including threads that have ended, to the system's clock tick; Linux only."""
        user, system = Path(f"/proc/{self.pid}/stat").read_text("ascii").rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")

    @property
    def waited_s(self) -> float:
        """Total seconds that the node's threads have waited for a CPU; 0 if the system does not report it."""
        return 0.0 if self.pid is None else waited_s(self.pid) or 0.0

    def move(self, port: int) -> None:
        """Change the port for the next start. The node must not be running."""
        self.endpoint = replace(self.endpoint, port=port, address="")

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to the node's process, if it has been started."""
        if self.pid is not None:
            self.before_signal()
            super().signal(number)

    def wait_until_running(self) -> None:
        """Wait until the node replies to PING; raises TimeoutError."""
        self._until_answered("PING")

    def wait_until_serving(self) -> None:
        """Wait until the node serves a read, which requires contact with a majority; raises TimeoutError."""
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
        ended = f" (exit code {self.wait()})" if self.has_failed else ""
        raise TimeoutError(
            f"Node {self.name} did not reply within {READY_TIMEOUT_S:.0f} s{ended}. Its output: {self.output[-2000:]}"
        )


class NodeGroup(ABC):
    """Base class of cluster launchers: a context manager that kills all its nodes on exit.

    The exit raises UnexpectedElectionError if there was an election before the first fault. A signal to a node ends
    that check; call `elections.end()` before any other fault, and before a leadership transfer.
    """

    all: Sequence[Node]
    """All nodes that were ever started."""

    @abstractmethod
    def _begin(self) -> None:
        """Start the initial members and wait until they serve."""

    def __enter__(self) -> Self:
        """Start the cluster and the check for unexpected elections."""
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
        """Kill all nodes, and raise if there was an unexpected election."""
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
                stack.callback(node.close)


class Nodes(NodeGroup):
    """A cluster with a fixed set of members, by default three on loopback."""

    def __init__(self, directory: Path, endpoints: Sequence[Endpoint] = (), options: tuple[str, ...] = ()) -> None:
        endpoints = endpoints or [Endpoint(port=port) for port in free_ports(3)]
        cluster = ",".join(endpoint.advertised for endpoint in endpoints)
        self.all = tuple(
            Node(directory / f"node{number}", endpoint, cluster, options)
            for number, endpoint in enumerate(endpoints, 1)
        )

    def _begin(self) -> None:
        for node in self.all:
            node.start()
        for node in self.all:
            node.wait_until_serving()

    @property
    def failed(self) -> tuple[Node, ...]:
        """The nodes whose process has exited with an error."""
        return tuple(node for node in self.all if node.has_failed)

    def leader(self) -> Node:
        """Wait for a node that reports itself as the leader, and return it; raises TimeoutError."""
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
        raise TimeoutError(f"No leader was elected within {READY_TIMEOUT_S:.0f} s.")


def until(holds: Callable[[], object], otherwise: str, timeout_s: float = READY_TIMEOUT_S) -> None:
    """Poll until `holds` returns a true value; on timeout, raise TimeoutError with the text `otherwise`."""
    end = time.monotonic() + timeout_s
    while not holds():
        if time.monotonic() > end:
            raise TimeoutError(f"After {timeout_s:.0f} s, {otherwise}.")
        time.sleep(0.02)
