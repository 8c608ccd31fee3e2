"""The live dashboard: a single HTML page, and the JSON state that it polls several times a second."""

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

import msgspec

from messages.ids import NodeId
from server.monitoring.metrics import MetricSources

PAGE: Final = Path(__file__).with_name("live.html")
HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
    "connect-src 'self'; img-src data:; frame-ancestors 'none'"
}
"""Response headers of the page; the content security policy lets it connect to this node only."""


class Member(msgspec.Struct, frozen=True, kw_only=True):
    """A cluster member as seen by this node. `lag`, in entries, is known only on the leader."""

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


def dashboard_state(
    sources: MetricSources, node: NodeId, cluster: str, addresses: Callable[[], Mapping[NodeId, object]]
) -> DashboardState:
    """Collect the current dashboard state. Must run on the core thread."""
    standing, linked, counts = sources.standing(), sources.linked(), sources.serving.gateway.stats.counts()

    def role(member: NodeId) -> str:
        if member != node and not linked.get(member, False):
            return "away"
        return "leader" if member == standing.leader else "follower"

    keyspace = sources.serving.store.records.keyspace
    return DashboardState(
        node=node,
        cluster=cluster,
        term=standing.term,
        members=tuple(
            Member(node=member, address=str(address), role=role(member), lag=standing.lags.get(member))
            for member, address in sorted(addresses().items())
        ),
        requests=counts.answered,
        waits=sources.requests.durations.count,
        waited_s=sources.requests.durations.total_s,
        clients=counts.clients,
        failed=sum(counts.failed.values()),
        keys=sum(keyspace.database(db).count for db in range(16)),
        memory=keyspace.bytes,
    )
