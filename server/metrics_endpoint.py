"""Setup of the `--metrics` HTTP endpoint, including its TLS and access control.

Only a node with that option imports this module, and with it the HTTP server, the console and `prometheus_client`.
"""

import ipaddress
import signal
import socket
from collections.abc import Callable, Collection
from typing import Final

from kvstore.connections.auth import Users
from protocol.http.auth import BasicAuth, NotPermittedError
from protocol.http.http_server import MetricsServer
from protocol.net.address import HostPort
from server.bootstrap.responder import NO_CLUSTER_YET
from server.console.data_access import DataAccess
from server.console.overview import file_routes, overview_routes
from server.monitoring.monitor import Monitor
from server.monitoring.routes import MonitorRoutes
from server.peers.transport import Network
from server.security.provider import CredentialProvider
from util.latin1 import from_text, to_text


class MetricsEndpoint:
    """The endpoint on `listener`. It serves probes and the console's files at once, and the rest after `attach`.

    It uses the same TLS and users as the node's main port. It needs no login only if the node has no password and the
    default user may run `INFO` without one. Otherwise it requires a user who may run `INFO`.
    """

    def __init__(self, listener: socket.socket, protection: CredentialProvider, hosts: Collection[str] = ()) -> None:
        self._protection: Final = protection
        self._bound: Final = listener.getsockname()
        self._users: Users | None = None
        self._files: Final = file_routes()
        self._state: Callable[[], str] = lambda: f"{NO_CLUSTER_YET}; its log says what it waits for"
        self._server: Final = MetricsServer(
            listener,
            {},
            guard=BasicAuth(self._admit),
            is_open=lambda: self._users is not None and self._users.is_console_open,
            knows_users=lambda: self._users is not None and self._users.are_known,
            hosts=hosts,
            files=self._files,
            state=lambda: self._state(),  # noqa: PLW0108  # it is replaced
        )
        self._update_tls()
        # The thread inherits the mask. It must never take a signal that the main thread waits for.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
        try:
            self._server.start()
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def on_bootstrapped(self) -> None:
        """Note that the node belongs to a cluster, and begins to load its data."""
        self._state = lambda: "is loading its data"
        self._update_tls()

    def _update_tls(self) -> None:
        """Use the node's certificate, if it has one by now. An invited node gets it when it has joined."""
        if self._protection.tls is not None:
            self._server.use_tls(self._protection.tls.accepting)

    def url(self, advertised: HostPort) -> str:
        """Return the console's URL. An endpoint that listens on all interfaces gets the node's advertised host."""
        host, port, *_ = self._bound
        address = HostPort(host=advertised.host if ipaddress.ip_address(host).is_unspecified else host, port=port)
        return f"{'http' if self._protection.tls is None else 'https'}://{address}/"

    def attach(self, monitor: Monitor, network: Network, users: Users, missing: Callable[[], str]) -> None:
        """Serve the monitoring routes and the console of the running node. `missing` describes a loss of quorum."""
        data = DataAccess(network.listener, network.tls, users, lambda: network.registry.identity)
        overview = overview_routes(monitor, users)
        self._update_tls()
        self._state = lambda: f"cannot confirm the current users{f': {to_text(why)}' if (why := missing()) else ' yet'}"
        self._server.use_routes({**self._files, **overview, **data.routes(), **MonitorRoutes(monitor).routes()})
        self._users = users

    def _admit(self, user: str, password: str) -> bool:
        if self._users is None or not self._users.admits(from_text(user), from_text(password)):
            return False
        if not self._users.may(from_text(user), "INFO"):
            raise NotPermittedError(f"The user {user} needs the permission +info, which ACL SETUSER grants.")
        return True
