"""Setup of the `--metrics` HTTP endpoint, including its TLS and access control."""

import socket
from collections.abc import Callable, Mapping

from kvstore.commands.acl_users import DEFAULT
from kvstore.session.auth import Users
from server.monitoring.auth import BasicAuth
from server.monitoring.http_server import MetricsServer, Route
from server.net.tls import Tls


def metrics_server_factory(
    listener: socket.socket, tls: Tls | None, *, is_open: bool
) -> Callable[[Mapping[str, Route], Users], MetricsServer]:
    """Return a factory that builds the metrics server on `listener` once the routes and users exist.

    The endpoint uses the same TLS and users as the node's main port. It needs no login only if `is_open` and the
    default user may run `INFO` without a password. Otherwise it requires a user who may run `INFO`.
    """

    def serve(routes: Mapping[str, Route], users: Users) -> MetricsServer:

        def admit(user: str, password: str) -> bool:
            user, password = (each.encode().decode("latin-1") for each in (user, password))
            return users.admits(user, password) and users.may(user, "INFO")

        return MetricsServer(
            listener,
            routes,
            context=None if tls is None else tls.accepting,
            guard=BasicAuth(admit),
            is_open=lambda: is_open and users.allows_anonymous and users.may(DEFAULT, "INFO"),
            knows_users=lambda: users.are_known,
        )

    return serve
