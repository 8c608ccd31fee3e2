"""The part of a virtual node's `Host` that tracks its peers, and so lets it name a master."""

from collections.abc import Callable
from dataclasses import replace
from random import Random
from typing import Final

from kvstore.wiring import ServingActors
from messages.address import LateAddress
from messages.ids import NodeId
from messages.kvstore.integrity import IntegrityMessage
from messages.members import Configuration
from protocol.net.address import HostPort
from server.control.host import Host
from server.control.messages import ControlOptions
from server.peers import relay
from server.peers.identity import Identity
from server.sampler import PeerSampler
from server.wiring import Control, NodeAddresses
from simulator.virtual.control.peers import VirtualPeers
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World

PORT: Final = 1


class VirtualHost(Host):
    """Exchanges the reachability reports of one process, and passes them to its `NamedMaster`."""

    def __init__(self, world: World, node: Node, links: dict[NodeId, VirtualPeers], rng: Random) -> None:
        assert world.operator is not None, "the control actors need a configuration"
        self.node: Final = node
        self.name: Final = node.name
        self.to: Final = NodeAddresses()
        self._world: Final = world
        self._operator: Final = world.operator
        self._rng: Final = rng
        self._identity = Identity(cluster="virtual", node=node.name, members={}, disks={})
        self.peers: Final = VirtualPeers(node, links, rng, self._observe)
        links[node.name] = self.peers
        self._configure(self._operator.known_to(node.name))
        self.peer_sampler: Final[PeerSampler] = PeerSampler(
            address=HostPort(host=node.name, port=PORT),
            master=self.to.master,
            peers=self.peers,
            identity=lambda: self._identity,
            configuration=lambda: self._operator.counted_by.get(node.name, self._identity.last_configuration),
            clock=node.now,
        )

    def start(self) -> None:
        """Begin the periodic work of a real node's threads and timers, once the actors are wired."""
        self.peer_sampler.observe()
        self._repeat(relay.REPORT_INTERVAL_S, self.peers.report)

    def _repeat(self, interval_s: float, do: Callable[[], None]) -> None:
        def run() -> None:
            do()
            self._repeat(interval_s, do)

        self.node.later(interval_s * self._rng.uniform(1, 1.05), run)

    @property
    def is_running(self) -> bool:
        """True unless the process is dead or paused."""
        return not (self.node.is_dead or self.node.is_paused)

    def _configure(self, committed: Configuration) -> None:
        if committed is not self._identity.configuration and any(each.node == self.name for each in committed.members):
            members = {each.node: HostPort(host=each.node, port=PORT) for each in committed.members}
            self._identity = replace(self._identity, members=members, configuration=committed)
            self.peers.link_to(self._identity.peers)

    def _observe(self) -> None:
        self._configure(self._operator.known_to(self.name))
        self.peer_sampler.observe()

    def nominate(self, nomination: relay.Nomination | None, *, is_candidate: bool, is_waiting: bool) -> None:
        """Update the reachability reports."""
        self.peer_sampler.nominate(nomination, is_candidate=is_candidate, is_waiting=is_waiting)


class VirtualHosts:
    """Gives each process of `world` its control actors, of which only `NamedMaster` gets samples."""

    def __init__(self, world: World, rng: Random) -> None:
        self._world: Final = world
        self._rng: Final = rng
        self._links: Final[dict[NodeId, VirtualPeers]] = {}
        self.hosts: Final[dict[NodeId, VirtualHost]] = {}
        world.run.network.is_relayed = lambda one, other: self._links[NodeId(one)].relays_to(NodeId(other))

    def password_of(self, node: Node) -> bytes | None:  # noqa: ARG002  # for subclasses
        """Return the content of a node's password file."""
        return None

    def build(self, node: Node, serving: ServingActors, results: LateAddress[IntegrityMessage]) -> Control:  # noqa: ARG002
        """Create the host of a new process. Call it before its actors are spawned, and `start` afterwards."""
        host = self.hosts[node.name] = VirtualHost(self._world, node, self._links, self._rng)
        return Control(options=ControlOptions(started_at=node.now()), host=host, to=host.to, clock=node.now)

    def start(self, node: Node) -> None:
        """Begin the periodic work of a process whose actors are wired."""
        self.hosts[node.name].start()
