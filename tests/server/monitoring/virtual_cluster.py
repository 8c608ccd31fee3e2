"""Raft's actors and the health actor in virtual time, with slow links and peers of 0.4.0, which the fuzzer lacks."""

from dataclasses import replace
from random import Random
from types import SimpleNamespace

import msgspec
import structlog

from actors.consensus.status import raft_status
from actors.ports import DiskFullError
from actors.storage import SyncedMemoryStorage
from actors.wiring import Replica
from messages.ids import NOBODY
from messages.members import Configuration, Member
from messages.wire import Outbound
from server.control.health import Health
from server.control.host import Host
from server.control.messages import ControlOptions, MachineSample, PeersSample, ReportReceived, Sampled, StoreSample
from server.monitoring.cluster_health import ClusterHealth
from server.monitoring.report import REPORT_INTERVAL_S, Integrity, NodeReport, Traffic
from server.monitoring.tolerance import pair_of
from server.net.hello import HEALTH, PeerInfo
from server.peers import relay
from server.process import SETTINGS
from server.sampler import routed_links
from tests.actors.cluster import Cluster, Node, NoMonitor
from tests.server.monitoring.views import AMPLE

SILENT = structlog.wrap_logger(None, wrapper_class=structlog.make_filtering_bound_logger(50))


class Disk(SyncedMemoryStorage):
    """Storage on which no sync succeeds from `stalled_at` on."""

    stalled_at = None
    durable_index = 0

    def sync(self) -> None:
        if self.stalled_at is not None:
            raise DiskFullError
        super().sync()
        self.durable_index = self.last_index()


class Monitoring(Host):
    """One node's health actor, and its host."""

    def __init__(self, cluster: "MonitoredCluster", node: Node) -> None:
        self.cluster, self.node = cluster, node
        self.peers = [name for name in cluster.nodes if name != node.name]
        self.router = relay.RelayRouter(node.name, self.peers)
        nobody = SimpleNamespace(tell=lambda _: None)
        self.actor = Health(
            me=node.name,
            settings=SETTINGS,
            options=ControlOptions(started_at=node.now()),
            audit=SILENT,
            host=self,
            **dict.fromkeys(("consensus", "integrity", "archivers"), nobody),
        )
        self.health: ClusterHealth
        self._repeat(relay.REPORT_INTERVAL_S, self._send_reachability)
        self._repeat(REPORT_INTERVAL_S, self._sample)

    def _repeat(self, interval_s: float, do) -> None:
        def run() -> None:
            if not self.node.is_dead:
                if not self.node.is_paused:
                    do()
                self._repeat(interval_s, do)

        self.cluster.at(self.cluster.now + interval_s * self.cluster.random.uniform(1, 1.1), run)

    def _send_reachability(self) -> None:
        report = self.router.update(self.node.now())
        for peer in self.peers:
            to = self.cluster.monitoring[peer]
            self.cluster.carry(self.node.name, peer, lambda to=to: to.router.receive(report, to.node.now()))

    def _sample(self) -> None:
        node, nodes = self.node, self.cluster.nodes
        raft = raft_status(node.consensus, node.now())
        term = node.consensus._core.log.terms.term_at(raft.commit_index)
        store = StoreSample(
            last_term=term, last_applied=raft.commit_index, loaded_index=0, staged_bytes=0, is_comparing=False
        )
        peers = PeersSample(
            configuration=Configuration(members=tuple(Member(node=name) for name in nodes), next=len(nodes)),
            addresses={},
            met={
                name: PeerInfo(cluster="c", node=name, disk="", process="", address="", features=(HEALTH,))
                for name, other in nodes.items()
                if not other.is_dead and (node.name, name) not in self.cluster.cut
            },
            linked=tuple(self.peers),
            silent=tuple(self.router.unreachable),
            links=routed_links(self.router, nodes),
            received_bytes=0,
        )
        machine = MachineSample(
            durable=node.storage.durable_index,
            is_disk_full=False,
            disk_waiting_since=node.storage.stalled_at,
            storage_loss="",
            sync_s=0.0,
            files=Integrity(),
            usage=AMPLE,
            latencies=(),
            classes={},
            other_clusters={},
        )
        parts = {"raft": raft, "store": store, "peers": peers, "machine": machine, "traffic": Traffic()}
        self.actor.on_receive(Sampled(at=node.now(), is_round=True, is_stopping=False, password_refusal="", **parts))

    def publish(self, assessed, *, is_round) -> None:
        self.health = assessed.cluster
        self.cluster.on_health(self.health)

    def send_report(self, report: NodeReport, at) -> None:
        if self.node.name in self.cluster.older:
            report = msgspec.structs.replace(report, links={}, sent_ms=0, echoes_ms={})
        for peer in self.peers:
            self.cluster.route(self.node.name, peer, lambda peer=peer: self.cluster.monitoring[peer].receive(report))

    def receive(self, report: NodeReport) -> None:
        self.actor.on_receive(ReportReceived(report=report, at=self.node.now()))


class MonitoredCluster(Cluster):
    """A cluster with the server's settings. `older` has the nodes whose health reports list no links, as in 0.4.0."""

    def __init__(self, size: int, seed: int) -> None:
        super().__init__(size, seed, replace(SETTINGS, stream_timeout_ms=0))
        self.older: set[str] = set()
        self.round_trips_s: dict[tuple[str, str], float] = {}
        self.on_health = lambda health: None
        self._arrivals: dict[tuple[str, str], float] = {}
        self._jitter = Random(seed)
        self.monitoring = {name: Monitoring(self, node) for name, node in self.nodes.items()}

    def _start(self, seed: int, wiring) -> None:
        self.monitor = NoMonitor()
        for name, node in self.nodes.items():
            node.storage = Disk()
            replica = Replica(
                me=name,
                peers=tuple(peer for peer in self.nodes if peer != name),
                settings=self.settings,
                seed=str(seed),
                audit=SILENT,
                datagrams=node,
                storage=node.storage,
            )
            wiring(node, replica, started_at=node.now())

    def carry(self, sender: str, receiver: str, deliver) -> None:
        """Call `deliver` after the link's delay, in order as on TCP, unless the link is cut or the receiver is dead."""

        def arrive() -> None:
            if self.nodes[receiver].is_paused:
                self.nodes[receiver].when_resumed(arrive)
            elif not self.nodes[receiver].is_dead:
                deliver()

        if (link := (sender, receiver)) not in self.cut:
            delay_s = self.round_trips_s.get(pair_of(*link), 0.0) / 2 + self._jitter.uniform(0.0001, 0.003)
            self._arrivals[link] = max(self._arrivals.get(link, 0.0), self.now + delay_s)
            self.at(self._arrivals[link], arrive)

    def route(self, sender: str, receiver: str, deliver) -> None:
        """Carry a message directly, or through the relay that the sender has chosen."""
        if (via := self.monitoring[sender].router.via.get(receiver)) is None:
            self.carry(sender, receiver, deliver)
        else:
            self.carry(sender, via, lambda: self.carry(via, receiver, deliver))

    def sent(self, node: Node, message: Outbound, datagram: bytes) -> None:
        if message.dst not in self.nodes and message.dst != NOBODY:
            self.to_client(message)
            return
        for name in self.monitoring[node.name].peers if message.dst == NOBODY else (message.dst,):
            self.route(node.name, name, lambda name=name: self.nodes[name].receive(datagram))

    def verdicts(self) -> list[ClusterHealth]:
        """Return the latest assessment of each running node."""
        return [each.health for each in self.monitoring.values() if not each.node.is_dead]
