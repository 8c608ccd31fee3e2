"""What `--metrics` names: where figures are served, and to whom."""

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
    """Serve on `listener` what is given later.

    What protects the node's own port protects this one. Only while it `is_open`, and whoever comes there without a
    password may ask for `INFO`, the figures are for everybody; otherwise for users who may.
    """

    def serve(routes: Mapping[str, Route], users: Users) -> MetricsServer:
        """Made once the node has something to show."""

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
