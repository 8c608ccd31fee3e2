"""`typed-raft demo`: run a local cluster under load, kill its leader, and verify that no client notices."""

import contextlib
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import hiredis

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from typed_raft.admin.membership import members_of, request_change
from typed_raft.admin.node_client import Access, NodeClient
from typed_raft.admin.status import status_of
from typed_raft.cli.connecting import failover_hint
from typed_raft.launcher.ports import HOST, reserved_ports
from typed_raft.launcher.process import NodeProcess
from typed_raft.testing.cluster import LocalClusterError
from typed_raft.testing.proxy import LocalProxy
from util.arguments import ArgumentParser
from util.program_name import COMMAND, quoted

NODES: Final = 3
GROWN: Final = 6
"""Number of addresses for `--grow`: five nodes and one replacement."""

CLIENTS: Final = 4
COUNTER: Final = "visits"
STEP_TIMEOUT_S: Final = 120.0
"""Maximum seconds for one step. It only ends a demo that hangs, so it allows for a slow machine."""


class Nodes:
    """The demo's local node processes, each with its own data directory and log file."""

    def __init__(self, directory: Path, addresses: tuple[HostPort, ...], consoles: tuple[HostPort, ...] = ()) -> None:
        """`consoles` has the address of each node's console, if they are to have one."""
        self.consoles: Final = dict(zip(addresses, consoles, strict=False))
        self.directory: Final = directory
        self.addresses: Final = addresses
        self._processes: Final[dict[HostPort, NodeProcess]] = {}
        self._proxy: Final = contextlib.ExitStack()
        self.proxy_port = 0

    def start(self, address: HostPort, *how: str) -> None:
        """Start or restart a node with the bootstrap options `how`; by default, `--cluster` with all addresses."""
        how = how or ("--cluster", ",".join(map(str, self.addresses)))
        process = self._processes[address] = NodeProcess(self.directory / f"node{self.addresses.index(address) + 1}")
        console = ("--metrics", str(self.consoles[address])) if self.consoles else ()
        process.run(*how, "--address", str(address), *console)

    def start_proxy(self, addresses: list[HostPort]) -> HostPort:
        """Start a proxy for these nodes, and return its address."""
        try:
            proxy = self._proxy.enter_context(LocalProxy(map(str, addresses), ("--timeout", f"{STEP_TIMEOUT_S:.0f}s")))
        except LocalClusterError as error:
            raise ClusterError(str(error)) from None
        self.proxy_port = proxy.port
        return HostPort(host=proxy.host, port=proxy.port)

    def running(self) -> tuple[HostPort, ...]:
        """Return the addresses of the running nodes, the longest running first."""
        return tuple(address for address, process in self._processes.items() if process.is_running)

    def one(self) -> HostPort:
        """Return the address of the node that has been running longest."""
        return self.running()[0]

    def kill(self, address: HostPort) -> None:
        """Kill a node with SIGKILL, so that it cannot shut down cleanly."""
        self._processes.pop(address).close()

    def exit_code(self, address: HostPort) -> int | None:
        """Return the exit code of a node that has stopped by itself; None while it runs."""
        return self._processes[address].exit_code

    def until[T](self, look: Callable[[], T | None], what: str) -> T:
        """Poll `look` until it returns a value, ignoring connection errors. Raises ClusterError if a node has
        failed.
        """

        def checked() -> T | None:
            for address in self._processes:
                if code := self.exit_code(address):
                    raise ClusterError(f"{address} stopped with exit code {code}.")
            with contextlib.suppress(ClusterError):
                return look()
            return None

        return until(checked, what)

    def stop(self) -> None:
        """Stop all nodes with SIGTERM, and kill any that is still running after 5 seconds."""
        self._proxy.close()
        for process in self._processes.values():
            process.signal(signal.SIGTERM)
        for process in self._processes.values():
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(5)
            process.close()


class CounterClient(threading.Thread):
    """A client thread that sends `INCR` in a loop on one connection, and stops at the first error."""

    def __init__(self, address: HostPort, is_over: threading.Event) -> None:
        super().__init__(daemon=True)
        self._address: Final = address
        self._is_over: Final = is_over
        self.acknowledged = 0
        self.error = ""
        self.longest_s = 0.0

    def run(self) -> None:
        """Increment the counter until `is_over` is set."""
        try:
            with contextlib.closing(NodeClient(self._address, Access())) as asking:
                while not (self._is_over.is_set() or self.error):
                    sent_at, reply = time.monotonic(), asking.ask("INCR", COUNTER)
                    self.longest_s = max(self.longest_s, time.monotonic() - sent_at)
                    self.acknowledged += isinstance(reply, int)
                    self.error = "" if isinstance(reply, int) else str(reply)
        except ClusterError as error:
            self.error = str(error)


def main(arguments: list[str]) -> int:
    """Run `demo`; the nodes stay up until Ctrl-C unless `--once` is given. Exit code 0 if no write was lost."""
    parser = ArgumentParser(
        prog="typed-raft demo",
        description="Run a local three-node cluster under load, kill the leader, and verify that no write is lost.",
        epilog="Exit code: 0 on success, also if you end the finished demo with Ctrl-C; 1 if data was lost, a node "
        "failed, or a step took over 120 s.",
    )
    parser.add_argument("--once", action="store_true", help="exit after the demo instead of leaving the nodes running")
    parser.add_argument("--grow", action="store_true", help="start with one node, then add, remove and replace nodes")
    parsed = parser.parse_args(arguments)
    for ending in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(ending) is not signal.SIG_IGN:  # respect `nohup`
            signal.signal(ending, _interrupt)
    directory = Path(tempfile.mkdtemp(prefix="typed-raft-demo-"))
    count = GROWN if parsed.grow else NODES
    reservation = ExitStack()
    addresses = tuple(HostPort(host=HOST, port=port) for port in reservation.enter_context(reserved_ports(2 * count)))
    nodes = Nodes(directory, addresses[:count], consoles=addresses[count:])
    code = 128 + signal.SIGINT
    try:
        held = (_growth_demo if parsed.grow else _failover_demo)(nodes)
        code = 0
        if held and not parsed.once:
            _keep_running(nodes)
    except ClusterError as error:
        sys.stderr.write(f"{error} The node logs are in {directory}.\n")
        return 1
    except KeyboardInterrupt as interruption:
        held, code = True, sum(interruption.args) or code
    finally:
        nodes.stop()
        reservation.close()
    if held:
        shutil.rmtree(directory, ignore_errors=True)
    return code if held else 1


def _interrupt(number: int, _: object) -> None:
    """Handle a signal like Ctrl-C, so that the nodes are stopped, but exit with 128 plus the signal's number."""
    raise KeyboardInterrupt(128 + number)


def _failover_demo(nodes: Nodes) -> bool:
    first, *_ = nodes.addresses
    _say(f"Starting three nodes: {', '.join(map(str, nodes.addresses))}.")
    for address in nodes.addresses:
        nodes.start(address)
    nodes.until(lambda: _highest_applied(first), "all nodes to start")
    leader = nodes.until(lambda: _leader(nodes, first), "a leader")
    _say(f"{leader} was elected leader.")
    watched = next(address for address in nodes.addresses if address != leader)
    _say(f"Watch the cluster in its console: http://{nodes.consoles[watched]}/")
    ends = threading.Event()
    clients = _start_clients(nodes, sorted(nodes.addresses, key=lambda address: address != leader), ends)
    _count_on(nodes, clients, 2)
    leader = _current_leader(nodes, first, leader)
    others = [address for address in nodes.addresses if address != leader]
    nodes.kill(leader)
    _say(f"Killed the leader {leader} with SIGKILL after {_counted(clients)} increments.")
    successor = nodes.until(lambda: _leader(nodes, others[0], but=leader), "a new leader")
    _say(f"{successor} is the new leader.")
    _count_on(nodes, clients, 1)
    nodes.start(leader)
    _catch_up(nodes, leader, others[0])
    _say(f"Restarted {leader}; it has caught up.")
    return _conclude(nodes, clients, ends, leader)


def _growth_demo(nodes: Nodes) -> bool:
    """Grow one node to five, remove the first, and replace a lost one. Return True if no write was lost."""
    first, second, third, *others, last = nodes.addresses
    nodes.start(first, "--cluster", str(first))
    nodes.until(lambda: _leader(nodes, first), "a leader")
    _say(f"Started a one-node cluster on {first}.")
    ends = threading.Event()
    clients = _start_clients(nodes, [first], ends)
    for address in (second, third, *others):
        nodes.start(address, "--join", str(first))
    nodes.until(lambda: _has_voters(first, GROWN - 1), "four nodes to join")
    _say(f"Four more nodes joined, caught up and became voters after {_counted(clients)} increments.")
    has_led = _current_leader(nodes, second, first) == first
    nodes.until(lambda: _remove(first, second), f"the removal of {first}")
    nodes.until(lambda: nodes.exit_code(first), f"{first} to stop")
    successor = nodes.until(lambda: _leader(nodes, second, but=first), "a leader")
    _say(f"Removed {'the leader ' if has_led else ''}{first}; it shut down by itself. {successor} is the leader.")
    name = nodes.until(lambda: _name(third, second), f"the node ID of {third}")
    nodes.kill(third)
    _say(f"Killed {third}, as if its disk were lost. Starting a replacement node.")
    nodes.start(last, "--join", str(second), "--replace", name)
    nodes.until(lambda: _has_voters(second, GROWN - 2, but=third), f"{last} to vote")
    _say(f"{last} has caught up and is a voter; {third} is no longer a member.")
    _count_on(nodes, clients, 0)
    return _conclude(nodes, clients, ends, last)


def _start_clients(nodes: Nodes, addresses: list[HostPort], ends: threading.Event) -> list[CounterClient]:
    """Start a proxy that uses the first of `addresses`, and the clients behind it."""
    proxy = nodes.start_proxy(addresses)
    clients = [CounterClient(proxy, ends) for _ in range(CLIENTS)]
    for client in clients:
        client.start()
    _say(f"{CLIENTS} plain Redis clients are incrementing a counter through a proxy at {proxy}.")
    return clients


def _count_on(nodes: Nodes, clients: list[CounterClient], seconds: float) -> None:
    """Wait for at least `seconds`, and until each client has had another increment acknowledged."""
    before = [(client, client.acknowledged) for client in clients]
    time.sleep(seconds)
    nodes.until(lambda: all(each.acknowledged > count or each.error for each, count in before) or None, "increments")
    _check_clients(clients)


def _current_leader(nodes: Nodes, asked: HostPort, earlier: HostPort) -> HostPort:
    """Return the current leader, and report it if it is no longer `earlier`, as can happen on an overloaded machine."""
    leader = nodes.until(lambda: _leader(nodes, asked), "a leader")
    if leader != earlier:
        _say(f"There was an election in the meantime; {leader} is the leader.")
    return leader


def _catch_up(nodes: Nodes, node: HostPort, asked: HostPort) -> None:
    """Wait until all nodes reply, and then until `node` has reached the highest applied index of that moment."""
    target = nodes.until(lambda: _highest_applied(asked), f"{node} to start")

    def has_reached() -> bool | None:
        found = status_of(asked, Access()).nodes
        return any(each.address == str(node) and each.applied_index >= target for each in found) or None

    nodes.until(has_reached, f"{node} to catch up")


def _highest_applied(asked: HostPort) -> int | None:
    """Return the cluster's highest applied index; None unless the cluster is available and every member replies."""
    status = status_of(asked, Access())
    if not status.serves or any(node.trouble for node in status.nodes):
        return None
    return max(node.applied_index for node in status.nodes)


def _has_voters(asked: HostPort, count: int, but: HostPort | None = None) -> HostPort | None:
    """Return `asked` if the cluster has exactly `count` members, all voters, and `but` is not among them; else None."""
    known = members_of(asked, Access())["members"]
    voting = {each["address"] for each in known if each["standing"] == "voter"}
    return asked if len(voting) == len(known) == count and str(but) not in voting else None


def _name(address: HostPort, asked: HostPort) -> str | None:
    known = members_of(asked, Access())["members"]
    return next((str(each["node"]) for each in known if each["address"] == str(address)), None)


def _remove(address: HostPort, asked: HostPort) -> bool | None:
    """Request the removal of a member, and return True once it is done. A refusal may be temporary, so it gives
    None.
    """
    name = _name(address, asked)
    return name is None or request_change("remove", name, asked, Access()) is None or None


def _conclude(nodes: Nodes, clients: list[CounterClient], ends: threading.Event, asked: HostPort) -> bool:
    """Stop the clients, and check the counter against their acknowledged increments. A failed read is retried."""
    ends.set()
    nodes.until(lambda: not any(client.is_alive() for client in clients) or None, "the clients to stop")
    _check_clients(clients)

    def read() -> tuple[object] | None:
        with contextlib.closing(NodeClient(asked, Access())) as asking:
            reply = asking.ask("GET", COUNTER)
        return None if isinstance(reply, hiredis.ReplyError) else (reply,)

    return _check_counter(clients, *nodes.until(read, "the value of the counter"))


def _check_counter(clients: list[CounterClient], value: object) -> bool:
    acknowledged = _counted(clients)
    held = value == str(acknowledged)
    longest_ms = 1000 * max(client.longest_s for client in clients)
    _say(f"{acknowledged} increments were acknowledged; the counter is {value}.")
    verdict = "No client saw an error. Nothing was lost or repeated." if held else "WRONG counter value."
    _say(f"The longest client wait was {longest_ms:.0f} ms. {verdict}")
    return held


def _check_clients(clients: list[CounterClient]) -> None:
    for client in clients:
        if client.error:
            raise ClusterError(f"A client failed: {client.error.rstrip('.')}.")


def _counted(clients: list[CounterClient]) -> int:
    return sum(client.acknowledged for client in clients)


def _keep_running(nodes: Nodes) -> None:
    port = nodes.one().port
    _say(f"The nodes stay up until Ctrl-C. Try:  redis-cli -p {nodes.proxy_port} set greeting hello")
    _say(f"                             and:  {_command()} status 127.0.0.1:{port}")
    _say(f"The console shows what has happened: http://{nodes.consoles[nodes.one()]}/")
    _say(failover_hint([each for each in nodes.addresses if each in nodes.running()]))
    threading.Event().wait()


def _command() -> str:
    """Return the `typed-raft` command with its path if it is not on PATH, as under `make run`."""
    beside_python = Path(sys.executable).with_name(COMMAND)
    return quoted(beside_python) if beside_python.exists() and not shutil.which(COMMAND) else COMMAND


def _leader(nodes: Nodes, asked: HostPort, but: HostPort | None = None) -> HostPort | None:
    """Return the leader's address once the cluster is available and the leader is not `but`; else None."""
    with contextlib.suppress(ClusterError):
        status = status_of(asked, Access())
        leading = [HostPort.parse(node.address) for node in status.nodes if node.node == status.leader]
        if status.serves and leading and leading[0] in nodes.addresses and leading[0] != but:
            return leading[0]
    return None


def until[T](look: Callable[[], T | None], what: str = "the cluster") -> T:
    """Poll `look` until its result is not None. On timeout, raise ClusterError with `what` in the message."""
    deadline = time.monotonic() + STEP_TIMEOUT_S
    while (found := look()) is None:
        if time.monotonic() > deadline:
            raise ClusterError(f"Timed out after {STEP_TIMEOUT_S:.0f} s waiting for {what}.")
        time.sleep(0.1)
    return found


def _say(sentence: str) -> None:
    sys.stdout.write(f"{sentence}\n")
    sys.stdout.flush()
