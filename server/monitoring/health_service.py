"""The periodic exchange of health reports between nodes, and the current assessment of the cluster."""

import contextlib
import math
import threading
import time
from collections.abc import Callable, Mapping
from typing import Final, Never

import msgspec
from msgspec.structs import replace

from actors.consensus.changes import member
from actors.consensus.role import Role
from actors.runtime.clock import now
from actors.settings import Settings
from kvstore.keyspace.memory_limit import limit_of
from messages.causes import Cause
from messages.ids import Instant, NodeId
from messages.members import Configuration
from server.backup.archivers import Archivers
from server.backup.coverage import Coverage, best_coverage
from server.monitoring.catch_up import CatchUpEstimator, Progress
from server.monitoring.cluster_health import DISK_TROUBLE, ClusterHealth, ClusterView, assess
from server.monitoring.core_query import CoreQuery
from server.monitoring.elections import ElectionHistory
from server.monitoring.health import NodeChecker, NodeHealth, NodeSample
from server.monitoring.history import History
from server.monitoring.journal import Journal
from server.monitoring.leader_priority import LeaderPriority
from server.monitoring.metrics import MetricSources
from server.monitoring.observer import Observer
from server.monitoring.report import (
    REPORT_INTERVAL_S,
    CatchUp,
    Integrity,
    NodeReport,
    State,
    Traffic,
    Usage,
    decode_report,
)
from server.monitoring.timer_survey import TimerSurvey
from server.peers.round_trip import timestamp_ms
from server.peers.transport import Network
from util.log_message import LogMessage
from util.version import VERSION

PAUSE_S: Final = 2.0
"""Seconds between two reports from which this node counts as paused. After a pause or a start, it gives the others as
long to be heard before it records them as unreachable.
"""


class HealthService:
    """Sends this node's report to its peers, collects theirs, and assesses the cluster.

    Except for `start` and `announce_stop`, its methods must run on the core thread.
    `configuration` returns the members in effect, and `missing` the loss of quorum, if any.
    """

    def __init__(
        self,
        sources: MetricSources,
        core_query: CoreQuery,
        network: Network,
        settings: Settings,
        configuration: Callable[[], Configuration],
        missing: Callable[[], str],
        log: Callable[[str], None],
        leader_priority: int = 0,
        hand_over: Callable[[NodeId], None] = lambda _: None,
    ) -> None:
        self._log: Final = log
        self._leader_priority: Final = leader_priority
        self._hand_over: Final = hand_over
        self._preference: Final = LeaderPriority()
        self._slow_sync_s: Final = settings.election_timeout_min_ms / 2000
        """The duration from which a sync is too slow: an election needs two in a row."""
        self._sources: Final = sources
        self._core_query: Final = core_query
        self._network: Final = network
        self._configuration: Final = configuration
        self._missing: Final = missing
        self._wait_scale: Final = settings.wait_scale
        self._me: Final = network.admission.me
        self._started_at: Final = now()
        self._leader_timeout_s: Final = (settings.election_timeout_max_ms + settings.heartbeat_ms) / 1000
        self._checker: Final = NodeChecker(self._leader_timeout_s, settings.wait_scale)
        self._election_timeout_ms: Final = settings.election_timeout_min_ms
        self._observer: Final = Observer(network.router, settings.wait_scale)
        self._reports: Final = self._observer.reports
        self._catch_up: Final = CatchUpEstimator()
        self.journal: Final = Journal(log)
        self.elections: Final = ElectionHistory(self._me.node, log, self.journal.add_election)
        self.history: Final = History(self._started_at)
        self.console_url = ""
        self.options: dict[str, str] = {}
        """This node's values of the options that should be equal on all nodes."""
        self.classes: Callable[[], Mapping[str, str]] = dict
        """Returns the digests of this node's replicated classes."""
        self.other_clusters: Callable[[], dict[str, str]] = dict
        self.timers: TimerSurvey | None = None
        self.archived_at: Callable[[], Instant | None] = lambda: None
        """Returns the instant up to which an archiver has told this node that it has all writes."""
        self.archivers: Archivers | None = None
        self.integrity: Callable[[], Integrity | None] = lambda: None
        self.on_round: Callable[[ClusterHealth, int], None] = lambda _health, _requests: None
        """Receives each periodic assessment, and the number of client requests at all members so far."""
        self._age_resets = 0
        self._heard_archived_at: float | None = None
        """The latest such instant of any member. It is not passed on, since each hop would make it later."""
        self._is_stopping = False
        self._round_at = math.inf
        self._informed_at = self._started_at + PAUSE_S * settings.wait_scale
        self.disk_outage = ""
        """The cause of an outage in which a disk is full or stalled, or else empty. Any thread may read it."""
        self.leader_commit_index = 0
        """The leader's commit index, as of the latest assessment. Any thread may read it."""

    def start(self) -> None:
        """Start the thread that schedules the reports. While the core thread is blocked, none is sent."""
        threading.Thread(target=self._run, name="health", daemon=True).start()

    def announce_stop(self) -> None:
        """Report from now on that this node is shutting down."""
        self._is_stopping = True
        self._core_query.schedule(self._round)

    def _run(self) -> Never:
        while True:
            with contextlib.suppress(TimeoutError):
                self._core_query.run(self._round)
            time.sleep(REPORT_INTERVAL_S)

    def _round(self) -> None:
        """Send this node's report, and record the changes of the cluster's health."""
        health = self.cluster()
        self.disk_outage = health.reason if any(each.state in DISK_TROUBLE for each in health.members) else ""
        self._network.send_health_report(msgspec.json.encode(self._reports[NodeId(self._me.node)]))
        self._record(health, now())
        self._prefer_leader(health)
        self.on_round(health, sum(each.traffic.requests for each in self._reports.values()))
        self._sources.requests.discard_blocked(self._sources.serving.gateway.stats.is_blocked)
        self._observer.retain({each.node for each in health.members})
        if self.timers is not None and not self._is_stopping:
            self.timers.step(self._sources.serving.store.records.keyspace, is_leader=health.leader == self._me.node)

    def _prefer_leader(self, health: ClusterHealth) -> None:
        if (successor := self._preference.successor(health, self._reports, now())) is not None:
            text = f"Transferring leadership to node {successor.node}, which has a higher --leader-priority."
            self._log(LogMessage("info", "leader.preferred", text, peer=successor.node))
            self._hand_over(NodeId(successor.node))
        elif text := self._preference.announce_backoff(health, now()):
            self.elections.add("postponed", health.term, Cause.PRIORITY, text, now())

    def _record(self, health: ClusterHealth, at: Instant) -> None:
        """Record the health, unless this node has just started or resumed, and cannot know the others' state yet."""
        if at - self._round_at > PAUSE_S * self._wait_scale:
            self.history.record_pause(self._me.node, self._round_at)
            self._informed_at = at + PAUSE_S * self._wait_scale
        elif health.available and all(each.state != State.UNREACHABLE for each in health.members):
            self._informed_at = at
        self._round_at = at
        if at >= self._informed_at:
            self.journal.record(health, at)
            self.history.record(health, at)

    def node(self) -> NodeHealth:
        """Check this node."""
        return self._checker.check(self._sample())

    def cluster(self) -> ClusterHealth:
        """Assess the cluster from a new report of this node, and the latest reports of the others."""
        sample, me = self._sample(), NodeId(self._me.node)
        self.leader_commit_index = sample.raft.leader_commit_index
        self._store(self._own_report(sample), sample.at)
        met, members = self._network.met(), self._configuration().members
        unlinked = {each.node for each in members}.difference(self._network.linked(), [me])  # not committed yet
        silent = unlinked.union(self._network.silent())
        addresses = self._network.registry.identity.members
        observed = [
            replace(each, address=str(addresses.get(each.node, each.address)))
            for each in self._observer.members(members, met, silent, sample.at)
        ]
        archived_at = self._heard_archived_at
        return assess(
            ClusterView(
                cluster=self._me.cluster,
                node=me,
                term=sample.raft.term,
                leader=sample.raft.leader if sample.at - sample.raft.heard_at <= self._leader_timeout_s else None,
                members=observed,
                links=self._observer.links(observed, sample.at),
                has_committed=sample.serves == sample.raft.term,
                election_timeout_ms=self._election_timeout_ms,
                missing=self._missing(),
                wait_scale=self._wait_scale,
                elections=self.elections.latest(sample.at),
                archive_age_s=None if archived_at is None else max(0, round(sample.at - archived_at)),
                archive=self._coverage(sample.at),
            )
        )

    def receive(self, payload: bytes) -> None:
        """Record the encoded health report of a peer."""
        report = decode_report(payload)
        if report is not None and report.node != self._me.node:
            self._store(report, now())
            self.elections.merge(report, now())

    def _store(self, report: NodeReport, at: Instant) -> None:
        node = NodeId(report.node)
        if node in self._reports:
            self.history.count(self._reports[node], self._observer.contact_at[node], report, at)
        self._observer.store(report, at)
        self._store_archive(report, at)

    def _store_archive(self, report: NodeReport, at: Instant) -> None:
        """Merge a report's archivers and its archive's age, unless that age was forgotten since."""
        if self.archivers is not None and report.archivers is not None:
            self.archivers.merge(report.archivers)
            if (resets := self.archivers.table.age_resets) != self._age_resets:
                self._age_resets, self._heard_archived_at = resets, None
            if report.archivers.age_resets < resets:
                return
        if report.archive_age_s is not None:
            archived_at = at - report.archive_age_s
            self._heard_archived_at = max(archived_at, self._heard_archived_at or archived_at)

    def _coverage(self, at: Instant) -> Coverage | None:
        ids = () if self.archivers is None else [each.id for each in self.archivers.table.known]
        contact_at = self._observer.contact_at
        reports = (
            (at - contact_at[node], each.coverages) for node, each in self._reports.items() if node in contact_at
        )
        return best_coverage(reports, ids)

    def _sample(self) -> NodeSample:
        sources, store = self._sources, self._sources.serving.store
        validity, at, raft = sources.certificate(), now(), sources.standing()
        return NodeSample(
            at=at,
            raft=raft,
            dated_commit=self._observer.dated_commit(NodeId(self._me.node), raft.leader),
            serves=store.records.last_term,
            applied=store.last_applied,
            durable=sources.storage.durable_index,
            is_disk_full=sources.storage.is_full,
            disk_waiting_since=sources.storage.waiting_since,
            storage_loss=sources.storage.loss,
            is_damaged=bool(sources.storage.damage or ((found := self.integrity()) and found.tls_fault)),
            is_stopping=self._is_stopping,
            member=member(self._configuration(), NodeId(self._me.node)),
            certificate_left_s=None if validity is None else int(validity.expires_at - time.time()),
        )

    def _estimate_catch_up(self, sample: NodeSample, health: NodeHealth) -> CatchUp | None:
        leader = None if sample.raft.leader is None else self._reports.get(sample.raft.leader)
        if health.state != State.CATCHING_UP or leader is None:
            self._catch_up.reset()
            return None
        progress = Progress(
            at=sample.at,
            received_bytes=self._network.received_bytes,
            applied=sample.applied,
            lag=health.lag,
            snapshot_bytes=self._sources.serving.store.staged_bytes,
        )
        return self._catch_up.estimate(progress, leader.usage.memory_bytes)

    def _own_report(self, sample: NodeSample) -> NodeReport:
        sources, health = self._sources, self._checker.check(sample)
        keyspace, counts = sources.serving.store.records.keyspace, sources.serving.gateway.stats.counts()
        archivers = None if self.archivers is None else self.archivers.table  # before the age, which it may void
        validity, archived_at = sources.certificate(), self.archived_at()
        sync_s, connections = sources.storage.recent_wait_s, self._network.connections
        return NodeReport(
            node=self._me.node,
            process=self._me.process,
            release=VERSION,
            console_url=self.console_url,
            state=health.state,
            term=sample.raft.term,
            is_leader=sample.raft.role is Role.LEADER,
            lag=health.lag,
            lags=dict(sample.raft.lags),
            commit_index=sample.raft.leader_commit_index,
            sent_ms=timestamp_ms(sample.at),
            echoes_ms=self._observer.echoes(sample.at),
            archive_age_s=None if archived_at is None else max(0, math.ceil(sample.at - archived_at)),
            archivers=archivers,
            coverages=() if self.archivers is None else self.archivers.coverages(),
            classes=dict(self.classes()),
            options=self.options,
            password_refusal=sources.serving.gateway.users.refusal_of_own_file,
            other_clusters=self.other_clusters(),
            leader_priority=self._leader_priority,
            slow_sync_ms=round(sync_s * 1000) if sync_s >= self._slow_sync_s else 0,
            links=self._observer.links_of(NodeId(self._me.node)),
            catch_up=self._estimate_catch_up(sample, health),
            elections=self.elections.own(sample.at),
            integrity=self.integrity(),
            usage=Usage(
                keys=keyspace.key_count,
                clients=counts.clients,
                uptime_s=int(sample.at - self._started_at),
                memory_bytes=keyspace.bytes,
                memory_max_bytes=limit_of(keyspace, sources.memory_max) or 0,
                disk_data_bytes=sources.space.data_bytes,
                disk_free_bytes=sources.space.free_bytes,
                disk_total_bytes=sources.space.total_bytes,
                certificate_left_s=sample.certificate_left_s,
                certificate_is_due=validity is not None and time.time() >= validity.due_at,
                failed_timers=sum(each.failed for each in keyspace.timers.values()),
                refused_timers={} if self.timers is None else dict(self.timers.refused),
                suspended_methods=sources.methods.suspended(),
                reached_client_limit=connections.clients_max if connections.is_at_limit else 0,
            ),
            traffic=Traffic(
                requests=counts.answered,
                failed=sum(counts.failed.values()),
                latencies=sources.requests.served_counts(),
            ),
        )
