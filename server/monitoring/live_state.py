"""The JSON document of `/live`: this node's counters and the members' roles, for scripts."""

import msgspec

from server.monitoring.cluster_health import ClusterHealth
from server.monitoring.metrics import MetricSources
from server.monitoring.report import State


class Member(msgspec.Struct, frozen=True, kw_only=True):
    """A cluster member as seen by this node. `role` is `away` for an unreachable one."""

    node: str
    address: str
    role: str
    lag: int | None


class LiveState(msgspec.Struct, frozen=True, kw_only=True):
    """The document of `/live`. It contains no client data."""

    node: str
    cluster: str
    term: int
    members: tuple[Member, ...]
    requests: int
    waits: int
    waited_s: float
    clients: int
    failed: int
    keys: int
    memory: int


def live_state(sources: MetricSources, health: ClusterHealth) -> LiveState:
    """Collect the current state. Must run on the core thread."""
    counts = sources.serving.gateway.stats.counts()
    keyspace = sources.serving.store.records.keyspace
    return LiveState(
        node=health.node,
        cluster=health.cluster,
        term=health.term,
        members=tuple(
            Member(
                node=each.node,
                address=each.address,
                role="away" if each.state == State.UNREACHABLE else each.role,
                lag=each.lag,
            )
            for each in health.members
        ),
        requests=counts.answered,
        waits=sources.requests.durations.count,
        waited_s=sources.requests.durations.total_s,
        clients=counts.clients,
        failed=sum(counts.failed.values()),
        keys=sum(keyspace.database(db).count for db in range(16)),
        memory=keyspace.bytes,
    )
