"""The routes of the console that return no stored data: its files, the cluster's health, and its history."""

import time
from collections.abc import Mapping, Sequence
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Final

import msgspec

from actors.runtime.clock import now
from kvstore.connections.auth import Users
from protocol.health.cluster import ClusterHealth, Rates
from protocol.http.http_server import Request, Response, Route, json_response
from server.monitoring.health_events import Event
from server.monitoring.history import KEPT_S, Change, complete_until
from server.monitoring.monitor import Monitor
from server.monitoring.record import HealthRecord

ASSETS: Final = Path(__file__).with_name("assets")
POINTS_MAX: Final = 180

_KINDS: Final = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
_HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
    "Referrer-Policy": "no-referrer",
}
"""The page may load only from this node, and its scripts cannot turn text into markup."""


class Overview(msgspec.Struct, frozen=True, kw_only=True):
    """The present state. `user` is empty for a viewer without a login."""

    health: ClusterHealth
    traffic: Rates
    failed_last_minute: int
    user: str
    has_users: bool


class Timeline(msgspec.Struct, frozen=True, kw_only=True):
    """A period until `now`. Its instants are monotonic seconds; adding `unix_offset` gives this node's wall clock.

    `points` follow each other from `first` on, `step` apart. Nothing is known from before `started_at`.
    """

    now: float
    unix_offset: float
    started_at: float
    first: int
    step: int
    points: Sequence[Rates]
    changes: Sequence[Change]
    events: Sequence[Event]


def file_routes() -> Mapping[str, Route]:
    """Return the HTTP handlers of the page's files by path."""
    files = {f"/assets/{path.name}": path for path in sorted(ASSETS.iterdir()) if path.suffix in _KINDS}
    files["/"] = files.pop("/assets/index.html")
    return {name: partial(_file, path.read_bytes(), _KINDS[path.suffix]) for name, path in files.items()}


def overview_routes(monitor: Monitor, users: Users) -> Mapping[str, Route]:
    """Return the HTTP handlers of the health and the history by path."""
    return {
        "/api/overview": partial(_overview, monitor, users),
        "/api/timeline": partial(_timeline, monitor.record),
    }


def _file(content: bytes, kind: str, _request: Request) -> Response:
    """Serve a file as it was at the start, since an upgrade may have replaced it on disk."""
    return Response(body=content, kind=f"{kind}; charset=utf-8", headers=_HEADERS)


def _overview(monitor: Monitor, users: Users, request: Request) -> Response:
    overview = Overview(
        health=monitor.core_query.run(monitor.cluster),
        traffic=monitor.record.history.recent(now()),
        failed_last_minute=monitor.record.history.recent(now(), 60).failed,
        user="" if request.login is None else request.login[0],
        has_users=bool(users.records),
    )
    return json_response(overview)


def _timeline(record: HealthRecord, request: Request) -> Response:
    seconds = request.query.get("seconds", str(KEPT_S))
    if not (seconds.isascii() and seconds.isdigit() and 0 < int(seconds[:9]) <= KEPT_S):
        return Response(body=f"seconds must be from 1 to {KEPT_S}.\n".encode(), status=HTTPStatus.BAD_REQUEST)
    history, at, period = record.history, now(), int(seconds[:9])
    step, end = -(-period // POINTS_MAX), complete_until(at)
    first = int(max(at - period, history.started_at)) // step * step
    timeline = Timeline(
        now=at,
        unix_offset=time.time() - at,
        started_at=history.started_at,
        first=first,
        step=step,
        points=[history.rates(start, min(end, start + step)) for start in range(first, end, step)],
        changes=tuple(history.changes_since(at - period)),
        events=[event for event in tuple(record.timeline.events) if event.at >= at - period],
    )
    return json_response(timeline)
