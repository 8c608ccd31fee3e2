"""A virtual node's `Host`, and the files that outlast its processes."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from random import Random
from typing import Final

from actors.consensus.actor import Consensus
from actors.consensus.status import RaftStatus, raft_status
from kvstore.wiring import ServingActors
from messages.causes import Cause
from messages.consensus import TransferLeadership
from messages.ids import Instant, LogIndex, NodeId
from messages.kvstore.integrity import DigestComputed, IntegrityMessage
from protocol.archiving.archiver_table import ArchiverTable
from protocol.health.report import REPORT_INTERVAL_S, Integrity, NodeReport, Usage
from server.control.messages import Assessed, ControlOptions, MachineSample, ReportReceived
from server.control.passwords import CHECK_INTERVAL_S
from server.sampler import Sampler
from server.wiring import Control
from simulator.network.actions import Exit
from simulator.virtual.control.host import VirtualHost
from simulator.virtual.control.peers import VirtualPeers
from simulator.virtual.world.node import Node
from simulator.virtual.world.world import World
from storage.files.markers import Markers
from util.exit_codes import MUST_NOT_RUN

_AMPLE: Final = Usage(disk_free_bytes=10**12, disk_total_bytes=10**12)
_EXHAUSTED: Final = Usage(disk_free_bytes=0, disk_total_bytes=10**12)
_WRITE_S: Final = 0.02
_SHUTDOWN_S: Final = 0.7


@dataclass(slots=True, kw_only=True)
class Files:
    """The state of one machine beside its disk's log and snapshot."""

    priority: int
    markers: Markers = field(default_factory=Markers)
    archivers: ArchiverTable = field(default_factory=ArchiverTable)
    copy: str = ""
    """The name of the fault in its data, which changes its digests and comes along with its snapshots; or empty."""
    is_unrepairable: bool = False
    is_diverged: bool = False
    without_space: tuple[float, float] = (0.0, 0.0)
    """The period in which the disk has no free space, but refuses no write, because those fit in allocated blocks."""
    password: bytes | None = None
    half_written: bytes | None = None
    """The content of the password file while it is being replaced. An empty file cannot be read."""
    reset: str | None = None
    """The hash that `reset-password` asks for."""


class ControlledNode(VirtualHost):
    """The surroundings of the control actors in one process. `on_assessed` gets each of its verdicts."""

    def __init__(
        self,
        *,
        world: World,
        node: Node,
        files: Files,
        serving: ServingActors,
        nodes: Mapping[NodeId, ControlledNode],
        links: dict[NodeId, VirtualPeers],
        rng: Random,
        on_assessed: Callable[[ControlledNode, Assessed], None],
    ) -> None:
        assert node.disk is not None, "the control actors need a disk"
        super().__init__(world, node, links, rng)
        self.files: Final = files
        self.disk: Final = node.disk
        self.started_at: Final = world.now
        self.latest: Assessed | None = None
        self.stopping_since: float | None = None
        self._nodes: Final = nodes
        self._on_assessed: Final = on_assessed
        self._full_count = node.disk.full_count
        self._hangs_since: Instant | None = None
        self._sampler: Final = Sampler(
            passwords=self.to.passwords,
            store=serving.store,
            gateway=serving.gateway,
            peers=self.peer_sampler,
            raft=self.raft,
            machine=self._sample_machine,
            clock=node.now,
        )
        options = ControlOptions(
            started_at=node.now(),
            leader_priority=files.priority,
            last_index=self.durable_index,
            differing=tuple(sorted(files.markers.differing)),
            outvoted=tuple(sorted(files.markers.outvoted)),
            diverged=tuple(sorted(files.markers.diverged)),
            archivers=files.archivers,
        )
        self.control: Final = Control(options=options, host=self, to=self.to, clock=node.now)

    def start(self) -> None:
        """Begin the periodic work of a real node's threads and timers, once the actors are wired."""
        self._sampler.check_passwords(self.files.password)
        super().start()
        self._repeat(REPORT_INTERVAL_S, self._sample)
        self._repeat(CHECK_INTERVAL_S, self._read_passwords)

    @property
    def durable_index(self) -> LogIndex:
        """The last entry on the disk."""
        return LogIndex(self.disk.first + len(self.disk.entries) - 1)

    @property
    def is_disk_full(self) -> bool:
        """True if the disk is full, and has refused a write."""
        if not self.disk.is_full:
            self._full_count = self.disk.full_count
        return self.disk.full_count > self._full_count

    def raft(self) -> RaftStatus:
        """Return the status of Consensus."""
        consensus = self.node.actors["consensus"]
        assert isinstance(consensus, Consensus)
        return raft_status(consensus, self.node.now())

    def _sample(self) -> None:
        """Take a periodic sample. Now and then a query overtakes it, as on a real node."""
        periodic = self._sampler.sample(is_round=True)
        if self._rng.random() < 0.9:
            self.to.health.tell(periodic)
            return

        def overtake() -> None:
            self.to.health.tell(self._sampler.sample(is_round=False))
            self.to.health.tell(periodic)

        self.node.later(0.001, overtake)

    def _sample_machine(self) -> MachineSample:
        self._hangs_since = (self._hangs_since or self.node.now()) if self.disk.hangs else None
        fault = "a simulated fault" if self.files.is_unrepairable else ""
        filled_at, freed_at = self.files.without_space
        return MachineSample(
            durable=self.durable_index,
            is_disk_full=self.is_disk_full,
            disk_waiting_since=self._hangs_since,
            storage_loss="",
            sync_s=0.0,
            files=Integrity(damage=fault, failure=fault, is_diverged=self.files.is_diverged),
            usage=_EXHAUSTED if filled_at <= self._world.now < freed_at else _AMPLE,
            latencies=(),
            classes={},
            other_clusters={},
        )

    def _read_passwords(self) -> None:
        files = self.files
        if files.half_written == b"":
            self._sampler.check_passwords(None, error="The password file is empty.", reset=files.reset)
        else:
            self._sampler.check_passwords(files.half_written or files.password, reset=files.reset)

    def stop(self, how: Exit, *, linger_s: float = 0.0) -> None:
        """Shut down as after SIGTERM, and `linger_s` later. The process does not start again."""
        if self.stopping_since is None:
            self.stopping_since = self._world.now
            self.peer_sampler.stop()
            self._sample()
            self.node.consensus.tell(TransferLeadership(at=self.node.now(), cause=Cause.SHUTDOWN))
            self.node.later(_SHUTDOWN_S + linger_s, lambda: self._world.exit(self.name, how))

    def tell(self, message: IntegrityMessage, /) -> None:
        """Pass a digest from the store to the integrity actor."""
        if isinstance(message, DigestComputed):
            self.to.integrity.tell(message)

    # --- the host ----------------------------------------------------------------------------------------------

    def publish(self, assessed: Assessed, *, is_round: bool) -> None:  # noqa: ARG002  # all verdicts must be true
        """Check the verdicts."""
        if assessed is not self.latest:
            self.latest = assessed
            self._on_assessed(self, assessed)

    def send_report(self, report: NodeReport, at: Instant) -> None:  # noqa: ARG002  # for the history
        """Send the report to the peers."""

        def deliver(name: NodeId) -> None:
            peer = self._nodes[name]
            peer.to.health.tell(ReportReceived(report=report, at=peer.node.now()))

        self.peers.broadcast(deliver)

    def save_markers(self, markers: Markers) -> None:
        """Store the markers a little later, unless the process ends first."""

        def write() -> None:
            self.files.markers = markers
            if markers.is_outvoted:
                self.stop(Exit(code=MUST_NOT_RUN, last_words="its data differs from that of the majority"))

        self.node.later(_WRITE_S, write)

    def acknowledge_reset(self, digest: str) -> None:
        """End the request."""
        if self.files.reset == digest:
            self.files.reset = None

    def save_archivers(self, table: ArchiverTable) -> None:
        """Store the table."""
        self.files.archivers = table
