"""The entry point of monitoring: provides the metrics for `INFO`, and the HTTP routes of `--metrics`."""

import time
from collections.abc import Callable, Iterable, Mapping
from http import HTTPStatus
from typing import Final, ParamSpec, TypeVar

import msgspec

from actors.consensus.actor import Consensus
from actors.consensus.status import RaftStatus, raft_status
from actors.runtime.clock import now
from actors.runtime.standby import StandbyRuntime
from actors.runtime.threads import Receives
from messages.address import Address
from server.monitoring.core_query import CoreQuery
from server.monitoring.health import CheckResult, as_text, liveness
from server.monitoring.health_service import HealthService
from server.monitoring.http_server import Request, Response, Route, json_response
from server.monitoring.live_state import live_state
from server.monitoring.metrics import MetricSources, as_info, collect_metrics
from server.monitoring.prometheus import Exposition

P = ParamSpec("P")
M = TypeVar("M")


class MonitoredRuntime(StandbyRuntime):
    """A threaded runtime that keeps a reference to the Consensus actor, so that its Raft status can be read."""

    consensus: Consensus

    def spawn_core(
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Spawn the Consensus actor, and remember the instance."""

        def build(*args: P.args, **kwargs: P.kwargs) -> Receives[M]:
            built = actor(*args, **kwargs)
            core: object = built
            assert isinstance(core, Consensus)
            self.consensus = core
            return built

        return super().spawn_core(name, build, *args, **kwargs)

    def standing(self) -> RaftStatus:
        """Return the current Raft status. Must run on the core thread."""
        return raft_status(self.consensus, now())


class Monitor:
    """Serves metrics and health checks. `build` has the version, cluster and node labels.

    `sources` is read only on the core thread. The store and gateway actors may be running on other threads meanwhile,
    so only their counters are read. `stuck` returns the reason if one of those two makes no progress.
    """

    def __init__(
        self,
        sources: MetricSources,
        health: HealthService,
        core_query: CoreQuery,
        build: Mapping[str, str],
        stuck: Callable[[], str] = str,
    ) -> None:
        self.health: Final = health
        self._sources: Final = sources
        self._core_query: Final = core_query
        self._stuck: Final = stuck
        self._exposition: Final = Exposition(
            lambda: core_query.run(lambda: collect_metrics(sources, health.cluster())), build
        )

    def info(self) -> Mapping[str, Mapping[str, object]]:
        """Return the `INFO` sections `metrics` and `health`. Must run on the core thread."""
        health = self.health.cluster()
        return {
            "metrics": as_info(collect_metrics(self._sources, health)),
            "health": {"report": _json(health), "traffic": _json(self.health.history.recent(now()))},
        }

    def routes(self) -> Mapping[str, Route]:
        """Return the HTTP handlers by path."""
        return {
            "/live": self._live,
            "/metrics": self._metrics,
            "/livez": self._livez,
            "/readyz": self._readyz,
        }

    def _live(self, _request: Request) -> Response:
        return json_response(self._core_query.run(lambda: live_state(self._sources, self.health.cluster())))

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

        return liveness(ask, self._stuck())

    def _readyz(self, _request: Request) -> Response:
        live = self._liveness()
        return _health_response((*live, *self._core_query.run(self.health.node).checks) if live[0].holds else live)


def _json(content: object) -> str:
    return msgspec.json.encode(content).decode()


def _health_response(findings: Iterable[CheckResult]) -> Response:
    findings = tuple(findings)
    holds = all(each.holds for each in findings)
    return Response(body=as_text(findings).encode(), status=HTTPStatus.OK if holds else HTTPStatus.SERVICE_UNAVAILABLE)
