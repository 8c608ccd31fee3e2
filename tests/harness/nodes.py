"""The launcher of real clusters, with the endpoints, TLS, namespaces and new members that `LocalCluster` lacks."""

import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final, Self

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.tls import CREDENTIALS_DIR
from server.lifecycle import TRAIL_FLUSH_S
from server.node_info import INTERNAL_ERROR
from simulator.real.processes import waited_s
from tests.harness.elections import ElectionCheck, Stalls
from tests.harness.evidence import EVIDENCE, time_of_day
from tests.harness.resource_usage import children_of, cpu_s
from typed_raft.admin.membership import members_of, request_change
from typed_raft.admin.node_client import Access, NodeClient, node_info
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
    last_command: tuple[object, ...] = ()
    """The name and the first argument of the latest command."""

    def _send_command_parse_response(self, conn, command_name, *args, **options):  # type: ignore[no-untyped-def]  # untyped in redis-py
        self.last_command = args[:2]
        if conn._sock is None:  # redis-py 6 has no `is_connected`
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

    @property
    def admin_access(self) -> Access:
        """The password and the CA, for the functions of `typed_raft.admin`."""
        authority = self.access.get("ssl_ca_certs")
        return Access(password=self.access.get("password"), authority=Path(authority) if authority else None)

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

    def __init__(self, directory: Path, endpoint: Endpoint, options: tuple[str, ...] = ()) -> None:
        super().__init__(directory)
        self.endpoint = endpoint
        self.program: Sequence[str] = (sys.executable, "-m", "typed_raft")
        self.options = options
        """The options of every start, besides those of the endpoint."""
        self.before_signal: Callable[[], None] = lambda: None
        """Callback run before each signal is sent to the process; the cluster uses it to stop its election check."""

    def run_from(self, checkout: Path) -> None:
        """Use the code of another checkout from the next start on, and let it cache its bytecode."""
        if not (checkout / "typed_raft" / "__main__.py").exists():
            sys.exit(f"{checkout} is not a checkout of typed-raft.")
        variables = (f"PYTHONPATH={checkout.resolve()}", "PYTHONDONTWRITEBYTECODE=")
        self.program = ("env", *variables, sys.executable, "-P", "-m", "typed_raft")

    def start(self, *more: str) -> None:
        """Start the node with its configured options and `more`, without waiting for it."""
        self.run("--address", self.name, *self.endpoint.options, *self.options, *more)

    def run(self, *options: str) -> None:
        """Start the node with exactly these options, without waiting for it."""
        self.note_crash()
        self.spawn((*self.endpoint.inside, *self.program, "start", str(self.directory), *options), os.environ, ROOT)

    def note_crash(self) -> None:
        """Add to `EVIDENCE.crashes` if the latest process has exited with an error, which a restart would hide."""
        if self.has_failed:
            what = f"{self.directory.name} had exited with {self.exit_code} by {time_of_day()}"
            EVIDENCE.crashes.append(f"{what}. Its output:\n{self.output[-2000:]}")

    @property
    def name(self) -> str:
        """The node's advertised address."""
        return self.endpoint.advertised

    @property
    def cpu_s(self) -> float:
        """Total CPU seconds of the running threads of the node and its object worker; 0 if the system lacks them."""
        return sum(map(cpu_s, (self.pid, *children_of(self.pid))))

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

    def stop(self) -> int | None:
        """Shut the node down with SIGTERM, and return its exit code."""
        self.signal(signal.SIGTERM)
        return self.wait()

    def restart(self) -> None:
        """Stop the node if it is running, start it, and wait until it serves."""
        self.stop()
        self.start()
        self.wait_until_serving()

    def info(self, section: str = "raft") -> dict[str, Any]:
        """Return a section of INFO, which is empty if the node does not reply."""
        with suppress(redis.RedisError), self.endpoint.connect() as client:
            return dict(client.info(section))
        return {}

    def id(self) -> str:
        """Return the node's ID in the cluster, such as `0001`; raises ClusterError."""
        address = HostPort(host=self.endpoint.host, port=self.endpoint.port)
        with closing(NodeClient(address, self.endpoint.admin_access)) as client:
            return node_info(client)["node"]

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


class Nodes:
    """A cluster on `endpoints`, or of `size` nodes on loopback, which serves for the duration of a `with` block.

    `options` go to every node. If the first endpoint has the option `--secure` and no password, its `access` gets
    the password and the CA that the node creates. With `checkout`, the nodes run the code in that directory.

    The exit kills all nodes, and raises UnexpectedElectionError if there was an election before the first fault. A
    signal to a node, `transfer` and `remove` end that check; call `elections.end()` before any other fault.
    """

    def __init__(
        self,
        directory: Path,
        endpoints: Sequence[Endpoint] = (),
        options: tuple[str, ...] = (),
        *,
        size: int = 3,
        checkout: Path | None = None,
    ) -> None:
        self.options: Final = options
        self.all: Final[list[Node]] = []
        """All nodes, including those that were added or removed later."""
        self.elections: Final = ElectionCheck(self.term, lambda: self.measure_stalls().stop)
        self.directory: Final = directory
        self._checkout: Final = checkout
        self._reservations: Final = ExitStack()
        endpoints = endpoints or [Endpoint(port=port) for port in free_ports(size)]
        cluster = ("--cluster", ",".join(each.advertised for each in endpoints)) if len(endpoints) > 1 else ()
        for endpoint in endpoints:
            self.add(*cluster, endpoint=endpoint)

    def __enter__(self) -> Self:
        """Start the nodes, wait until they serve, and begin the check for unexpected elections."""
        try:
            self.directory.mkdir(parents=True, exist_ok=True)
            for node in self.all:
                self._reserve(node.endpoint.port)
            for node in self.all:
                node.start()
            if "--secure" in (first := self.all[0].endpoint).options and "password" not in first.access:
                self._read_credentials()
            for node in self.all:
                node.wait_until_serving()
            self.elections.begin()
        except BaseException:
            self._end()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Kill all nodes, and raise if there was an unexpected election, or a node has survived a bug."""
        if kind is not None:
            time.sleep(2 * TRAIL_FLUSH_S)  # so that the trails reach up to the error
        self._end()
        if kind is None:
            self.elections.verify()
            for node in self.all:
                if INTERNAL_ERROR in (output := node.output):
                    raise AssertionError(f"{node.name}: {output[output.index(INTERNAL_ERROR) :][:4000]}")

    def _reserve(self, port: int) -> None:
        """Keep a parallel test from getting the port while its node is starting or down, as `reserved_ports` does."""
        with suppress(OSError):  # the caller has reserved it
            self._reservations.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port))

    def _end(self) -> None:
        with self._reservations, ExitStack() as stack:
            for node in self.all:
                stack.callback(node.close)
                node.note_crash()

    def _read_credentials(self) -> None:
        files, access = self.credentials, self.all[0].endpoint.access
        assert isinstance(access, dict)
        until((files / "node.pem").exists, "there is no certificate")
        password = (files / "password").read_text("ascii").strip()
        access.update(ssl=True, ssl_ca_certs=str(files / "authority.pem"), password=password)

    @property
    def credentials(self) -> Path:
        """The directory with the first node's certificates and password, if it was started with `--secure`."""
        return self.all[0].directory / CREDENTIALS_DIR

    @property
    def addresses(self) -> list[str]:
        """The advertised addresses of all nodes."""
        return [node.name for node in self.all]

    @property
    def failed(self) -> tuple[Node, ...]:
        """The nodes whose process has exited with an error."""
        return tuple(node for node in self.all if node.has_failed)

    def measure_stalls(self) -> Stalls:
        """Start measuring how long the machine keeps a node from running."""
        return Stalls(lambda: filter(None, (node.pid for node in self.all)))

    def term(self) -> int | None:
        """Return the highest term of the nodes that reply."""
        return max((int(facts["term"]) for node in self.all if "term" in (facts := node.info())), default=None)

    def leader(self) -> Node:
        """Wait for a node that reports itself as the leader, and return it; raises TimeoutError."""

        def leads(node: Node) -> bool:
            facts = node.info()
            return bool(facts) and facts["leader"] == facts["node"]

        return until(lambda: next(filter(leads, self.all), None), "no leader was elected")

    def followers(self) -> list[Node]:
        """Wait for a leader, and return all other nodes."""
        leader = self.leader()
        return [node for node in self.all if node is not leader]

    def other_than(self, node: Node) -> Node:
        """Return the first running node that is not this one."""
        return next(each for each in self.all if each is not node and each.is_running)

    def add(self, *options: str, endpoint: Endpoint | None = None) -> Node:
        """Add a node with further options, by default on a free loopback port, without starting it."""
        endpoint = endpoint or Endpoint(port=free_ports(1)[0])
        node = Node(self.directory / f"node{len(self.all) + 1}", endpoint, (*options, *self.options))
        node.before_signal = self.elections.end
        if self._checkout is not None:
            node.run_from(self._checkout)
        self.all.append(node)
        return node

    def join(self, *options: str, by: Node | None = None, endpoint: Endpoint | None = None) -> Node:
        """Start a new node that joins through `by` (default: the first node), and wait until it is a voter."""
        known = by or self.all[0]
        node = self.add("--join", known.name, *options, endpoint=endpoint)
        node.start()
        until(lambda: self.standing(known).get(node.name) == "voter", "the new node is not a voter")
        return node

    def members(self, asked: Node) -> dict[str, Any]:
        """Return the members as `typed-raft members` reports them, by ID; none if the node cannot be queried."""
        with suppress(ClusterError):
            found = members_of(HostPort.parse(asked.name), asked.endpoint.admin_access)["members"]
            return {each["node"]: each for each in found}
        return {}

    def standing(self, asked: Node) -> dict[str, str]:
        """Return each member's status, such as `voter`, by address."""
        return {each["address"]: each["standing"] for each in self.members(asked).values()}

    def transfer(self, node: Node) -> None:
        """Transfer the leadership to a node; raises TimeoutError."""
        self.elections.end()
        until(lambda: _change("transfer", node, node) is None, f"{node.name} has not become the leader")

    def remove(self, node: Node, by: Node | None = None) -> None:
        """Remove a member through the node `by`, and wait for its exit; raises RuntimeError."""
        self.elections.end()
        refusal = _change("remove", node, by or self.other_than(node))
        if refusal is not None or node.wait() != 0:
            raise RuntimeError(refusal or f"The removed node exited with an error: {node.output}")


def _change(verb: str, node: Node, by: Node) -> str | None:
    return request_change(verb, node.id(), HostPort.parse(by.name), by.endpoint.admin_access)


def run_command(*arguments: object) -> str:
    """Run `typed-raft` in another process, and return its output; raises RuntimeError if it fails."""
    command = (sys.executable, "-m", "typed_raft", *map(str, arguments))
    done = subprocess.run(command, cwd=ROOT, check=False, capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f"`typed-raft {arguments[0]}` failed: {done.stderr}")
    return done.stdout


def until[T](
    holds: Callable[[], T | None], otherwise: str = "the condition is still false", timeout_s: float = READY_TIMEOUT_S
) -> T:
    """Poll `holds` and return its first true value; on timeout, raise TimeoutError with the text `otherwise`."""
    end = time.monotonic() + timeout_s
    while not (found := holds()):
        if time.monotonic() > end:
            raise TimeoutError(f"After {timeout_s:.0f} s, {otherwise}.")
        time.sleep(0.02)
    return found
