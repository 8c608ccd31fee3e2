"""The state of the client on each socket, by which the network applies its limits and timeouts."""

from collections.abc import Container, Mapping
from typing import Final

from kvstore.connections.client_connection import ClientConnection
from kvstore.gateway.circuits import Circuits


class SocketClients:
    """A view of a gateway's clients by socket number. It changes nothing, and any thread may use it."""

    def __init__(self, clients: Mapping[int, ClientConnection], circuits: Circuits, observers: Container[int]) -> None:
        self._clients: Final = clients
        self._circuits: Final = circuits
        self.multiplexed: Final = circuits.multiplexed
        """The sockets that carry circuits."""
        self.observers: Final = observers
        """The sockets of the web console, and those on which a proxy checks this node."""

    def is_blocked(self, socket: int) -> bool:
        """Return True if the client waits in a blocking command."""
        client = self._clients.get(self._circuits.connection_at(socket))
        return client is not None and client.is_blocked

    def expects_output(self, socket: int) -> bool:
        """Return True if the client waits for a reply, is a subscriber or a monitor, or carries a proxy's clients."""
        client = self._clients.get(self._circuits.connection_at(socket))
        if client is None:
            return self._circuits.has_login(socket)
        state = client.connection
        return client.is_waiting or client.is_subscribed or state.id in state.clients.monitors

    def is_no_evict(self, socket: int) -> bool:
        """Return True if the client has sent CLIENT NO-EVICT ON."""
        client = self._clients.get(self._circuits.connection_at(socket))
        return client is not None and client.is_no_evict

    def is_authenticated(self, socket: int) -> bool:
        """Return True if the client is connected, and has logged in or needs no login."""
        client = self._clients.get(self._circuits.connection_at(socket))
        return self._circuits.has_login(socket) if client is None else client.is_authenticated

    def is_multiplexed(self, socket: int) -> bool:
        """Return True if a socket carries circuits, and the client of one has logged in."""
        return self._circuits.has_login(socket)

    def address_of(self, connection: int) -> str | None:
        """Return a client's address, if it is still connected."""
        client = self._clients.get(connection)
        return None if client is None else client.address

    def socket_of(self, connection: int) -> int:
        """Return the number of a client's socket."""
        return self._circuits.socket_of(connection)
