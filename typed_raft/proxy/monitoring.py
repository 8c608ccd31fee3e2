"""The proxy's probes and metrics. They hold only counts, so they need no login."""

import asyncio
import socket
import threading
from collections.abc import Collection
from http import HTTPStatus
from typing import Final

from protocol.http.http_server import MetricsServer, Request, Response
from protocol.http.metric import NodeMetric
from protocol.http.prometheus import Exposition
from typed_raft.proxy.clients import Clients
from typed_raft.proxy.watcher import Watcher
from util.version import VERSION

LIVE_WITHIN_S: Final = 2.0


def serve_metrics(
    listener: socket.socket, clients: Clients, watcher: Watcher, hosts: Collection[str] = ()
) -> MetricsServer:
    """Serve `/livez`, `/readyz` and `/metrics` on a thread of their own. Call this in the proxy's event loop."""
    loop = asyncio.get_running_loop()
    exposition = Exposition(lambda: proxy_metrics(clients, watcher), {"version": VERSION})

    def live(_: Request) -> Response:
        has_run = threading.Event()
        loop.call_soon_threadsafe(has_run.set)
        return _probe("" if has_run.wait(LIVE_WITHIN_S) else "the event loop is stuck")

    def metrics(request: Request) -> Response:
        body, kind = exposition.written(request.header("Accept"))
        return Response(body=body, kind=kind)

    routes = {"/livez": live, "/readyz": lambda _: _probe(_trouble(clients, watcher)), "/metrics": metrics}
    listener.setblocking(False)  # another proxy may accept the connection first
    server = MetricsServer(listener, routes, hosts=hosts)
    server.start()
    return server


def _trouble(clients: Clients, watcher: Watcher) -> str:
    return "the proxy is stopping" if clients.is_stopping else watcher.trouble or clients.denial()


def _probe(trouble: str) -> Response:
    status = HTTPStatus.SERVICE_UNAVAILABLE if trouble else HTTPStatus.OK
    return Response(body=f"{trouble or 'ok'}\n".encode(), status=status)


def proxy_metrics(clients: Clients, watcher: Watcher) -> list[NodeMetric]:
    """Read the current value of every metric."""
    counters = clients.counters
    gauges = (
        ("ready", "1 if a node with a majority is reachable", not _trouble(clients, watcher)),
        ("sessions_enabled", "1 if the cluster has client sessions", watcher.has_sessions),
        ("clients", "Client connections", len(clients.open)),
        ("shared_connections", "Connections to nodes that clients share", clients.hub.shared_connections),
        ("buffered_bytes", "Unanswered requests and unread replies of all clients", clients.buffered_bytes),
    )
    totals = (
        ("connections", "Client connections accepted", counters.connections),
        ("requests", "Requests received", counters.requests),
        ("failovers", "Connections to nodes that were lost", clients.hub.counts["failovers"]),
        (
            "recovered_replies",
            "Replies that were fetched from a session after a failover",
            clients.hub.counts["recovered"],
        ),
        ("failed_clients", "Clients refused or disconnected after an outage or missed messages", counters.failed),
        ("rejected_clients", "Clients that were not accepted", counters.rejected),
        ("timed_out_clients", "Clients that disconnected while their write waited", counters.timed_out),
        ("evicted_clients", "Clients dropped to free --buffers, or to make room for new clients", counters.evicted),
    )
    return [
        *(NodeMetric(name=f"proxy_{name}", help=text, value=int(value)) for name, text, value in gauges),
        *(NodeMetric(name=f"proxy_{name}", help=text, value=value, kind="counter") for name, text, value in totals),
    ]
