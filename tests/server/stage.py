"""Networks on loopback that a test polls by hand, in place of the core thread."""

import socket
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack
from functools import partial

from actors.runtime.logical_clock import LogicalClock
from messages.framing import Framing
from messages.ids import NodeId
from messages.kvstore.gateway import Traffic
from messages.socket_reader import Datagrams
from messages.versions import NEWEST
from protocol.net.address import HostPort
from protocol.net.tls import Tls
from server.net.clients import ClientLimits, Event
from server.peers.callbacks import NetworkCallbacks
from server.peers.identity import Identity
from server.peers.transport import TCP, Network
from tests.actors.probes import AuditProbe, Probe
from util.version import VERSION

HOOKS = ("on_request", "on_disconnected", "on_peer_closed", "on_rerouted", "on_progress", "on_health_report")
"""The network's callbacks that a test may set as attributes of a node."""

GENEROUS_S = 30.0
"""A timeout that only ends a hang, however busy the machine is."""

PAUSE_S = 0.0005

CURRENT = {"release": VERSION, "knows": NEWEST}
"""The fields of a `PeerInfo` of this release."""


def names(count: int) -> tuple[NodeId, ...]:
    return tuple(NodeId(f"{number:04X}") for number in range(1, count + 1))


def bound_to(host: str = "127.0.0.1", port: int = 0) -> socket.socket:
    """Reserve a port without listening on it."""
    bound = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    bound.bind((host, port))
    return bound


def listening(host: str = "127.0.0.1", port: int = 0) -> socket.socket:
    bound = bound_to(host, port)
    bound.listen(1024)
    return bound


def address_of(bound: socket.socket) -> HostPort:
    host, port, *_ = bound.getsockname()
    return HostPort(host=host, port=port)


def identity(node: NodeId, members: Mapping[NodeId, HostPort], cluster: str = "c1") -> Identity:
    return Identity(cluster=cluster, node=node, members=members, disks={each: f"disk of {each}" for each in members})


class Node:
    """A network, and the events that it has reported."""

    def __init__(
        self,
        who: Identity,
        bound: socket.socket,
        cluster: Iterable[HostPort] = (),
        framing: Framing = TCP,
        limits: ClientLimits = ClientLimits(),  # noqa: B008  # it cannot be changed
        tls: Tls | None = None,
    ) -> None:
        self.kept: list[Identity] = []
        self.audit = AuditProbe()
        self.said: list[str] = []
        self.heard: list[Datagrams] = []
        self.gateway: Probe[Traffic] = Probe()
        self.clock = LogicalClock()
        self.bound = bound
        self.network = Network(
            identity=who,
            address=address_of(bound),
            listener=bound,
            clock=self.clock,
            audit=self.audit.log,
            log=self.said.append,
            cluster=cluster,
            callbacks=NetworkCallbacks(
                on_traffic=self.gateway.tell,
                save=self.kept.append,
                **{name: partial(self._call, name) for name in HOOKS},
            ),
            framing=framing,
            limits=limits,
            tls=tls,
        )
        self.network.read = self.heard.append

    def _call(self, name: str, *arguments) -> None:
        getattr(self, name, lambda *_: None)(*arguments)

    def turn(self) -> None:
        if self.network.look():
            self.network.deliver()

    def payloads(self) -> list[bytes]:
        return [payload for datagrams in self.heard for payload in datagrams.payloads]

    def events(self) -> list[Event]:
        return [event for traffic in self.gateway.told for event in traffic.events]


class Stage(ExitStack):
    """Several nodes, polled in turn until a condition holds."""

    def __init__(self) -> None:
        super().__init__()
        self.nodes: list[Node] = []
        self.callback(self._close)

    def _close(self) -> None:
        """Close the listeners first, so that a dial in progress is refused at once."""
        for node in self.nodes:
            node.bound.close()
        for node in self.nodes:
            node.network.close()

    def add(self, node: Node) -> Node:
        self.nodes.append(node)
        return node

    def alone(self, limits: ClientLimits = ClientLimits(), framing: Framing = TCP) -> Node:  # noqa: B008  # it cannot be changed
        (me,) = names(1)
        bound = listening()
        return self.add(Node(identity(me, {me: address_of(bound)}), bound, limits=limits, framing=framing))

    def cluster(self, count: int, framing: Framing = TCP, host: str = "127.0.0.1") -> tuple[Node, ...]:
        bounds = {name: listening(host) for name in names(count)}
        members = {name: address_of(bound) for name, bound in bounds.items()}
        nodes = [self.add(Node(identity(name, members), bound, framing=framing)) for name, bound in bounds.items()]
        for node in nodes:
            node.network.start()
        self.until(lambda: all(len(node.audit.events("link.up")) == 2 * (count - 1) for node in nodes))
        return tuple(nodes)

    def until(self, holds: Callable[[], object]) -> None:
        end = time.monotonic() + GENEROUS_S
        while not holds():
            if time.monotonic() > end:
                raise AssertionError("it never held")
            self.turn()
            time.sleep(PAUSE_S)

    def turn(self) -> None:
        for node in self.nodes:
            node.turn()
