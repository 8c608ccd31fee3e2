"""A node's periodic work on the core thread. One timer drives all of it, and none of it blocks."""

from collections.abc import Callable
from typing import Final

from actors.runtime.clock import now
from kvstore.keyspace.memory_limit import limit_of
from messages.ids import Instant
from messages.kvstore.gateway import ProgressSampled
from messages.members import ReportProgress, version_of
from messages.timer import TimerFired
from messages.versions import PROVEN_LINKS
from protocol.health.report import REPORT_INTERVAL_S
from server import resources
from server.node_parts import NodeParts
from server.options import NodeOptions
from server.timeouts import TimeoutComparison
from util.log_message import LogMessage

ROUNDS_PER_SECOND: Final = round(1 / REPORT_INTERVAL_S)


class Housekeeping:
    """Samples the node for each health report, and once a second collects garbage and polls the members' progress."""

    def __init__(self, parts: NodeParts, options: NodeOptions, log: Callable[[str], None]) -> None:
        self._parts: Final = parts
        self._options: Final = options
        self._log: Final = log
        self._timer: Final = parts.runtime.timer(self)
        self._timeouts: Final = TimeoutComparison(options.settings)
        self._memory_limit = options.memory_max
        self._rounds = 0

    def run_now(self) -> None:
        """Start the next round at once. While the core thread is blocked, none runs, and so no report is sent."""
        self._parts.runtime.on_core(self._round)

    def tell(self, _message: TimerFired, /) -> None:
        """Take the timer's expiry."""
        self.run_now()

    def _round(self) -> None:
        parts = self._parts
        sample, keyspace = parts.sampler.sample(is_round=True), parts.serving.store.keyspace
        parts.to.health.tell(sample)
        applied, committed = sample.store.last_applied, sample.raft.leader_commit_index
        parts.to.gateway.tell(ProgressSampled(last_applied=applied, leader_commit_index=committed, at=sample.at))
        self._timer.set(Instant(sample.at + REPORT_INTERVAL_S), 0)
        parts.requests.discard_blocked(parts.serving.gateway.sockets.is_blocked)
        if not sample.is_stopping and (latest := parts.host.latest) is not None:
            is_leader = latest.cluster.leader == latest.cluster.node
            parts.stalled_timers.step(keyspace, is_leader=is_leader)
            if parts.timers is not None:
                parts.timers.step(keyspace, is_leader=is_leader)
        if version_of(sample.peers.configuration) < PROVEN_LINKS:  # the leader raises it as soon as it can
            parts.report_versions()
        self._rounds += 1
        if self._rounds % ROUNDS_PER_SECOND == 0:
            self._log_memory_override(limit_of(keyspace, self._options.memory_max))
            self._each_second()

    def _each_second(self) -> None:
        parts = self._parts
        parts.info.sample_rate()
        for warning in self._timeouts.warnings(parts.network.met().values()):
            self._log(warning)
        resources.collect_recent()
        parts.report_versions()
        parts.to.consensus.tell(ReportProgress(at=now()))
        parts.admin.record_moves(parts.network.advertised)

    def _log_memory_override(self, limit: int | None) -> None:
        """Warn once about each limit of the cluster that leaves `--memory` without effect."""
        if self._options.is_memory_given and limit not in {self._options.memory_max, self._memory_limit}:
            text = f"Ignoring --memory: the cluster's limit of {limit:,} bytes applies, until CONFIG SET maxmemory 0."
            self._log(LogMessage("warning", "option.ignored", text, option="memory"))
        self._memory_limit = limit
