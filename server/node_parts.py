"""The parts of a running node that are not actors: its network, its services, and the ports of its actors.

Each part gets what it needs through its constructor. Where two need each other, the first gets a function that looks
the second up; nothing calls those before the node runs.
"""

import socket
import time
from collections.abc import Callable
from typing import Final

from actors.runtime.clock import now
from kvstore.lua.node_supervisor import NodeSupervisor
from kvstore.request_clock import RequestClock
from kvstore.wiring import ServingActors
from messages.consensus import ConnectionClosed, DiskWorking, LinkEvent
from messages.ids import NodeId
from messages.kvstore.gateway import Rerouted, SlowMethodRan
from messages.kvstore.integrity import DigestComputed, IntegrityMessage
from messages.kvstore.store import PeerDisconnected
from messages.members import PeerVersions
from protocol.health.report import Usage
from protocol.net.hello import BackupRequest
from protocol.objects import MethodHost, NoObjects, RecordingHost
from server.admin import MembershipAdmin
from server.backup_service import BackupService
from server.control.messages import Assessed, MachineSample, RequestComparison
from server.lifecycle import Lifecycle
from server.monitoring.core_query import CoreQuery
from server.monitoring.leader_log import LeaderLog
from server.monitoring.methods import MonitoredHost
from server.monitoring.metrics import MetricSources
from server.monitoring.monitor import Monitor, MonitoredRuntime
from server.monitoring.probes import CommitProbe, RequestProbe
from server.monitoring.record import HealthRecord
from server.monitoring.scripts import describe_eviction, describe_script
from server.monitoring.stalled_timers import StalledTimers
from server.monitoring.suspension import SuspendingHost
from server.monitoring.timer_survey import TimerSurvey
from server.node_files import NodeFiles
from server.node_host import NodeHost
from server.node_info import NodeInfo
from server.options import NodeOptions
from server.other_cluster import OtherClusterCheck
from server.password_files import PasswordFiles
from server.peers.callbacks import NetworkCallbacks
from server.peers.identity import Identity, describe_copy
from server.peers.identity_file import IdentityFile
from server.peers.inbound import WorkerRequest
from server.peers.transport import Network
from server.sampler import PeerSampler, Sampler
from server.security.invite_service import invite_handler
from server.wiring import NodeAddresses
from util.latin1 import encodable
from util.log import Log
from util.log_message import LogMessage
from util.version import VERSION

LONG_WRITE_CPU_S: Final = 0.005
"""CPU seconds after which a running log store operation counts as long. While it keeps using CPU, Consensus is told
that the disk is making progress (`DiskWorking`).
"""


class NodeParts:
    """Builds the parts, and passes events between them. `on_removed` is called when a peer reports that removal."""

    def __init__(
        self,
        *,
        identity: Identity,
        options: NodeOptions,
        log: Log,
        listener: socket.socket,
        file: IdentityFile,
        files: NodeFiles,
        lifecycle: Lifecycle,
        on_removed: Callable[[], None],
    ) -> None:
        self._options: Final = options
        self._files: Final = files
        self._last_index_at_start: Final = files.storage.durable_index
        self._lifecycle: Final = lifecycle
        self.to: Final = NodeAddresses()
        self.leaders: Final = LeaderLog(identity.node, log.say)
        self.network: Final[Network] = Network(
            identity=identity,
            address=options.address,
            listener=listener,
            clock=lifecycle.clock,
            audit=lifecycle.audit,
            log=log.say,
            callbacks=self._callbacks(file, on_removed),
            cluster=options.cluster,
            tls=options.tls,
            election_timeout_ms=options.settings.election_timeout_min_ms,
            heartbeat_ms=options.settings.heartbeat_ms,
        )
        self.runtime: Final[MonitoredRuntime] = MonitoredRuntime(
            network=self.network,
            clock=lifecycle.clock,
            fail_stop=lifecycle.fail,
            on_tick=self._on_tick,
            on_stuck=lifecycle.log_stuck,
        )
        self._build_ports_of_store(identity.node, log.say)
        self._build_ports_of_control(log.say)
        self._build_services(identity, log)

    def _callbacks(self, file: IdentityFile, on_removed: Callable[[], None]) -> NetworkCallbacks:
        to = self.to
        return NetworkCallbacks(
            tell_gateway=lambda message: to.gateway.tell(message),
            tell_store=lambda message: to.store.tell(message),
            tell_consensus=lambda message: to.consensus.tell(message),
            leader=lambda: self.leaders.leader,
            on_traffic=lambda traffic: self.requests.tell(traffic),
            is_gateway_busy=lambda: self.runtime.detachable["gateway"].is_detached,
            is_authenticated=lambda connection: self.info.is_authenticated(connection),
            is_multiplexed=lambda connection: self.serving.gateway.sockets.is_multiplexed(connection),
            is_no_evict=lambda connection: self.serving.gateway.sockets.is_no_evict(connection),
            expects_output=lambda connection: self.serving.gateway.sockets.expects_output(connection),
            idle_timeout_s=lambda: self.info.idle_timeout_s(),
            save=file.save,
            join=lambda joiner, is_invited: self.admin.join(
                joiner, self.network.admission.cluster_info, is_invited=is_invited
            ),
            on_request=self._on_request,
            on_removed=on_removed,
            on_copy=self._on_copy,
            on_link_up=self.report_versions,
            on_disconnected=lambda node: to.store.tell(PeerDisconnected(node=node)),
            on_peer_closed=lambda node: to.consensus.tell(ConnectionClosed(peer=node, at=now())),
            on_rerouted=self._on_rerouted,
            on_progress=lambda node: to.consensus.tell(LinkEvent(peer=node, may_have_lost=False, at=now())),
            on_health_report=lambda report: self.host.receive_report(report),
            on_reported=lambda: self.peer_sampler.observe(),
        )

    def _build_ports_of_store(self, me: NodeId, say: Callable[[str], None]) -> None:
        options, recorder, worker = self._options, self._lifecycle.recorder, self._options.objects
        self.requests: RequestProbe = RequestProbe(self.network.connections)
        self.commits: CommitProbe = CommitProbe(self.leaders.record)
        suspending = None if worker is None else SuspendingHost(worker, me, say)
        objects: MethodHost | None = suspending  # the trail records its refusals, which depend on the clock
        if objects is not None and recorder is not None:
            objects = RecordingHost(objects, recorder.did)
        suspended = suspending.suspended if suspending else dict
        self._methods = MonitoredHost(
            objects or NoObjects(me), say, suspended, lambda: self.serving.gateway.slow_threshold_s(), self._on_slow
        )
        self.timers = None if worker is None else TimerSurvey(worker, self.runtime.detachable["store"].submit, say)
        self.stalled_timers = StalledTimers(
            classes=options.classes(),
            has_worker=lambda: self._methods.has_worker,
            cluster_ms=self.network.timekeeper.cluster_ms,
            on_store=self.runtime.detachable["store"].submit,
        )
        self._scripts = NodeSupervisor(
            options.script_time_limit_ms,
            extends=options.extends_scripts,
            clock=now,
            report=lambda run: say(describe_script(run)),
            report_eviction=lambda digest, size: say(describe_eviction(digest, size)),
            address_of=lambda node, number: self.serving.gateway.sockets.address_of(number) if node == me else None,
            record=None if recorder is None else recorder.did,
        )
        self.serving: ServingActors = ServingActors(
            process=self._lifecycle.process,
            connections=self.requests,
            node=lambda: self.info,
            password=options.password,
            serves_stale_reads=options.serves_stale_reads,
            memory_max=options.memory_max,
            script_time_limit_ms=options.script_time_limit_ms,
            scripts=self._scripts,
            objects=self._methods,
            clock=RequestClock(now, None if recorder is None else recorder.did),
            stopwatch=now,
            integrity=self,
        )

    def _build_ports_of_control(self, say: Callable[[str], None]) -> None:
        options, network = self._options, self.network
        self.other_clusters = OtherClusterCheck(options.cluster + options.inviter, self._identity, options.tls)
        self.peer_sampler: PeerSampler = PeerSampler(
            address=options.address,
            master=self.to.master,
            peers=network,
            identity=self._identity,
            configuration=lambda: self.admin.configuration,
            clock=now,
        )
        self.sampler: Sampler = Sampler(
            passwords=self.to.passwords,
            store=self.serving.store,
            gateway=self.serving.gateway,
            peers=self.peer_sampler,
            raft=self.runtime.standing,
            machine=self._sample_machine,
            clock=now,
        )
        self.passwords = PasswordFiles(options.directory, options.read_password, self.sampler)
        self._record = HealthRecord(say, now(), options.settings.wait_scale)
        self.host: NodeHost = NodeHost(
            say=say,
            files=self._files,
            passwords=self.passwords,
            network=network,
            sampler=self.peer_sampler,
            record=self._record,
            health=self.to.health,
        )

    def _build_services(self, identity: Identity, log: Log) -> None:
        options, files, network = self._options, self._files, self.network
        store, gateway = self.serving.store, self.serving.gateway
        core_query = CoreQuery(self.runtime.on_core)
        self.admin: MembershipAdmin = MembershipAdmin(
            lambda message: self.to.consensus.tell(message),
            lambda: store.leads,
            self._identity,
            network.silent,
            network.met,
            log.say,
            lambda: self._assess().cluster,
            self._scrub,
            network.connection_faults,
            admits=lambda password: gateway.users.admits_node(password),
            logins=lambda: gateway.users.node_logins,
            knows_users=lambda: gateway.users.are_known,
            diverged=lambda: files.markers.diverged,
        )
        self._backups = BackupService(
            directory=files.directory,
            storage=files.storage,
            archivers=files.archivers,
            to_archivers=self.to.archivers,
            cluster=identity.cluster,
            node=identity.node,
            store=store,
            gateway=gateway,
            to_gateway=self.to.gateway,
            wait_scale=options.settings.wait_scale,
            core_query=core_query,
            log=log.say,
            disk_bytes=lambda: files.space.data_bytes,
        )
        self.guests = options.hosts(
            lambda joiner: core_query.run(lambda: network.admission.reply(joiner, network.admission.me.disk)),
            self._identity,
        )
        self._welcome = invite_handler(
            self.guests, lambda peer, reason: self.runtime.on_core(lambda: network.refused(peer, reason))
        )
        sources = MetricSources(
            store=store,
            gateway=gateway,
            standing=self.runtime.standing,
            linked=network.linked,
            commits=self.commits,
            requests=self.requests,
            methods=self._methods,
            storage=files.storage,
            space=files.space,
            memory_max=options.memory_max or 0,
            log_lines_dropped=lambda: log.stream.dropped,
            certificate=lambda: None if network.tls is None else network.tls.validity,
            clocks_ahead_ms=network.clocks.ahead_ms,
            priority_transfers_failed=lambda: self.host.latest.priority_transfers_failed if self.host.latest else 0,
            copies_refused=lambda: network.copies.count,
        )
        self.monitor = Monitor(
            sources=sources,
            cluster=lambda: self._assess().cluster,
            node=lambda: self._assess().node,
            record=self._record,
            core_query=core_query,
            build={"version": VERSION, "cluster": identity.cluster, "node": identity.node},
            stuck=lambda: self.runtime.stuck,
        )
        self.info: NodeInfo = NodeInfo(
            options=options,
            store=store,
            gateway=gateway,
            on_loop=self.runtime.detachable["gateway"].call_on_loop,
            network=network,
            administration=self.admin,
            is_down=self.peer_sampler.is_down,
            monitor=self.monitor,
            disk_bytes=lambda: self._files.space.data_bytes,
            assessed=lambda: self.host.latest,
            guests=self.guests,
            say=log.say,
            send_export=self._backups.take_for_export,
        )

    def _identity(self) -> Identity:
        return self.network.registry.identity

    def _assess(self) -> Assessed:
        """Return the verdicts on the present state, for a query on the core thread."""
        self.runtime.deliver("health", self.sampler.sample(is_round=False))
        assert self.host.latest is not None, "the health actor has published no verdict"
        return self.host.latest

    def _sample_machine(self) -> MachineSample:
        storage, space, connections = self._files.storage, self._files.space, self.network.connections
        validity = None if self.network.tls is None else self.network.tls.validity
        is_log_applied = self.serving.store.last_applied >= min(self._last_index_at_start, storage.durable_index)
        return MachineSample(
            durable=storage.durable_index,
            appended_bytes=storage.appended_bytes,
            is_disk_full=storage.is_full,
            disk_waiting_since=storage.waiting_since,
            disk_error=storage.disk_error,
            storage_loss=encodable(storage.loss),
            sync_s=storage.recent_wait_s,
            files=self._files.report(self.serving.store),
            usage=Usage(
                memory_max_bytes=self._options.memory_max or 0,
                disk_data_bytes=space.data_bytes,
                disk_free_bytes=space.free_bytes,
                disk_reserved_bytes=space.reserved_bytes,
                disk_total_bytes=space.total_bytes,
                disk_usage_error=space.error,
                certificate_left_s=None if validity is None else int(validity.expires_at - time.time()),
                certificate_is_due=validity is not None and time.time() >= validity.due_at,
                refused_timers={} if self.timers is None else dict(self.timers.refused),
                stalled_timers=self.stalled_timers.found,
                aborted_scripts=self._scripts.throttle.repeated(now()),
                suspended_methods=self._methods.suspended(),
                reached_client_limit=connections.clients_max if connections.is_at_limit else 0,
            ),
            latencies=self.requests.served_counts(),
            classes=dict(self._options.classes()),
            other_clusters=self.other_clusters.describe(self.info.ancestors() if is_log_applied else None),
            unix_s=time.time(),
        )

    def _scrub(self) -> None:
        """Start a scrub and a comparison (`RAFT SCRUB`). The scrub waits, so that the reply shows it as running."""
        self._files.scrubber.request()
        self.to.integrity.tell(RequestComparison(after=self.serving.store.last_applied, is_awaited=True))
        self.runtime.on_core(self._files.wake_scrubber)

    def tell(self, message: IntegrityMessage, /) -> None:
        """Pass a result of the store to the integrity actor, or to the repair that has asked for it."""
        if isinstance(message, DigestComputed):
            self.to.integrity.tell(message)
        else:
            self._files.scrubber.replies.put(message)

    def report_versions(self) -> None:
        """Tell Consensus the newest data version that each connected peer supports, and who lacks the secret."""
        met = self.network.met()
        versions = tuple((node, each.knows) for node, each in met.items())
        self.to.consensus.tell(
            PeerVersions(versions=versions, without_secret=self.network.without_secret(met), at=now())
        )

    def _on_request(self, stream: socket.socket, request: WorkerRequest) -> None:
        if isinstance(request, BackupRequest):
            self._backups.take(stream, request)
        else:
            self._welcome(stream, request)

    def _on_slow(self, method: SlowMethodRan) -> None:
        """Tell the gateway from outside the store's handler, or replay would expect the store to send the message."""
        self.runtime.on_core(lambda: self.to.gateway.tell(method))

    def _on_rerouted(self, node: NodeId) -> None:
        self.to.gateway.tell(Rerouted(node=node, at=now()))
        self.to.consensus.tell(LinkEvent(peer=node, may_have_lost=True, at=now()))

    def _on_copy(self, original: str) -> None:
        """Mark this directory as a copy, so that it cannot take the original's place later, and exit."""
        self.network.registry.mark_copy(original)
        text = describe_copy(self._options.directory, self._identity())
        self._lifecycle.refuse(LogMessage("error", "node.copy", text, original=original), copy_of=original)

    def _on_tick(self) -> None:
        """Tell the parts that must know when an actor is busy. Runs on the watchdog's thread."""
        runtime, storage = self.runtime, self._files.storage
        at, actors = now(), () if runtime.stuck else runtime.detachable.values()
        used_s = [actor.cpu_s for actor in actors if actor.cpu_s is not None]
        write_s = runtime.watched["log_store"].cpu_s
        if write_s is not None and write_s >= LONG_WRITE_CPU_S and not storage.is_full:
            self.to.consensus.tell(DiskWorking(at=at))
            storage.note_progress(at)
            used_s.append(write_s)
        self.network.activity.tick(max(used_s, default=None), at)
