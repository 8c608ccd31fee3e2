"""`LocalCluster`: real nodes on this machine that a test can kill, pause, cut off and restart."""

import signal
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress
from itertools import permutations
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from client_failover.identity import parse_info
from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.node_client import Access, NodeClient, is_leader_in
from typed_raft.launcher.ports import HOST, reserved_ports
from typed_raft.launcher.process import NodeProcess
from typed_raft.objects.replicated import Replicated
from typed_raft.objects.worker.loading import option_for
from typed_raft.testing.links import CLIENTS, Relay
from util.dialing import open_connection
from util.systems import NEEDS_POSIX, is_posix

POLL_S: Final = 0.02
LOG_LINES_MAX: Final = 50
"""Maximum number of lines of each node's log that a failure shows."""

_RESERVED_OPTIONS: Final = frozenset(
    {"--address", "--listen", "--cluster", "--join", "--password-file", "--tls", "--secure"}
)


class LocalClusterError(Exception):
    """A node of a `LocalCluster` has crashed, or the cluster did not reach the awaited state in time."""


class LocalNode:
    """One node of a `LocalCluster`. Each method returns when its fault or repair is in effect."""

    def __init__(self, cluster: LocalCluster, directory: Path, port: int, listening: int) -> None:
        self.host: Final[str] = HOST
        self.port: Final[int] = port
        self.address: Final = f"{HOST}:{port}"
        """The `host:port` at which clients and peers reach the node, through the cluster's relay."""
        self.directory: Final = directory
        """The node's data directory."""
        self._cluster: Final = cluster
        self._direct: Final = HostPort(host=HOST, port=listening)
        self._process: Final = NodeProcess(directory)
        self._is_paused = False
        self._is_cut_off = False

    def __repr__(self) -> str:
        return f"<LocalNode {self.directory.name} at {self.address}>"

    @property
    def pid(self) -> int | None:
        """The ID of the node's process; None while it is not running."""
        return self._process.pid if self._process.is_running else None

    @property
    def log(self) -> str:
        """The node's log, from all its starts."""
        return self._process.output

    def kill(self) -> None:
        """Kill the node with SIGKILL. Its connections close, and new ones are refused."""
        self._cluster._relay.set_port(self.port, "refusing")
        self._process.kill()
        self._is_paused = False

    def stop(self) -> None:
        """Shut the node down with SIGTERM. A leader first transfers its leadership."""
        self.resume()
        self._process.signal(signal.SIGTERM)
        self._cluster._wait(lambda: self.pid is None, f"{self.address} to shut down")
        self.kill()

    def restart(self) -> None:
        """Start the node again with its data, after killing it if it is running, and wait until it replies."""
        self._cluster._check_nodes()
        self.kill()
        self._start()
        self._cluster._wait(self._replies, f"{self.address} to reply")
        self._cluster._relay.set_port(self.port, "accepting")

    def pause(self) -> None:
        """Freeze the node with SIGSTOP. Its connections stay open, and get no replies until `resume`."""
        self._is_paused = self._process.is_running
        self._process.signal(signal.SIGSTOP)

    def resume(self) -> None:
        """Continue a paused node."""
        self._process.signal(signal.SIGCONT)
        self._is_paused = False

    def cut_off(self, *, from_clients: bool = False) -> None:
        """Stop all traffic between this node and its peers, and optionally its clients, until `heal`.

        As in a real partition, connections stay open, and data that was held back arrives after the healing.
        """
        self._is_cut_off = True
        self._cluster._update_links()
        self._cluster._relay.set_link(CLIENTS, self.port, "stalled" if from_clients else "open")

    def heal(self) -> None:
        """Undo `cut_off`."""
        self._is_cut_off = False
        self._cluster._update_links()
        self._cluster._relay.set_link(CLIENTS, self.port, "open")

    def _start(self) -> None:
        self._process.run("--address", self.address, "--listen", str(self._direct), *self._cluster._start_options())

    def _replies(self) -> bool:
        """Return True if the node handles commands. It rejects an unknown one at once; PING waits for a leader."""
        with suppress(OSError), open_connection(HOST, self._direct.port, 1) as stream:
            stream.sendall(b"NO-SUCH-COMMAND\r\n")
            return bool(stream.recv(1))
        return False

    def _ask(self, *command: str) -> object:
        """Send a command, bypassing the relay; return its reply, or None if there is none."""
        access = Access(password=self._cluster.password)
        with suppress(ClusterError), closing(NodeClient(self._direct, access)) as client:
            return client.ask(*command)
        return None

    def _serves(self) -> bool:
        """Return True if the node completes a read, which requires a leader and a majority."""
        return isinstance(self._ask("DBSIZE"), int)

    def _claims_leadership(self) -> bool:
        return is_leader_in(parse_info(self._ask("INFO", "raft")))

    def _leads(self) -> bool:
        """Return True if the node is the leader. The read in between makes a deposed leader notice its successor."""
        return self._claims_leadership() and self._serves() and self._claims_leadership()


class LocalCluster:
    """A context manager that runs `size` real nodes on free loopback ports. On entry, every node serves requests.

    `options` are further options of `typed-raft start`, `objects` are the replicated classes that the nodes serve, and
    `password` is that of the default user. Data and logs are in `directory`, or else in a temporary directory that is
    removed on exit. `timeout_s` limits every wait.

    The processes end with the block, or with this process, even if it is killed. An exception that leaves the block
    gets the nodes' logs as a note. If a node has crashed, the next wait or the exit raises LocalClusterError.
    """

    def __init__(
        self,
        size: int = 3,
        *,
        options: Sequence[str] = (),
        objects: Sequence[type[Replicated]] = (),
        password: str | None = None,
        directory: Path | str | None = None,
        timeout_s: float = 60.0,
    ) -> None:
        if size < 1:
            raise ValueError(f"A cluster needs at least one node, not {size}.")
        if isinstance(options, str):
            raise TypeError("options must be a sequence of words, such as ['--reads', 'lease'].")
        if reserved := _RESERVED_OPTIONS.intersection(option.partition("=")[0] for option in options):
            raise ValueError(f"LocalCluster does not support {min(reserved)}: it sets addresses and access itself.")
        self.password: Final[str | None] = password
        """The password of the default user, if it has one."""
        self.nodes: tuple[LocalNode, ...] = ()
        """All nodes, whether they are running or not."""
        self._size: Final = size
        self._options: Final = (*options, *(("--objects", option_for(objects)) if objects else ()))
        self._directory = None if directory is None else Path(directory).absolute()
        self._timeout_s: Final = timeout_s
        self._resources: Final = ExitStack()
        self._running_relay: Relay | None = None

    def __enter__(self) -> Self:
        """Start the nodes, and wait until each one serves; raises LocalClusterError."""
        if not is_posix():
            raise LocalClusterError(f"LocalCluster {NEEDS_POSIX}.")
        if self.nodes:
            raise LocalClusterError("A LocalCluster can be started only once.")
        try:
            self._start()
        except BaseException as error:
            self.__exit__(type(error), error, None)
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        """Kill all processes. Raises LocalClusterError if a node has crashed and no other exception is on its way."""
        with self._resources:
            self._running_relay = None
            try:
                if error is None:
                    self._check_nodes()
            except LocalClusterError as crash:
                error = crash
                raise
            finally:
                if error is not None:
                    error.add_note(self.logs())

    @property
    def addresses(self) -> tuple[str, ...]:
        """The `host:port` of every node."""
        return tuple(node.address for node in self.nodes)

    def leader(self) -> LocalNode:
        """Wait for a leader that a majority confirms, and return it; raises LocalClusterError on timeout."""
        return self._wait(lambda: next((node for node in self._connected() if node._leads()), None), "a leader")

    def followers(self) -> tuple[LocalNode, ...]:
        """Wait for a leader, and return the other nodes that are running and neither paused nor cut off."""
        leader = self.leader()
        return tuple(node for node in self._connected() if node is not leader)

    def wait_until_serving(self) -> None:
        """Wait until every node that is running and neither paused nor cut off has completed a read."""
        self.leader()
        for node in self._connected():
            self._wait(node._serves, f"{node.address} to serve")

    def logs(self) -> str:
        """Return the end of each node's log, under a heading for the node."""
        return "\n".join(
            "\n".join((f"--- {node.directory.name} at {node.address} ---", *node.log.splitlines()[-LOG_LINES_MAX:]))
            for node in self.nodes
        )

    def _start(self) -> None:
        enter = self._resources.enter_context
        directory = self._directory = self._directory or Path(enter(tempfile.TemporaryDirectory(prefix="typed-raft-")))
        directory.mkdir(parents=True, exist_ok=True)
        if self.password is not None:
            (directory / "password").touch(0o600)
            (directory / "password").write_text(self.password, "utf-8")
        ports = enter(reserved_ports(2 * self._size))
        listening = dict(zip(ports[: self._size], ports[self._size :], strict=True))
        self.nodes = tuple(
            LocalNode(self, directory / f"node{number}", port, listening[port])
            for number, port in enumerate(listening, 1)
        )
        for node in self.nodes:
            enter(closing(node._process))
            node._start()
        self._running_relay = enter(closing(Relay(listening)))
        self.wait_until_serving()

    def _start_options(self) -> tuple[str, ...]:
        access = () if self.password is None else ("--password-file", f"{self._directory}/password")
        return ("--cluster", ",".join(self.addresses), *access, *self._options)

    @property
    def _relay(self) -> Relay:
        if self._running_relay is None:
            raise LocalClusterError("The cluster is not running: use it inside 'with LocalCluster() as cluster:'.")
        return self._running_relay

    def _connected(self) -> list[LocalNode]:
        """Return the running nodes without a fault. The only node of a cluster has no peers to be cut off from."""
        running = (node for node in self.nodes if node.pid is not None and not node._is_paused)
        return [node for node in running if not node._is_cut_off or self._size == 1]

    def _update_links(self) -> None:
        for sender, receiver in permutations(self.nodes, 2):
            is_cut = sender._is_cut_off or receiver._is_cut_off
            self._relay.set_link(sender.port, receiver.port, "stalled" if is_cut else "open")

    def _check_nodes(self) -> None:
        for node in self.nodes:
            if node._process.has_failed:
                raise LocalClusterError(f"{node.address} has exited with code {node._process.exit_code}.")

    def _wait[T](self, look: Callable[[], T | None], what: str) -> T:
        """Poll `look` until it returns a true value; raises LocalClusterError on timeout, or if a node has crashed."""
        _ = self._relay  # raises outside the `with` block
        deadline = time.monotonic() + self._timeout_s
        while not (found := look()):
            self._check_nodes()
            if time.monotonic() > deadline:
                raise LocalClusterError(f"Timed out after {self._timeout_s:g} s waiting for {what}.")
            time.sleep(POLL_S)
        return found
