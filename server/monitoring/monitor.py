"""Brings together what there is to see of a node: for INFO, for Prometheus, and for who asks whether it is well."""

import time
from collections.abc import Callable, Iterable, Mapping
from http import HTTPStatus
from typing import Final, ParamSpec, TypeVar

import msgspec

from actors.clock import now
from actors.consensus.actor import Consensus
from actors.consensus.standing import Standing, standing_of
from actors.runtime import Receives, ThreadRuntime
from actors.settings import Settings
from messages.address import Address
from messages.ids import NodeId
from server.monitoring.core_query import Looking
from server.monitoring.dashboard import HEADERS, PAGE, live
from server.monitoring.health import Condition, Finding, as_text, liveness, readiness
from server.monitoring.http_server import Answer, Route
from server.monitoring.metrics import Watched, as_info, figures
from server.monitoring.prometheus import Exposition

P = ParamSpec("P")
M = TypeVar("M")


class SeenRuntime(ThreadRuntime):
    """The runtime on threads, of whose core it can be seen where it stands."""

    consensus: Consensus

    def spawn_core(
        self, name: str, actor: Callable[P, Receives[M]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Address[M]:
        """Build the core, and keep it in sight."""

        def build(*args: P.args, **kwargs: P.kwargs) -> Receives[M]:
            built = actor(*args, **kwargs)
            core: object = built
            assert isinstance(core, Consensus)
            self.consensus = core
            return built

        return super().spawn_core(name, build, *args, **kwargs)

    def standing(self) -> Standing:
        """Where it stands now; on its own thread."""
        return standing_of(self.consensus, now())


class Monitor:
    """Looks at what is `watched`, which is only touched on the core's thread; `build` says what runs here."""

    def __init__(
        self,
        watched: Watched,
        looking: Looking,
        settings: Settings,
        build: Mapping[str, str],
        addresses: Callable[[], Mapping[NodeId, object]],
    ) -> None:
        self._watched: Final = watched
        self._looking: Final = looking
        self._build: Final = build
        self._addresses: Final = addresses
        self._patience_s: Final = (settings.election_timeout_max_ms + settings.heartbeat_ms) / 1000
        self._exposition: Final = Exposition(lambda: looking.at(lambda: figures(watched)), build)

    def info(self) -> Mapping[str, object]:
        """The figures for INFO; on the core's thread."""
        return as_info(figures(self._watched))

    def routes(self) -> Mapping[str, Route]:
        """What there is to see by HTTP."""
        return {
            "/": self._page,
            "/live": self._live,
            "/metrics": self._metrics,
            "/livez": self._livez,
            "/readyz": self._readyz,
        }

    def _page(self, _headers: Mapping[str, str]) -> Answer:
        return Answer(body=PAGE.read_bytes(), kind="text/html; charset=utf-8", headers=HEADERS)

    def _live(self, _headers: Mapping[str, str]) -> Answer:
        node, cluster = NodeId(self._build["node"]), self._build["cluster"]
        try:
            seen = self._looking.at(lambda: live(self._watched, node, cluster, self._addresses))
        except TimeoutError as error:
            return Answer(body=f"{error}\n".encode(), status=HTTPStatus.SERVICE_UNAVAILABLE)
        return Answer(body=msgspec.json.encode(seen), kind="application/json")

    def _metrics(self, headers: Mapping[str, str]) -> Answer:
        try:
            body, kind = self._exposition.written(headers.get("Accept", ""))
        except TimeoutError as error:
            return Answer(body=f"{error}\n".encode(), status=HTTPStatus.SERVICE_UNAVAILABLE)
        return Answer(body=body, kind=kind)

    def _livez(self, _headers: Mapping[str, str]) -> Answer:
        return _said(self._liveness())

    def _liveness(self) -> tuple[Finding, ...]:
        def ask() -> float:
            begun = time.monotonic()
            self._looking.at(lambda: None)
            return time.monotonic() - begun

        return liveness(ask)

    def _readyz(self, _headers: Mapping[str, str]) -> Answer:
        live = self._liveness()
        return _said((*live, *readiness(self._looking.at(self._condition))) if live[0].holds else live)

    def _condition(self) -> Condition:
        store = self._watched.serving.store
        return Condition(
            at=now(),
            standing=self._watched.standing(),
            serves=store.records.last_term,
            applied=store.last_applied,
            patience_s=self._patience_s,
        )


def _said(findings: Iterable[Finding]) -> Answer:
    findings = tuple(findings)
    holds = all(each.holds for each in findings)
    return Answer(body=as_text(findings).encode(), status=HTTPStatus.OK if holds else HTTPStatus.SERVICE_UNAVAILABLE)
