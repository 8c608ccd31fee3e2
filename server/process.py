"""The node process: wires storage, network and actors together, runs them, and shuts them down."""

import codecs
import contextlib
import os
import queue
import secrets
import signal
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Final, Never, assert_never

from msgspec import UNSET
from structlog.typing import EventDict, FilteringBoundLogger

from actors.runtime.clock import now
from actors.runtime.logical_clock import LogicalClock
from actors.settings import CLUSTER, Settings
from actors.wiring import Replica, wire
from kvstore.connections.auth import hash_of
from kvstore.keyspace.memory_limit import limit_of
from kvstore.lua.runner import TIME_LIMIT_MS
from kvstore.objects import MethodHost, NoObjects, RecordingHost
from kvstore.wiring import DETACHABLE, ServingActors
from messages.address import Address
from messages.causes import Cause
from messages.consensus import ConnectionClosed, ConsensusMessage, DiskWorking, LinkEvent, TransferLeadership
from messages.ids import NodeId
from messages.kvstore.gateway import Rerouted
from messages.kvstore.store import ClusterIdentified, PeerDisconnected
from messages.leadership import AdminMessage, Leadership, LeadershipReported, TransferEnded
from messages.members import (
    ChangeStatus,
    ConfigurationChanged,
    InitialConfiguration,
    PeerVersions,
    ProgressReported,
    ReportProgress,
    is_removed,
    version_of,
)
from messages.versions import NEWEST
from recording import Recorder, source_digest, wire_recorded
from server import resources
from server.admin import MembershipAdmin
from server.backup.archivers import LOG_BYTES_DEFAULT, Archivers
from server.backup_service import BackupService
from server.failover_service import FailoverService
from server.integrity_service import IntegrityService
from server.log import Log
from server.monitoring.core_query import CoreQuery
from server.monitoring.disk_usage import DiskUsage
from server.monitoring.health_service import HealthService
from server.monitoring.methods import MonitoredHost
from server.monitoring.metrics import MetricSources
from server.monitoring.monitor import Monitor, MonitoredRuntime
from server.monitoring.monitored_storage import TimedStorage
from server.monitoring.probes import CommitProbe, RequestProbe
from server.monitoring.shared_options import shared_options
from server.monitoring.suspension import SuspendingHost
from server.monitoring.timer_survey import TimerSurvey
from server.net.address import HostPort
from server.net.errors import ClusterError
from server.net.hello import (
    ELECTION_TIMEOUT_MS,
    HEARTBEAT_MS,
    BackupRequest,
    InvitedJoinRequest,
)
from server.net.tls import Tls
from server.node_info import NodeInfo
from server.other_cluster import OtherClusterCheck
from server.peers.callbacks import NetworkCallbacks
from server.peers.identity import FILE as IDENTITY_FILE
from server.peers.identity import Identity, IdentityFile, describe_copy
from server.peers.inbound import WorkerRequest
from server.peers.transport import TCP, Network
from server.security.invite_service import InviteService, InviteServiceFactory, NoInviteService, invite_handler
from server.security.password_service import PasswordService
from server.timeouts import TimeoutComparison
from storage import ClockBound
from trail import Level, Opening, Rotation, Trail, audit_log
from trail.format import DISK
from trail.levels import needs_deliveries
from util.log_message import LogMessage
from util.threads import stop_on_thread_failure
from util.version import VERSION

if TYPE_CHECKING:
    from server.metrics_endpoint import MetricsEndpoint

_IS_NOHUP: Final = signal.getsignal(signal.SIGHUP) == signal.SIG_IGN
STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT, *(() if _IS_NOHUP else (signal.SIGHUP,)))
"""Signals that stop the node. They are blocked before any thread starts, so that only the main thread receives them."""

SETTINGS: Final = replace(
    CLUSTER,
    election_timeout_min_ms=ELECTION_TIMEOUT_MS,
    election_timeout_max_ms=900,
    heartbeat_ms=HEARTBEAT_MS,
    tie_break=1,
    fast_failover=1,
    leader_notices=1,
    lease_reads=0,
    lease_max_ms=ELECTION_TIMEOUT_MS,
    start_wait_ms=0,
    start_wait_per_peer_ms=0,
    stream_timeout_ms=1000,
    hedge_ms=10,
    batch_wait_ms=1,
    batch_bytes=500_000,
    snapshot_entries=2_000,
    snapshot_bytes=4_000_000,
    snapshot_records=2_000,
    snapshot_margin_bytes=256_000_000,
    snapshot_lag_bytes=8_000_000,
    snapshot_part_bytes=250_000,
    snapshot_pause_ms=1,
)
"""The server's Raft settings: the `cluster` profile, adapted to TCP and to machines that are occasionally
overloaded.
"""

RESTORED_AT_ONCE: Final = 10_000
"""Maximum number of records or entries in one message at a restart. The keyspace loads long runs of records faster."""

TRAIL_FLUSH_S: Final = 0.2
"""Maximum time in seconds that an exiting node waits for its audit trail to be flushed."""

TRANSFER_TIMEOUT_S: Final = 1.5
"""Maximum time in seconds that a stopping leader waits for the leadership transfer."""

DRAIN_REPLIES_S: Final = 0.1
"""Seconds that a stopping node stays up after the transfer, to relay the new leader's replies to in-flight requests."""

STOP_ACTORS_S: Final = 0.1
"""Maximum wait in seconds for the actors to stop. Raft tolerates a crash, so the node may exit without that."""

GIL_SWITCH_S: Final = 0.0005
"""The interpreter's thread switch interval in seconds, instead of the default 5 ms. The log store's thread needs the
GIL a dozen times per transaction, and would delay every write while the core thread applies large entries.
"""

LONG_WRITE_CPU_S: Final = 0.005
"""CPU seconds after which a running log store operation counts as long. While it keeps using CPU, Consensus is told
that the disk is making progress (`DiskWorking`).
"""

HOUSEKEEPING_S: Final = 1.0
"""Interval in seconds of the periodic work: garbage collection, and polling the members' progress."""

RECLAIM_PAUSE_FACTOR: Final = 4
"""The pause after a step that returns disk space, as a multiple of the step's duration."""

PER_REQUEST_EVENTS: Final = frozenset({"entry.committed", "append.rejected", "append.goes_along", "datagram.rejected"})
"""Audit events that can occur once per request; they are written only with `--trail full`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeOptions:
    """Options of a node that already belongs to a cluster, derived from the command line."""

    directory: Path
    address: HostPort
    trail: Level
    """Audit trail level: `events` omits per-request events; `full` records everything."""
    password: bytes | None
    memory_max: int | None
    is_memory_given: bool = False
    """True if `memory_max` is from `--memory`, and not the default."""
    cluster: tuple[HostPort, ...] = ()
    """Fallback addresses for peers that have moved."""
    read_password: Callable[[], bytes | None]
    """A function that reads the password file again; it raises ClusterError."""
    auto_replace: bool = False
    tls: Tls | None = None
    metrics: "MetricsEndpoint | None" = None
    settings: Settings = SETTINGS
    script_time_limit_ms: int = TIME_LIMIT_MS
    leader_priority: int = 0
    archive_log_bytes: int = LOG_BYTES_DEFAULT
    objects: MethodHost | None = None
    classes: Callable[[], Mapping[str, str]] = dict
    """A function that returns the digest of each replicated class's code, by class name."""
    hosts: InviteServiceFactory = lambda _join, _identity: NoInviteService()
    """Factory of the invitation service; the default refuses all invitations."""


def _request_stop() -> None:
    os.kill(os.getpid(), signal.SIGTERM)


class _ElectionObserver:
    """Passes the outcomes of elections and transfers from Consensus to the monitor, which is built after it."""

    def __init__(self, info: NodeInfo) -> None:
        self._info: Final = info

    def tell(self, message: LeadershipReported, /) -> None:
        """Record and log an outcome. Runs on the core thread."""
        self._info.monitor.health.elections.record(message, now())


class NodeServer:
    """A running node. It exits on SIGTERM or SIGINT, and on any unexpected error, after logging it (fail-stop).

    `listener` is its listening socket, and `file` stores its identity after the members have changed.
    """

    def __init__(
        self,
        identity: Identity,
        options: NodeOptions,
        log: Log,
        listener: socket.socket,
        file: IdentityFile,
    ) -> None:
        if identity.copy_of:
            raise ClusterError(describe_copy(options.directory, identity))
        self._socket: Final = listener
        self._save: Final = file.save
        self._log: Final = log
        self._identity: Final = identity
        self._options: Final = options
        self._seed: Final = secrets.token_hex(8)
        self._process: Final = f"{identity.node}.{secrets.token_hex(4)}"
        self._peers: Final = tuple(node for node in identity.members if node != identity.node)
        self._storage: Final = TimedStorage.open(
            options.directory,
            me=identity.node,
            cluster=self._peers,
            version=version_of(identity.last_configuration),
            preloads=True,
        )
        self._storage.watch_files([options.directory / IDENTITY_FILE], log.say)
        self._integrity: Final = IntegrityService(
            self._storage, options.directory / identity.node, file, options.tls, log.say, _request_stop
        )
        self._archivers: Final = Archivers(
            options.directory / identity.node,
            identity.cluster,
            self._storage.retention,
            options.archive_log_bytes,
            self._log.say,
        )
        if self._archivers.table.known:  # a full trail would copy all retained entries, and load them into memory
            self._storage.begin_retention(hides_compacted=options.trail == "full")
        bound = ClockBound(options.directory / identity.node)
        self._clock: Final = LogicalClock(max(time.time_ns() // 1000, bound.value), bound.reserve)
        self._trail: Final = self._open_trail()
        self._audit: Final = audit_log(
            self._write,
            node=identity.node,
            clock=now,
            logical_clock=lambda: self._clock.value,
            level=options.trail,
            omitted=() if options.trail == "full" else PER_REQUEST_EVENTS,
            show=self._show,
        )
        self._failing: Final = threading.Lock()
        self._info: Final = NodeInfo(identity, options.address, options.memory_max, options.settings)
        self._info.say = log.say
        self._consensus: Address[ConsensusMessage]
        self._handed_over: Final[queue.SimpleQueue[TransferEnded]] = queue.SimpleQueue()
        self._network: Network
        self._administration: MembershipAdmin
        self._guests: InviteService
        self._welcome: Callable[[socket.socket, InvitedJoinRequest], None]
        self._backups: BackupService
        self._failover: FailoverService
        self._requests: RequestProbe
        self._is_removed = False
        self._last_elected: tuple[int, str] | None = None
        self._has_leader = False
        self._memory_limit = options.memory_max

    def _open_trail(self) -> Trail | None:
        if self._options.trail == "off":
            return None
        password = self._options.password if self._options.trail == "full" else None
        opening = Opening(
            node=self._identity.node,
            peers=self._peers,
            settings=self._options.settings,
            seed=self._seed,
            storage=DISK,
            level=self._options.trail,
            version=VERSION,
            code=source_digest(),
            script_time_limit_ms=self._options.script_time_limit_ms,
            memory_max=UNSET if self._options.memory_max is None else self._options.memory_max,
            password_hash=UNSET if password is None else hash_of(password),
            process=self._process,
        )
        rotation = Rotation(parts_max=0 if self._options.trail == "full" else 8)
        return Trail(self._options.directory / "trail", opening, rotation=rotation, clock=now)

    def _write(self, record: EventDict) -> None:
        if self._trail is not None:
            self._trail.write(record)

    def _show(self, line: str) -> None:
        self._log.say(LogMessage("info", "trail.record", line))

    def run(self) -> Never:
        """Serve until a stop signal arrives or any thread fails, then exit the process."""
        stop_on_thread_failure(self.fail)
        intake = self._network = self._build_network()
        runtime = MonitoredRuntime(
            bound=intake.listener,
            clock=self._clock,
            fail_stop=self.fail,
            intake=intake,
            detachable=DETACHABLE,
            watched=("log_store",),
        )
        self._wire(runtime, intake)
        self._wire_watchdog(runtime, intake)
        self.audit.info("node.started", version=VERSION, port=self._options.address.port)
        self._info.serving.to_store.tell(ClusterIdentified(cluster=self._identity.cluster))
        self._integrity.start(self._info.serving, self._consensus, self.audit)
        PasswordService(
            node=self._identity.node,
            directory=self._options.directory,
            password=self._options.password,
            read=self._options.read_password,
            users=self._info.serving.gateway.users,
            gateway=self._info.serving.to_gateway,
            log=self._log.say,
        ).start()
        others = OtherClusterCheck(self._options.cluster, lambda: intake.registry.identity, self._options.tls)
        others.start()
        self._info.monitor.health.other_clusters = lambda: others.found
        intake.timekeeper.update()  # before any request can arrive
        failover = self._failover = FailoverService(
            self._options.address,
            intake,
            self._info.serving,
            self._administration.missing,
            self._options.settings.wait_scale,
        )
        failover.update()
        codecs.lookup("latin-1")  # or the first connection imports the codec, which needs a free file descriptor
        resources.tune_gc()
        sys.setswitchinterval(GIL_SWITCH_S)
        runtime.run()
        intake.start()
        self._info.monitor.health.start()
        if (endpoint := self._options.metrics) is not None:
            self._info.monitor.health.console_url = endpoint.url(self._options.address)
            endpoint.attach(self._info.monitor, intake, self._info.serving.gateway.users)
        threading.Thread(target=self._housekeeping, args=(runtime,), name="time of day", daemon=True).start()
        threading.Thread(target=self._reclaim_space, name="vacuum", daemon=True).start()
        threading.Thread(target=self._archivers.run, name="archivers", daemon=True).start()
        ended = signal.sigwait(STOP_SIGNALS)  # not sigtimedwait: it reports a spurious signal after SIGSTOP and SIGCONT
        name = signal.Signals(ended).name
        if self._integrity.is_outvoted:
            self._integrity.save()  # before the transfer, during which the node might be killed
        elif not self._is_removed:
            self._log.say(LogMessage("info", "node.stopping", f"Received {name}, shutting down.", signal=name))
        self._info.monitor.health.announce_stop()
        failover.announce_stop()
        self._transfer_leadership()
        failover.drain()
        self._integrity.finish()
        runtime.stop(STOP_ACTORS_S)
        self.audit.info("node.stopped", signal=name)
        with self._failing:  # a failure in progress exits first, with its own code
            self._exit(2 if self._integrity.is_outvoted else 0)  # after code 2, systemd does not restart the node

    def _build_network(self) -> Network:
        """Build the transport. Most receivers of its callbacks are built later, so each is looked up when called."""
        info, settings = self._info, self._options.settings
        callbacks = NetworkCallbacks(
            tell_gateway=lambda message: info.serving.to_gateway.tell(message),  # noqa: PLW0108  # built later
            tell_store=lambda message: info.serving.to_store.tell(message),  # noqa: PLW0108  # built later
            tell_consensus=lambda message: self._consensus.tell(message),  # noqa: PLW0108  # built later
            on_traffic=lambda traffic: self._requests.tell(traffic),  # noqa: PLW0108  # built later
            is_gateway_busy=lambda: info.gateway is not None and info.gateway.is_detached,
            is_authenticated=info.is_authenticated,
            is_multiplexed=info.is_multiplexed,
            is_no_evict=info.is_no_evict,
            save=self._save_identity,
            join=lambda joiner: self._administration.join(joiner, self._network.admission.cluster_info),
            on_request=self._on_request,
            on_removed=self._on_removed,
            on_copy=self._on_copy,
            on_link_up=self._report_versions,  # or a new cluster would briefly refuse newer commands
            on_disconnected=lambda node: info.serving.to_store.tell(PeerDisconnected(node=node)),
            on_peer_closed=lambda node: self._consensus.tell(ConnectionClosed(peer=node, at=now())),
            on_rerouted=self._on_rerouted,
            on_progress=lambda node: self._consensus.tell(LinkEvent(peer=node, may_have_lost=False, at=now())),
            on_health_report=lambda report: info.monitor.health.receive(report),  # noqa: PLW0108  # built later
            on_reported=lambda: self._failover.update(),  # noqa: PLW0108  # built later
        )
        return Network(
            identity=self._identity,
            address=self._options.address,
            listener=self._socket,
            clock=self._clock,
            audit=self.audit,
            log=self._log.say,
            callbacks=callbacks,
            cluster=self._options.cluster,
            tls=self._options.tls,
            election_timeout_ms=settings.election_timeout_min_ms,
            heartbeat_ms=settings.heartbeat_ms,
        )

    def tell(self, message: AdminMessage, /) -> None:
        """Handle a notification from Consensus: the result of a leadership transfer or of a membership request, a new
        configuration, or the members' replication progress.
        """
        match message:
            case TransferEnded():
                self._handed_over.put(message)
            case ConfigurationChanged():
                self._configured(message)
            case ChangeStatus():
                self._administration.on_ruling(message)
            case ProgressReported():
                self._administration.surveyed = message
            case _:
                assert_never(message)

    def _configured(self, message: ConfigurationChanged) -> None:
        configuration = message.configuration
        self._administration.configure(configuration)
        self._network.timekeeper.configure(configuration)
        if not message.is_committed:
            return
        if all(member.node != self._identity.node for member in configuration.members):
            if is_removed(configuration, self._identity.node):
                self._on_removed()
            return
        self._network.configure(configuration)
        self._network.admission.features.retain([member.node for member in configuration.members])
        self._info.identity = self._network.registry.identity

    def _on_request(self, stream: socket.socket, request: WorkerRequest) -> None:
        if isinstance(request, BackupRequest):
            self._backups.take(stream, request)
        else:
            self._welcome(stream, request)

    def _on_removed(self) -> None:
        """Log once that this node was removed from the cluster, and shut down. Its directory cannot be used again."""
        if not self._is_removed:
            self._is_removed = True
            self._guests.leave()
            text = (
                f"Node {self._identity.node} was removed from the cluster and is shutting down. To rejoin, delete "
                f"{self._options.directory} and start the node with --auto-replace, --join or an invitation."
            )
            if self._options.auto_replace and self._last_elected is None:
                with self._failing:  # a container restarts after any exit, and code 0 would look like a success
                    self._log.say(LogMessage("error", "node.removed", text))
                    self.audit.error("node.stopped", reason="removed")
                    self._exit(2)
            self._log.say(LogMessage("warning", "node.removed", text))
            _request_stop()

    def _on_copy(self, original: str) -> None:
        """Mark this directory as a copy, so that it cannot take the original's place later, and exit with code 2."""
        with self._failing:
            self._network.registry.mark_copy(original)
            text = describe_copy(self._options.directory, self._network.registry.identity)
            self._log.say(LogMessage("error", "node.copy", text, original=original))
            self.audit.error("node.stopped", copy_of=original)
            self._exit(2)

    def _on_leadership(self, message: Leadership) -> None:
        self._network.activity.leader = message.leader
        self._log_leadership(message)

    def _log_stuck(self, reason: str) -> None:
        """Log that the node has stopped taking part in the cluster for `reason`, or has resumed if that is empty."""
        if reason:
            self.audit.error("node.stuck", reason=reason)
            text = f"This node stops taking part in the cluster: {reason}. Restart it if this lasts."
            self._log.say(LogMessage("error", "node.stuck", text, reason=reason))
        else:
            self.audit.info("node.resumed")
            self._log.say(LogMessage("info", "node.resumed", "This node takes part in the cluster again."))

    def _log_leadership(self, message: Leadership) -> None:
        """Log each new leader, and the loss of a known one."""
        term, leader = message.term, message.leader
        if leader is not None:
            text = (
                f"Node {leader}{' (this node)' if leader == self._identity.node else ''} became leader in term {term}."
            )
            if (term, leader) != self._last_elected:
                self._log.say(LogMessage("info", "leader.elected", text, leader=leader, term=term))
            elif not self._has_leader:
                text = f"Node {leader} is still leader in term {term}."
                self._log.say(LogMessage("info", "leader.found", text, leader=leader, term=term))
            self._last_elected = term, leader
        elif self._has_leader:
            self._log.say(LogMessage("warning", "leader.lost", f"No known leader in term {term}.", term=term))
        self._has_leader = leader is not None

    def _transfer_leadership(self) -> None:
        """Transfer leadership before stopping (thesis §3.10), and leave time to reply to in-flight requests."""
        while not self._handed_over.empty():
            self._handed_over.get()  # discard the results of earlier transfers
        self._consensus.tell(TransferLeadership(at=now(), cause=Cause.SHUTDOWN))
        scale = self._options.settings.wait_scale
        with contextlib.suppress(queue.Empty):
            self._handed_over.get(timeout=TRANSFER_TIMEOUT_S * scale)
        time.sleep(DRAIN_REPLIES_S * scale)

    @property
    def audit(self) -> FilteringBoundLogger:
        """The audit logger for events of the process itself, as opposed to those of its actors."""
        return self._audit.bind(actor="node")

    def _save_identity(self, identity: Identity) -> None:
        """Persist the identity, and update the one that `INFO` reports, after a member's address has changed."""
        self._save(identity)
        self._info.identity = identity

    def _housekeeping(self, runtime: MonitoredRuntime) -> Never:
        timeouts, heap = TimeoutComparison(self._options.settings), resources.HeapTrimmer()
        while True:
            time.sleep(HOUSEKEEPING_S)
            self._info.sample_rate()
            for warning in timeouts.warnings(self._network.met().values()):
                self._log.say(warning)
            self._log_memory_override()
            runtime.on_core(resources.collect_recent)
            heap.check()
            self._report_versions()
            self._consensus.tell(ReportProgress(at=now()))
            self._administration.record_moves(self._network.advertised)

    def _log_memory_override(self) -> None:
        """Warn once about each limit of the cluster that leaves `--memory` without effect."""
        own = self._options.memory_max
        limit = limit_of(self._info.serving.store.records.keyspace, own)
        if self._options.is_memory_given and limit not in {own, self._memory_limit}:
            text = f"Ignoring --memory: the cluster's limit of {limit:,} bytes applies, until CONFIG SET maxmemory 0."
            self._log.say(LogMessage("warning", "option.ignored", text, option="memory"))
        self._memory_limit = limit

    def _report_versions(self) -> None:
        """Tell Consensus the newest data version that each connected peer supports."""
        versions = tuple((node, each.knows) for node, each in self._network.met().items())
        self._consensus.tell(PeerVersions(versions=versions, at=now()))

    def _reclaim_space(self) -> Never:
        """Return unused disk space in short steps, with pauses that leave the disk to writes most of the time."""
        while True:
            began = now()
            self._integrity.save()
            has_more = self._storage.reclaim_space()
            time.sleep(min(RECLAIM_PAUSE_FACTOR * (now() - began), HOUSEKEEPING_S) if has_more else HOUSEKEEPING_S)

    def _wire(self, runtime: MonitoredRuntime, network: Network) -> None:
        """Build and connect the actors; with `--trail full`, wrap them so that every message is recorded."""
        requests, commits = RequestProbe(network.connections), CommitProbe(self._on_leadership)
        recorder, worker = None, self._options.objects
        suspending = None if worker is None else SuspendingHost(worker, self._identity.node, self._log.say)
        objects: MethodHost | None = suspending  # the trail records its refusals, which depend on the clock
        if needs_deliveries(self._options.trail, os.environ):
            sink = self._trail if self._options.trail == "full" else None
            recorder = Recorder(sink, node=self._identity.node, clock=now, logical_clock=self._clock, show=self._show)
            objects = objects and RecordingHost(objects, recorder.did)
        suspended = suspending.suspended if suspending else dict
        methods = MonitoredHost(objects or NoObjects(self._identity.node), self._log.say, suspended)
        self._info.serving = serving = ServingActors(
            process=self._process,
            connections=requests,
            node=self._info,
            password=self._options.password,
            memory_max=self._options.memory_max,
            script_time_limit_ms=self._options.script_time_limit_ms,
            objects=methods,
            stopwatch=now,
            integrity=self._integrity,
        )
        application = commits.around(serving)
        replica = Replica(
            me=self._identity.node,
            peers=self._peers,
            settings=self._options.settings,
            seed=self._seed,
            audit=self._audit,
            datagrams=network,
            storage=self._storage,
            restored=(
                InitialConfiguration(configuration=self._identity.last_configuration, knows=NEWEST),
                *self._storage.restored(RESTORED_AT_ONCE, whole_log=self._options.trail == "full"),
            ),
            storage_waits=True,
            framing=TCP,
            superior=self,
            observer=_ElectionObserver(self._info),
        )
        if recorder is not None:
            self._consensus = wire_recorded(
                runtime, replica, network, recorder, started_at=now(), application=application
            )
        else:
            self._consensus = wire(runtime, replica, started_at=now(), application=application)
        self._administration = self._info.administration = MembershipAdmin(
            self._consensus.tell,
            lambda: serving.store.leads,
            lambda: network.registry.identity,
            network.silent,
            network.met,
            self._log.say,
        )
        self._info.network = network
        self._requests = requests.to(serving.to_gateway, serving.gateway.stats.multiplexed)
        network.connections.idle_timeout_s = self._info.idle_timeout_s
        network.connections.expects_output = serving.gateway.stats.expects_output
        methods.slow_log = serving.gateway.slow_log
        sources = MetricSources(
            serving=serving,
            standing=runtime.standing,
            linked=network.linked,
            commits=commits,
            requests=requests,
            methods=methods,
            storage=self._storage,
            space=DiskUsage(self._options.directory / self._identity.node, self._storage.check),
            memory_max=self._options.memory_max or 0,
            log_lines_dropped=lambda: self._log.stream.dropped,
            certificate=lambda: None if network.tls is None else network.tls.validity,
            clocks_ahead_ms=network.clocks.ahead_ms,
            priority_transfers_failed=lambda: self._info.monitor.health.elections.priority_transfers_failed,
            copies_refused=lambda: network.copies.count,
        )
        self._wire_services(sources, runtime, network)

    def _on_rerouted(self, node: NodeId) -> None:
        self._info.serving.to_gateway.tell(Rerouted(node=node, at=now()))
        self._consensus.tell(LinkEvent(peer=node, may_have_lost=True, at=now()))

    def _wire_watchdog(self, runtime: MonitoredRuntime, network: Network) -> None:
        """Connect the components that must know when the store or the gateway is busy or stuck."""
        self._info.gateway = runtime.detachable["gateway"]
        log_store = runtime.watched["log_store"]

        def on_tick() -> None:
            at, actors = now(), () if runtime.stuck else runtime.detachable.values()
            used_s = [actor.cpu_s for actor in actors if actor.cpu_s is not None]
            if log_store.cpu_s is not None and log_store.cpu_s >= LONG_WRITE_CPU_S and not self._storage.is_full:
                self._consensus.tell(DiskWorking(at=at))
                self._storage.note_progress(at)
                used_s.append(log_store.cpu_s)
            network.activity.tick(max(used_s, default=None), at)

        runtime.on_tick, runtime.on_stuck = on_tick, self._log_stuck

    def _wire_services(self, sources: MetricSources, runtime: MonitoredRuntime, network: Network) -> None:
        """Set up the backup, invitation and monitoring services."""
        core_query = CoreQuery(runtime.on_core)

        def refused(peer: str, reason: str) -> None:
            runtime.on_core(lambda: network.refused(peer, reason))

        backups = self._backups = BackupService(
            directory=self._options.directory / self._identity.node,
            storage=self._storage,
            archivers=self._archivers,
            cluster=self._identity.cluster,
            node=self._identity.node,
            serving=sources.serving,
            core_query=core_query,
            log=self._log.say,
            disk_bytes=lambda: sources.space.data_bytes,
        )
        self._info.guests = self._guests = self._options.hosts(
            lambda joiner: core_query.run(lambda: network.admission.reply(joiner)), lambda: network.registry.identity
        )
        self._info.send_export = backups.take_for_export
        self._welcome = invite_handler(self._guests, refused)
        build = {"version": VERSION, "cluster": self._identity.cluster, "node": self._identity.node}
        admin = self._administration
        health = HealthService(
            sources,
            core_query,
            network,
            self._options.settings,
            lambda: admin.configuration,
            admin.missing,
            self._log.say,
            self._options.leader_priority,
            lambda node: self._consensus.tell(TransferLeadership(at=now(), to=node, cause=Cause.PRIORITY)),
        )
        admin.health, admin.scrub = health.cluster, self._integrity.request
        health.integrity, health.on_round = self._integrity.report, self._integrity.on_health
        options = self._options
        health.classes = options.classes
        if options.objects is not None:
            health.timers = TimerSurvey(options.objects, runtime.detachable["store"].submit, self._log.say)
        health.options = shared_options(options.settings, options.script_time_limit_ms, options.archive_log_bytes)
        health.archived_at, health.archivers = backups.archived_at, self._archivers
        self._info.monitor = Monitor(sources, health, core_query, build, lambda: runtime.stuck)

    def fail(self, error: BaseException) -> None:
        """Log `error` and exit with code 1: continuing after an unexpected exception could violate Raft's
        guarantees.
        """
        if not self._failing.acquire(blocking=False):
            return
        try:
            self._log.failure(error)
            self.audit.critical("node.failed", error=repr(error), traceback="".join(traceback.format_exception(error)))
        finally:
            self._exit(1)

    def _exit(self, code: int) -> Never:
        try:
            if self._trail is not None:
                self._trail.close(within_s=TRAIL_FLUSH_S)
            self._log.stream.drain()
        finally:
            os._exit(code)
