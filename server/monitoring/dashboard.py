"""The live dashboard: a single HTML page, and the JSON state that it polls several times a second."""

from pathlib import Path
from typing import Final

import msgspec

from server.monitoring.cluster_health import ClusterHealth
from server.monitoring.metrics import MetricSources
from server.monitoring.report import State

PAGE: Final = Path(__file__).with_name("live.html")
HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
    "connect-src 'self'; img-src data:; frame-ancestors 'none'"
}
"""Response headers of the page; the content security policy lets it connect to this node only."""


class Member(msgspec.Struct, frozen=True, kw_only=True):
    """A cluster member as seen by this node. `role` is `away` for an unreachable one."""

    node: str
    address: str
    role: str
    lag: int | None


class DashboardState(msgspec.Struct, frozen=True, kw_only=True):
    """The JSON document that the dashboard displays. It contains no client data."""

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


def dashboard_state(sources: MetricSources, health: ClusterHealth) -> DashboardState:
    """Collect the current dashboard state. Must run on the core thread."""
    counts = sources.serving.gateway.stats.counts()
    keyspace = sources.serving.store.records.keyspace
    return DashboardState(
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
