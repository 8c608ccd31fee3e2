"""The Redis side of a virtual node: its store and gateway actors, client connections and wall clock."""

from collections import defaultdict
from functools import partial
from random import Random
from typing import Final, NamedTuple

from msgspec import UNSET, UnsetType

from actors.runtime.interface import Runtime
from actors.wiring import Addresses, Application, Replica
from kvstore.connections.auth import hash_of
from kvstore.connections.node_port import StubNode
from kvstore.request_clock import RequestClock
from kvstore.wiring import ServingActors
from messages.address import LateAddress
from messages.framing import Framing
from messages.ids import LogIndex, NodeId
from messages.kvstore.integrity import IntegrityMessage
from messages.kvstore.store import TimeOfDay
from protocol.objects import RecordingHost
from recording import Recorder
from server.wiring import Control
from simulator.virtual.control.host import VirtualHosts
from simulator.virtual.redis.clients import RedisClients
from simulator.virtual.redis.connections import NodeConnections
from simulator.virtual.redis.disk_space import DiskSpace
from simulator.virtual.redis.hard_names import NodeWithText
from simulator.virtual.redis.integrity import NodeIntegrity
from simulator.virtual.redis.log_order import LogOrder
from simulator.virtual.redis.timeouts.supervisor import VirtualSupervisor
from simulator.virtual.redis.wall_clocks import UNIX_MS, WallClocks
from simulator.virtual.watchdogs import Watchdogs
from simulator.virtual.world.node import Node
from simulator.virtual.world.threaded_node import ThreadedNode

FRAMING: Final = Framing(frame_bytes_max=64 * 2**20)
CLOCK_S: Final = 1.0
"""Interval in seconds at which a store is sent the wall-clock time."""
_SET: Final = 0.2
"""Probability per reading that a wall clock gets a new offset, if the configuration lets clocks differ."""


def process_of(node: Node) -> str:
    """Return a unique id for the node's current process."""
    return f"{node.name}.{node.incarnation}"


def _handler_time(node: Node) -> float:
    """Return the node's monotonic time, with the time that its executing handler has taken."""
    return node.now() + (node.handler_s if isinstance(node, ThreadedNode) else 0)


class ServingNode(NamedTuple):
    """The builder of a node's store and gateway, the inputs of its control actors, and options for its trail."""

    application: Application
    control: Control | None
    password_hash: str | UnsetType
    serves_stale_reads: bool


class RedisNodeBuilder:
    """Equips virtual nodes to serve `clients`; their wall clocks differ by at most `apart_s` seconds.

    With `wall_clocks`, stores get the time that the nodes agree on (cluster time), as in production. Without, each
    store gets its own machine's wall-clock time. That is equivalent while all clocks are correct, and otherwise tests
    that the stores' data stays identical whatever time each is told.
    """

    def __init__(self, clients: RedisClients, apart_s: float, seed: int, wall_clocks: WallClocks | None = None) -> None:
        self._wall_clocks: Final = wall_clocks
        self._clients: Final = clients
        self.log_order: Final = LogOrder()
        self._control: VirtualHosts | None = None
        self._recorders: Final[dict[Node, Recorder | None]] = {}
        self._watchdogs: Final = Watchdogs(seed)
        self._apart_s: Final = apart_s
        self._rng: Final = Random(f"{seed}/dates")
        self._integrity_rng: Final = Random(f"{seed}/integrity")
        self._digests: Final[dict[LogIndex, tuple[NodeId, str]]] = {}
        self._ahead_s: Final[defaultdict[NodeId, float]] = defaultdict(self._drawn)

    def _drawn(self) -> float:
        return self._apart_s * self._rng.random()

    def enter(self, control: VirtualHosts) -> None:
        """Let all nodes run their control actors."""
        self._control = control

    def prepare(self, node: Node) -> ServingNode:
        """Return the parts from which `wire_node` builds a process."""
        node_connections, cluster, results = NodeConnections(node), self._control, LateAddress[IntegrityMessage]()
        node.interceptors.add("store", self.log_order.watch)
        password = None if cluster is None else cluster.password_of(node)
        objects, redis = self._clients.objects, node.world.run.config.redis
        serving = ServingActors(
            process=process_of(node),
            connections=node_connections,
            node=NodeWithText() if redis is not None and redis.hard_names else StubNode(),
            password=password,
            serves_stale_reads=self._clients.has_stale_reads,
            objects=None if objects is None else RecordingHost(objects, partial(self._record, node)),
            scripts=self._supervisor(node),
            clock=RequestClock(partial(_handler_time, node), partial(self._record, node)),
            integrity=results,
        )

        def application(runtime: Runtime, replica: Replica, to: Addresses) -> None:
            if redis is not None and redis.scrub_s:
                results.bind(NodeIntegrity(node, to, redis.scrub_s, self._integrity_rng, self._digests))
            serving(runtime, replica, to)
            self._connect(node, node_connections, to)
            if redis is not None and redis.disk_bytes:
                DiskSpace(node, to.log_store, redis.disk_bytes)

        control = None if cluster is None else cluster.build(node, serving, results)
        password_hash = UNSET if password is None else hash_of(password)
        return ServingNode(application, control, password_hash, self._clients.has_stale_reads)

    def _supervisor(self, node: Node) -> VirtualSupervisor | None:
        redis = node.world.run.config.redis
        if redis is None or not redis.timeouts or not isinstance(node, ThreadedNode):
            return None
        return VirtualSupervisor(node, partial(self._record, node))

    def _record(self, node: Node, port: str, method: str, value: object) -> None:
        if (recorder := self._recorders.get(node)) is not None:
            recorder.did(port, method, value)

    def started(self, node: Node, recorder: Recorder | None) -> None:
        """Begin the periodic work of a process whose actors are wired."""
        self._recorders[node] = recorder
        if self._control is not None:
            self._control.start(node)

    def _connect(self, node: Node, node_connections: NodeConnections, to: Addresses) -> None:
        node_connections.gateway = to.gateway
        self._clients.opened(node_connections)
        if isinstance(node, ThreadedNode):
            node.serve(node_connections)
            self._watchdogs.start(node, to)
        if self._wall_clocks is None:
            self._tell_time((node, to))
        else:
            self._wall_clocks.start(node, to.store)

    def _tell_time(self, told: tuple[Node, Addresses]) -> None:
        """Send the store the wall-clock time periodically, as a real node's thread does, except while paused."""
        node, to = told
        if node.is_dead:
            return
        if node.is_paused:
            node.when_resumed(lambda: self._tell_time(told))
            return
        if self._apart_s and self._rng.random() < _SET:
            self._ahead_s[node.name] = self._drawn()
        unix_ms = UNIX_MS + int((node.date_s() + self._ahead_s[node.name]) * 1000)
        to.store.tell(TimeOfDay(at=node.now(), unix_ms=unix_ms))
        node.world.at(node.world.now + CLOCK_S, self._tell_time, told)

    def ended(self, node: Node) -> None:
        """Close the client connections of a node whose process has ended."""
        self._clients.lost(node)
