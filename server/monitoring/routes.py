"""The HTTP routes of `--metrics` for Prometheus, health checks and live state."""

import time
from collections.abc import Iterable, Mapping
from http import HTTPStatus
from typing import Final

import msgspec

from protocol.health.cluster import ClusterHealth
from protocol.health.report import State
from protocol.http.http_server import Request, Response, Route, json_response
from protocol.http.prometheus import Exposition
from server.monitoring.health import CheckResult, as_text, liveness
from server.monitoring.metrics import MetricSources, collect_metrics
from server.monitoring.monitor import Monitor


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
    counts = sources.gateway.stats.counts()
    keyspace = sources.store.keyspace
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
        keys=keyspace.key_count,
        memory=keyspace.bytes,
    )


class MonitorRoutes:
    """The HTTP handlers that serve the metrics and health checks of `monitor`."""

    def __init__(self, monitor: Monitor) -> None:
        self._monitor: Final = monitor
        self._core_query: Final = monitor.core_query
        self._exposition: Final = Exposition(
            lambda: self._core_query.run(lambda: collect_metrics(monitor.sources, self._monitor.cluster())),
            monitor.build,
        )

    def routes(self) -> Mapping[str, Route]:
        """Return the HTTP handlers by path."""
        return {
            "/live": self._live,
            "/metrics": self._metrics,
            "/livez": self._livez,
            "/readyz": self._readyz,
        }

    def _live(self, _request: Request) -> Response:
        return json_response(self._core_query.run(lambda: live_state(self._monitor.sources, self._monitor.cluster())))

    def _metrics(self, request: Request) -> Response:
        body, kind = self._exposition.written(request.header("Accept"))
        return Response(body=body, kind=kind)

    def _livez(self, _request: Request) -> Response:
        return _health_response(self._liveness())

    def _liveness(self) -> tuple[CheckResult, ...]:
        def ask() -> float:
            begun = time.monotonic()
            self._core_query.run(lambda: None)
            return time.monotonic() - begun

        return liveness(ask, self._monitor.stuck())

    def _readyz(self, _request: Request) -> Response:
        live = self._liveness()
        return _health_response((*live, *self._core_query.run(self._monitor.node).checks) if live[0].holds else live)


def _health_response(findings: Iterable[CheckResult]) -> Response:
    findings = tuple(findings)
    holds = all(each.holds for each in findings)
    return Response(body=as_text(findings).encode(), status=HTTPStatus.OK if holds else HTTPStatus.SERVICE_UNAVAILABLE)
