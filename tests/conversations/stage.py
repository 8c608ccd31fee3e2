"""The cluster of a conversation, and its clients: plain, and through `connect`. `proxy` has those of the proxy."""

import math
from dataclasses import replace
from typing import Final

from actors.settings import CLUSTER
from actors.storage import MemoryStorage
from client_failover.frames import ReplySplitter, encode
from kvstore.connections.backpressure import UNREAD_MAX
from messages.consensus import Restored
from messages.kvstore.gateway import Disconnected, Received
from messages.kvstore.store import ClusterIdentified
from messages.kvstore.topology import NodeAddress, Topology, TopologyChanged
from messages.members import Configuration, InitialConfiguration
from messages.versions import NEWEST
from tests.actors.cluster import Node
from tests.client_failover.application import Application, SessionStage
from tests.conversations.cache import Cache
from tests.conversations.proxy import gateway_of
from tests.kvstore.stage import Stage

SETTINGS: Final = replace(
    CLUSTER,
    start_wait_ms=0,
    start_wait_per_peer_ms=0,
    heartbeat_ms=140,
    snapshot_entries=100_000,
    snapshot_bytes=10**9,
    snapshot_records=10**6,
)
"""Few heartbeats make a second cheap. Without snapshots, a restarted node still has the messages of its log."""
OWN_CLUSTER: Final = "a1" * 16
OTHER_CLUSTER: Final = "b2" * 16
TIMEOUT_S: Final = 30.0


class ConversationStage(SessionStage):
    """A cluster whose nodes know their topology, and can be restarted."""

    def __init__(self, seed: int, size: int) -> None:
        self._replicas, self._storages, self._members = {}, {}, {}
        self.consensus = {}
        super().__init__(seed, start_s=0.0, size=size, settings=SETTINGS)
        for name in self.cluster.nodes:
            self._identify(name)
        self.run_until(lambda: self.leader().store.last_applied > 0)

    def _wire(self, node, replica, *, started_at):
        self._replicas.setdefault(node.name, replica)
        self._members[node.name] = replica.peers
        self.consensus[node.name] = super()._wire(node, replica, started_at=started_at)
        return self.consensus[node.name]

    def _identify(self, name: str) -> None:
        self.stores[name].tell(ClusterIdentified(cluster=self._cluster_of(name)))
        self.announce(name)

    def _cluster_of(self, name: str) -> str:
        return OWN_CLUSTER if self._members[name] == self._replicas[name].peers else OTHER_CLUSTER

    @property
    def leading_term(self) -> int:
        """The latest term in which a gateway has had a leader."""
        return max(gateway_of(node)._forwarder.term for node in self.cluster.nodes.values())

    def announce(self, name: str, *, is_up: bool = True, dismissal: str = "none") -> None:
        """Tell a node whether it has a majority, as `server.failover` does."""
        me = NodeAddress(node=name, host=name, port=7001, is_up=is_up)
        topology = Topology(
            cluster=self._cluster_of(name),
            me=me,
            others=tuple(NodeAddress(node=peer, host=peer, port=7001) for peer in self._members[name]),
            quorum=(len(self._members[name]) + 1) // 2 + 1,
            master=me if is_up else None,
            trouble="" if is_up else "no quorum",
        )
        self.gateways[name].tell(TopologyChanged(topology=topology, lost=(), returned=(), dismissal=dismissal))

    def restart(self, name: str) -> None:
        """Start a killed node again, with its log."""
        storage = self._replicas[name].storage
        term, voted_for = storage._hard_state
        entries = storage.read(1, storage.last_index())
        self._start(name, restored=(Restored(term=term, voted_for=voted_for, first=1, entries=entries),))

    def start_another_cluster(self, name: str) -> None:
        """Start an empty one-node cluster at a killed node's address, as a forgotten `--join` does."""
        self.cluster.isolate(self.cluster.nodes[name])
        self._start(name, storage=MemoryStorage(), peers=())

    def start_member(self, name: str, configuration: Configuration) -> None:
        """Start a node with an empty log, which the leader has added to this configuration."""
        node = self.cluster.nodes[name] = Node(self.cluster, name)
        node.storage = MemoryStorage()
        peers = self._members[name] = tuple(each.node for each in configuration.members if each.node != name)
        restored = (InitialConfiguration(configuration=configuration, knows=NEWEST),)
        own = {"me": name, "peers": peers, "datagrams": node, "storage": node.storage, "restored": restored}
        self._replicas[name] = replace(self._replicas["0000"], **own)
        self.consensus[name] = Stage._wire(self, node, self._replicas[name], started_at=node.now())
        self._identify(name)

    @property
    def is_available(self) -> bool:
        """True if a running leader has begun its term, and has links to a running majority in that term."""
        running = {name: node for name, node in self.cluster.nodes.items() if not (node.is_dead or node.is_paused)}
        for name, node in running.items():
            if node.store._leading is not None and self._cluster_of(name) == OWN_CLUSTER:
                voters = [each.node for each in self.configuration_at(node).members if each.standing == "voter"]
                linked = (each for each in voters if self.cluster.cut.isdisjoint({(name, each), (each, name)}))
                if 2 * sum(each in running and running[each].store.leads == node.store.leads for each in linked) > len(
                    voters
                ):
                    return True
        return False

    def configuration_at(self, node) -> Configuration:
        """Return the configuration that a node uses."""
        return node.consensus._state.configuration

    def _start(self, name: str, **changes) -> None:
        node = Node(self.cluster, name)
        node.incarnation = self.cluster.nodes[name].incarnation + 1
        self.cluster.nodes[name] = node
        replica = replace(self._replicas[name], datagrams=node, seed=str(self.random.random()), **changes)
        node.storage = replica.storage
        self._wire(node, replica, started_at=node.now())
        self._identify(name)

    def deliver_late(self, held) -> None:
        """Let nodes process the requests of connections that their clients have left, and then notice the end."""
        for name, connection, data in held:
            self.tell(name, Received(connection=connection, data=data))
        for name, connection, _ in held:
            self.cluster.at(self.cluster.now + 0.005, self.tell, name, Disconnected(connection=connection))

    def session_of(self, client):
        """Return the node's session of a client's connection; None if it has none."""
        return None if client.node.is_dead else gateway_of(client.node)._clients.get(client.connection)


class PlainClient:
    """A connection to one node. `frames` are its encoded replies and messages."""

    def __init__(self, stage: ConversationStage, name: str) -> None:
        self._stage = stage
        self.node, self.latest = None, 0.0
        self.connection = stage.connect(self, name)
        self.frames: list[bytes] = []
        self._splitter = ReplySplitter()

    def submit(self, *requests) -> None:
        self._stage.tell(self.node.name, Received(connection=self.connection, data=b"".join(map(encode, requests))))

    def call(self, *requests) -> list[bytes]:
        """Send a pipeline, and return its replies."""
        self.frames = []
        self.submit(*requests)
        self._stage.run_until(lambda: len(self.frames) >= len(requests))
        return self.frames

    def hears(self, connection: int, data: bytes) -> None:
        if len(data) >= UNREAD_MAX:
            self._stage.tell(self.node.name, Received(connection=connection, data=b""))
        self.frames += self._splitter.feed(data)

    def leave(self) -> None:
        self._stage.disconnect(self.connection)


class AsyncClient(Application):
    """A connection of `connect` with asyncio: its core gets every event at once."""

    def __init__(self, stage: ConversationStage, nodes, **options) -> None:
        self.frames: list[bytes] = []
        self.cache = Cache()
        self.connections = 0
        """The number of connections to nodes so far."""
        self.interruptions = 0
        """The number of times that its connection broke, or that its node lost the leader, with requests in flight."""
        super().__init__(stage, "", TIMEOUT_S, nodes, ask=self._ask, **options)

    def _ask(self, question) -> None:
        witness = PlainClient(self._stage, question.witness[0])
        self._stage.tell(witness.node.name, Received(connection=witness.connection, data=question.request))

        def end() -> None:
            witness.leave()
            self.nodes.witnesses.note_reply(question, b"".join(witness.frames), self._stage.cluster.now)
            self._event(self.core.tick)

        self._stage.cluster.at(self._stage.cluster.now + 0.02, end)

    def connect(self, address) -> None:
        self.connections += 1
        super().connect(address)

    def deliver(self, data: bytes) -> None:
        self.frames += self.cache.take(ReplySplitter().feed(data))

    def hears(self, connection: int, data: bytes) -> None:
        self.interruptions += b"-UNKNOWN" in data
        super().hears(connection, data)

    def break_connection(self) -> None:
        self.interruptions += bool(self.core.requests)
        super().break_connection()

    def use_cache(self) -> None:
        """Do what the client does before it uses a cached reply."""

    def link_for_fault(self, _rng) -> AsyncClient:
        return self

    def leave(self) -> None:
        self.end()


class PoolClient(AsyncClient):
    """A connection of `connect` with threads: its core runs only while it has requests, or is a subscriber's."""

    def __init__(self, stage: ConversationStage, nodes, spare_sessions) -> None:
        self._is_subscriber = False
        self._unread = []
        super().__init__(stage, nodes, spare_sessions=spare_sessions)

    def submit(self, *requests) -> None:
        self._is_subscriber |= any("SUBSCRIBE" in request[0] for request in requests)
        if self.core.deadline < math.inf:
            self._read()
        super()._event(lambda now: self.core.submit(list(requests), now))
        self._read()

    def use_cache(self) -> None:
        self._read()
        super()._event(self.core.tick)

    def _read(self) -> None:
        unread, self._unread = self._unread, []
        for connection, handler, arguments in unread:
            if connection == self.connection:
                super()._event(handler, *arguments)

    def _event(self, handler, *arguments) -> None:
        if self.core.requests or self._is_subscriber:
            super()._event(handler, *arguments)
        elif arguments:
            self._unread.append((self.connection, handler, arguments))

    def leave(self) -> None:
        self.core.abandon()
