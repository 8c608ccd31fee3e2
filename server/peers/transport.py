"""The network of a node: one port for the other nodes and for its clients, read on the core's thread."""

import secrets
import socket
import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Final

from structlog.typing import FilteringBoundLogger

from actors.clock import now
from actors.logical_clock import LogicalClock
from messages import address as mailboxes
from messages.attachments import long_characters
from messages.codec import framed, stamp_of
from messages.framing import Framing
from messages.gateway import Traffic
from messages.ids import NOBODY, NodeId
from messages.members import Configuration
from messages.socket_reader import Datagrams
from messages.versions import NEWEST
from messages.wire import InstallSnapshot, Outbound
from server.net.address import Address
from server.net.clients import ClientLimits
from server.net.errors import ClusterError
from server.net.hello import (
    ATTACHMENTS,
    LANES,
    MEMBERS,
    BackupRequest,
    BootstrapRequest,
    ClusterInfo,
    HelloReply,
    InvitedJoinRequest,
    JoinRequest,
    Lane,
    PeerInfo,
)
from server.net.streams import frame
from server.net.tls import Tls
from server.peers.admission import Admission, MembershipVerifier, refuse_join
from server.peers.clock_skew import ClockSkewDetector, Timekeeper, wall_ms
from server.peers.dialer import Dialer, dial
from server.peers.identity import Identity
from server.peers.inbound import WorkerRequest
from server.peers.listener import SWEEP_S, Listener
from server.peers.member_registry import MemberRegistry
from server.peers.outbound import OutboundLink
from server.peers.relay import (
    RELAY_FEATURE,
    RELAY_PREFIX,
    REPORT_INTERVAL_S,
    REPORT_PREFIX,
    RelayRouter,
    unwrap_relayed,
    wrap_relayed,
)
from util.version import VERSION

TCP: Final = Framing(frame_bytes_max=64 * 1024 * 1024)
URGENT_BYTES_MAX: Final = 64 * 1024
"""What is larger goes by the other connection."""

QUEUE_BYTES_MAX: Final[Mapping[Lane, int]] = {"urgent": 4 * 1024 * 1024, "bulk": 32 * 1024 * 1024}
"""So much may wait for each connection to another node, and one frame more."""


class Network:
    """The core's `Intake`, and the port `Datagrams` between nodes; its `connections` are the port to clients.

    `address` is what others are told, `listener` is bound and listens, `cluster` says where to look for nodes that are
    not where they were, and `save` is told when they have moved, or changed (`IdentityFile.save`). `log` is given sentences
    for people, each once. `join` answers who wants to be a member, and `removed` is called when this node is none any
    more. Set `read` and `clients`, then `start`.
    """

    def __init__(
        self,
        *,
        identity: Identity,
        address: Address,
        listener: socket.socket,
        clock: LogicalClock,
        audit: FilteringBoundLogger,
        log: Callable[[str], None],
        cluster: Iterable[Address] = (),
        save: Callable[[Identity], None] = lambda _: None,
        tls: Tls | None = None,
        framing: Framing = TCP,
        limits: ClientLimits = ClientLimits(),  # noqa: B008  # it cannot be changed
        join: Callable[[JoinRequest], HelloReply] | None = None,
        removed: Callable[[], None] = lambda: None,
    ) -> None:
        self.read: Callable[[Datagrams], object] | None = None
        self.clients: mailboxes.Address[Traffic] | None = None
        self.listener: Final = listener
        self._clock: Final = clock
        self._audit: Final = audit
        self._frame_bytes_max: Final = framing.frame_bytes_max
        self.registry: Final = MemberRegistry(identity, save)
        verifier = MembershipVerifier(self.registry, self._founded_at)
        self.admission: Final = Admission(
            self.registry, _own_peer_info(identity, address), join or refuse_join, self._linked, verifier.membership_of
        )
        self._tls: Final = tls
        if tls is not None:
            tls.trusts = verifier.trusts
        self._listener: Final = Listener(
            listener,
            host=self.admission,
            heard=self._has_come,
            frame_bytes_max=framing.frame_bytes_max,
            limits=limits,
            tls=tls,
            audit=audit,
            log=log,
        )
        self.connections: Final = self._listener.clients
        self.wake: Final = self._listener.wake
        self._dialer: Final = Dialer(self.registry, self.admission, cluster, tls, removed)
        self._log: Final = log
        self._me: Final = identity.node
        self._links: Mapping[Lane, Mapping[NodeId, OutboundLink]] = {lane: {} for lane in LANES}
        self._router: Final = RelayRouter(identity.node, ())
        self.clocks: Final = ClockSkewDetector(audit, log)
        self.timekeeper: Final = Timekeeper(identity.node, identity.last_configuration, audit, log)
        self._is_started = False
        self.advertised: Mapping[NodeId, str] = {identity.node: str(address)}
        """Where nodes have said that they are since this one began."""
        self._link_to(identity.members)
        self._is_closed: Final = threading.Event()
        self._sights: Final = threading.Thread(target=self._tell_sights, name="sights", daemon=True)

    def _link_to(self, nodes: Iterable[NodeId]) -> None:
        """Have connections to these, too, and to nobody who was removed; other threads use what is there."""
        before = self._links
        others = [node for node in {**before["urgent"], **dict.fromkeys(nodes)} if self._is_other(node)]
        self._links = {
            lane: {node: before[lane].get(node) or self._link(node, lane) for node in others} for lane in LANES
        }
        self._router.replace(others)
        for lane, links in before.items():
            for link in (link for node, link in links.items() if node not in self._links[lane]):
                link.end()

    def _is_other(self, node: NodeId) -> bool:
        return node != self._me and not self.registry.identity.has_removed(node)

    def _linked(self) -> Mapping[NodeId, str]:
        """Where those are that have linked themselves to this node."""
        return self._listener.inbound.linked

    def configure(self, configuration: Configuration) -> None:
        """These are the members, for good."""
        self.registry.configure(configuration)
        self._link_to(self.registry.identity.members)
        self._listener.inbound.dismiss(self.admission.is_obsolete)

    def _link(self, node: NodeId, lane: Lane) -> OutboundLink:
        """Only one of both connections tells people that a node is gone."""
        link = OutboundLink(
            node=node,
            lane=lane,
            connect=self._dialer.link,
            bytes_max=QUEUE_BYTES_MAX[lane],
            audit=self._audit,
            log=self._log if lane == "urgent" else lambda _: None,
            renewed=lambda since: self._renew(node, since) if lane == "urgent" else None,
        )
        if self._is_started:
            link.start()
        return link

    def _renew(self, node: NodeId, since: float) -> None:
        """What is urgent notices first that a way was cut, and that it is there again."""
        if (link := self._links["bulk"].get(node)) is not None:
            link.renew(since)

    def start(self) -> None:
        """Begin to dial the others."""
        self._is_started = True
        for link in self._all_links():
            link.start()
        self._sights.start()

    def close(self) -> None:
        """Let go of everything but the listener; for tests, a node just exits."""
        self._is_closed.set()
        if self._sights.is_alive():
            self._sights.join()
        for link in self._all_links():
            link.close()
        self._listener.close()

    def _all_links(self) -> tuple[OutboundLink, ...]:
        return tuple(link for links in self._links.values() for link in links.values())

    def _founded_at(self, address: Address) -> ClusterInfo:
        """Who belongs to the cluster, as another member knows it; raises ClusterError."""
        me = self.admission.me
        stream, reply = dial(address, BootstrapRequest(disk=me.disk, address=me.address, cluster=()), self._tls)
        stream.close()
        if not isinstance(reply, ClusterInfo):
            raise ClusterError(f"{address} does not know it.")
        return reply

    def set_request_handlers(
        self,
        back_up: Callable[[socket.socket, BackupRequest], None],
        welcome: Callable[[socket.socket, InvitedJoinRequest], None],
    ) -> None:
        """Let these take over the connections of those who want a backup, and of those who were invited."""

        def visit(stream: socket.socket, asked: WorkerRequest) -> None:
            if isinstance(asked, BackupRequest):
                back_up(stream, asked)
            else:
                welcome(stream, asked)

        self._listener.inbound.visit = visit

    def refused(self, who: str, reason: str) -> None:
        """Tell people whom this node has refused, and why, each once; on the core's thread."""
        self._listener.inbound.log_refusal(who, reason)

    def linked(self) -> Mapping[NodeId, bool]:
        """Of each other node, whether there is a connection to it; for who watches."""
        return {node: link.is_up for node, link in self._links["urgent"].items()}

    def met(self) -> Mapping[NodeId, PeerInfo]:
        """What the other nodes have said of themselves that there is a connection to, and this one."""
        linked = (self._dialer.met(node) for node, is_up in self.linked().items() if is_up)
        return {NodeId(each.node): each for each in (self.admission.me, *linked) if each is not None}

    def silent(self) -> Collection[NodeId]:
        """Of whom nothing is heard now, neither here nor by those that are heard."""
        unheard = self._router.silent
        return tuple(
            node
            for node, is_up in self.linked().items()
            if (node in unheard if self._dialer.understands(node, RELAY_FEATURE) else not is_up)
        )

    def send(self, message: Outbound, /) -> None:
        """Send a message to a node, or to all others, stamped with the time on the node's logical clock."""
        with self._clock.lock:
            stamp = self._clock.tick()
        self.transmit(message, stamp)

    def transmit(self, message: Outbound, stamp: int) -> None:
        """Send a message that was stamped already; what cannot leave, or wait, is lost."""
        attaches = self._dialer.understands(message.dst, ATTACHMENTS)
        size = long_characters(message) if attaches else 0
        if size > URGENT_BYTES_MAX:
            self._send_large(message, stamp, size)
            return
        payload = framed(message, stamp, attaches=size > 0)
        if not self._fits(payload, message):
            return
        links = self._lane(payload, is_snapshot=isinstance(message, InstallSnapshot))
        if message.dst == NOBODY or self._router.by:
            for node in links if message.dst == NOBODY else (NodeId(message.dst),):
                self._send(links, node, payload)
        elif (link := links.get(NodeId(message.dst))) is not None:
            link.send(frame(payload))

    def _send_large(self, message: Outbound, stamp: int, size: int) -> None:
        """Let the thread of a connection write what is large, so that nobody waits for it."""
        node = NodeId(message.dst)
        by = self._router.by.get(node)

        def write() -> bytes:
            payload = framed(message, stamp)
            if not self._fits(payload, message):
                return b""
            return frame(payload if by is None else wrap_relayed(node, payload))

        link = self._links["bulk"].get(node if by is None else by)
        if link is not None:
            link.send_large(size, write)

    def _fits(self, payload: bytes, message: Outbound) -> bool:
        if len(payload) <= self._frame_bytes_max:
            return True
        self._audit.warning("datagram.unsent", type=message.type, dst=message.dst, error=f"{len(payload)} bytes")
        return False

    def _lane(self, payload: bytes, *, is_snapshot: bool = False) -> Mapping[NodeId, OutboundLink]:
        """The connections for a message: what is large, or has time, delays nothing else."""
        return self._links["urgent" if len(payload) <= URGENT_BYTES_MAX and not is_snapshot else "bulk"]

    def _send(self, links: Mapping[NodeId, OutboundLink], node: NodeId, payload: bytes) -> None:
        """Send a message to a node, or to the one that reaches it."""
        by = self._router.by.get(node)
        link = links.get(node if by is None else by)
        if link is not None:
            link.send(frame(payload if by is None else wrap_relayed(node, payload)))

    def _tell_sights(self) -> None:
        """Tell the others whom this node hears, as long as it runs."""
        while not self._is_closed.wait(REPORT_INTERVAL_S):
            sight = frame(self._router.look(now(), *self.timekeeper.update()))
            for node, link in self._links["urgent"].items():
                if self._dialer.understands(node, RELAY_FEATURE):
                    link.send(sight)

    def look(self) -> bool:
        """Take what has come, up to a bound, and do not wait; whether there was anything."""
        return self._listener.take(0)

    def wait(self) -> bool:
        """Wait until something comes, somebody calls `wake`, or a time limit may have passed."""
        return self._listener.take(SWEEP_S)

    def deliver(self) -> None:
        """Tell the readers what was taken, other nodes first."""
        if payloads := tuple(self._messages()):
            assert self.read is not None, "the core has a reader"
            stamps = tuple(map(stamp_of, payloads))
            self._clock.heard(stamps)
            self.read(Datagrams(payloads=payloads, at=now(), stamps=stamps))
        if events := tuple(self.connections.events):
            assert self.clients is not None, "the clients have a gateway"
            self.connections.events.clear()
            self.clients.tell(Traffic(events=events, at=now()))

    def _messages(self) -> Iterator[bytes]:
        """What was taken for this node; the rest is passed on, or tells whom others hear."""
        for payload in self._listener.inbound.taken:
            if payload.startswith(REPORT_PREFIX):
                if (sight := self._router.take(payload, now())) is not None:
                    self.clocks.heard(sight.node, sight.unix_ms, wall_ms())
                    self.timekeeper.receive(sight.node, sight.unix_ms, sight.cluster_ms)
            elif payload.startswith(RELAY_PREFIX):
                node, message = unwrap_relayed(payload)
                if (link := self._lane(message).get(node)) is not None:
                    link.send(frame(message))
            else:
                yield payload
        self._listener.inbound.taken.clear()

    def _has_come(self, node: NodeId, address: Address) -> None:
        """Who links himself to this node can be reached now, and says where."""
        self._dialer.learn(node, address)
        self.advertised = {**self.advertised, node: str(address)}
        if node not in self._links["urgent"]:
            self._link_to((node,))
        for links in self._links.values():
            links[node].hurry()


def _own_peer_info(identity: Identity, address: Address) -> PeerInfo:
    """What this process says of itself."""
    return PeerInfo(
        features=(ATTACHMENTS, RELAY_FEATURE, MEMBERS),
        release=VERSION,
        knows=NEWEST,
        cluster=identity.cluster,
        node=identity.node,
        disk=identity.disks[identity.node],
        process=secrets.token_hex(8),
        address=str(address),
    )
