"""The creation of a gateway's client connections, and the state that all of them share."""

from collections.abc import Callable, Mapping
from typing import Final

from kvstore.commands.simple import BATCH_COMMANDS_MAX
from kvstore.connections.activity import ConnectionClock
from kvstore.connections.auth import Users
from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.clients import Clients
from kvstore.connections.diagnostics.recorder import Diagnostics
from kvstore.connections.discovery import Discovery
from kvstore.connections.node_port import NodePort
from kvstore.connections.subscriptions import Subscriptions
from messages.kvstore.gateway import Connected


class ConnectionFactory:
    """The factory of the connections in `clients`. Without a `stopwatch`, durations follow the times in messages."""

    def __init__(
        self,
        clients: Mapping[int, ClientConnection],
        *,
        node: NodePort,
        users: Users,
        subscriptions: Subscriptions,
        discovery: Discovery,
        confirms_logins: bool,
        stopwatch: Callable[[], float] | None,
    ) -> None:
        clock = ConnectionClock()
        self.clock: Final = clock
        self.clients: Final = Clients(clients)
        self.diagnostics: Final = Diagnostics(node, stopwatch or (lambda: clock.now))
        self._node: Final = node
        self._users: Final = users
        self._subscriptions: Final = subscriptions
        self._discovery: Final = discovery
        self._confirms_logins: Final = confirms_logins

    def create(self, event: Connected) -> ClientConnection:
        """Return the state of a new connection."""
        return ClientConnection(
            id=event.connection,
            node=self._node,
            address=event.address,
            local_address=event.local_address or "",
            users=self._users,
            initial_window=1,
            batch_max=BATCH_COMMANDS_MAX,
            clock=self.clock,
            subscriptions=self._subscriptions,
            confirms_login=self._confirms_logins,
            discovery=self._discovery,
            clients=self.clients,
            diagnostics=self.diagnostics,
        )
