"""Which figures a node has, in numbers, each with a name in the manner of etcd's and a sentence of what it is."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

from actors.consensus.role import Role
from actors.consensus.status import RaftStatus
from kvstore.keyspace.records import DATABASES
from kvstore.wiring import ServingActors
from messages.ids import NodeId
from server.monitoring.disk_usage import DiskUsage
from server.monitoring.histogram import Histogram
from server.monitoring.probes import CommitProbe, RequestProbe, TimedStorage

PREFIX: Final = "typed_raft_"
"""What the names begin with, where they meet those of other programs."""

Value: TypeAlias = float | Histogram | Mapping[str, float] | Mapping[NodeId, float]
"""One number, many durations, or a number for each of several things."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeMetric:
    """One of them; a `counter` only grows while the process runs. `label` says what the names in a mapping are."""

    name: str
    help: str
    value: Value
    kind: Literal["gauge", "counter"] = "gauge"
    label: str = ""

    @property
    def full_name(self) -> str:
        """As Prometheus has it, behind the program's name."""
        return f"{self.name}_total" if self.kind == "counter" else self.name


@dataclass(frozen=True, slots=True, kw_only=True)
class MetricSources:
    """The parts of a running node that can be looked at, on the core's thread."""

    serving: ServingActors
    standing: Callable[[], RaftStatus]
    linked: Callable[[], Mapping[NodeId, bool]]
    """Of each other node, whether there is a connection to it."""
    commits: CommitProbe
    requests: RequestProbe
    storage: TimedStorage
    space: DiskUsage
    memory_max: int
    log_lines_dropped: Callable[[], int] = lambda: 0


def collect_metrics(sources: MetricSources) -> tuple[NodeMetric, ...]:
    """All of them, as they are now."""
    dropped = NodeMetric(
        name="server_log_lines_dropped",
        help="Log lines dropped because stderr was full or closed",
        value=sources.log_lines_dropped(),
        kind="counter",
    )
    return (*_of_consensus(sources), dropped, *_of_clients(sources), *_of_storage(sources))


def _of_consensus(sources: MetricSources) -> tuple[NodeMetric, ...]:
    standing = sources.standing()
    leads = standing.role is Role.LEADER
    commits = sources.commits
    return (
        NodeMetric(
            name="server_has_leader", help="1 while this node knows who leads", value=standing.leader is not None
        ),
        NodeMetric(name="server_is_leader", help="1 while this node leads", value=leads),
        NodeMetric(name="server_term", help="The newest term that this node knows", value=standing.term),
        NodeMetric(
            name="server_leader_changes_seen",
            help="So often a node began to lead, as far as this one has heard",
            value=commits.leaders_seen,
            kind="counter",
        ),
        NodeMetric(
            name="server_proposals_committed",
            help="Entries that this node has proposed as leader, and that were committed",
            value=commits.durations.count,
            kind="counter",
        ),
        NodeMetric(
            name="server_proposals_pending",
            help="Entries of the leader's log that are not committed yet; 0 elsewhere",
            value=standing.last_index - standing.commit_index if leads else 0,
        ),
        NodeMetric(
            name="server_commit_index", help="The last entry known to be committed", value=standing.commit_index
        ),
        NodeMetric(
            name="server_applied_index", help="The last entry applied", value=sources.serving.store.last_applied
        ),
        NodeMetric(
            name="server_commit_duration_seconds",
            help="From the proposal of an entry by this node until a majority had it on disk",
            value=commits.durations,
        ),
        NodeMetric(
            name="server_member_lag_entries",
            help="So many entries each other member is not known to have; only the leader knows that",
            value=standing.lags,
            label="member",
        ),
        NodeMetric(
            name="network_peer_connected",
            help="1 while this node has a connection to that member",
            value=sources.linked(),
            label="member",
        ),
    )


def _of_clients(sources: MetricSources) -> tuple[NodeMetric, ...]:
    counts, requests = sources.serving.gateway.stats.counts(), sources.requests
    return (
        NodeMetric(name="clients_connected", help="Clients of this node", value=counts.clients),
        NodeMetric(
            name="clients_connections",
            help="Clients that have ever come here",
            value=requests.connected,
            kind="counter",
        ),
        NodeMetric(
            name="clients_requests", help="Requests that this node has answered", value=counts.answered, kind="counter"
        ),
        NodeMetric(
            name="clients_requests_pending",
            help="Requests of this node's clients that wait for the leader",
            value=counts.waiting,
        ),
        NodeMetric(
            name="clients_requests_failed",
            help="Requests answered UNAVAILABLE (nothing was done) or UNKNOWN (nobody knows)",
            value=counts.failed,
            kind="counter",
            label="error",
        ),
        NodeMetric(
            name="clients_request_duration_seconds",
            help="From what a client sends until it is sent the first answer to it",
            value=requests.durations,
        ),
    )


def _of_storage(sources: MetricSources) -> tuple[NodeMetric, ...]:
    keyspace = sources.serving.store.records.keyspace
    counts = {str(db): count for db in range(DATABASES) if (count := keyspace.database(db).count) or not db}
    return (
        NodeMetric(
            name="disk_sync_duration_seconds",
            help="Transactions of the log, each with its wait for the disk",
            value=sources.storage.durations,
        ),
        NodeMetric(
            name="disk_transactions",
            help="Transactions of the log that had anything to write",
            value=sources.storage.commits,
            kind="counter",
        ),
        NodeMetric(
            name="disk_entries",
            help="Entries that these have made durable: where they are many more, writes share the disk well",
            value=sources.storage.entries_committed,
            kind="counter",
        ),
        NodeMetric(name="disk_data_bytes", help="Files of the log and the snapshot", value=sources.space.data_bytes),
        NodeMetric(
            name="disk_free_bytes",
            help="Room that is left on the file system of the data",
            value=sources.space.free_bytes,
        ),
        NodeMetric(name="memory_records_bytes", help="What all records need in memory", value=keyspace.bytes),
        NodeMetric(
            name="memory_max_bytes", help="Beyond this, what grows is answered OOM (--memory)", value=sources.memory_max
        ),
        NodeMetric(name="keys", help="Keys of each database", value=counts, label="db"),
    )


def as_info(metrics: Iterable[NodeMetric]) -> Mapping[str, object]:
    """The same as INFO has it: by name, a number, or several in the way of Redis (`0002=3,0003=0`)."""
    return {metric.full_name: _as_text(metric.value) for metric in metrics}


def _as_text(value: Value) -> str:
    if isinstance(value, Histogram):
        return f"count={value.count},sum={value.total_s:.6f}"
    if isinstance(value, Mapping):
        return ",".join(f"{each}={number:.0f}" for each, number in value.items())
    return f"{value:.0f}"
