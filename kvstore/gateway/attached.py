"""The notices to connections that have sent `SESSION ATTACH`, by which their clients choose to stay or to move."""

from collections.abc import Iterable, Mapping
from typing import Final

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.discovery import Discovery
from kvstore.gateway.ports import Connections
from messages.ids import Instant
from protocol.resp import notices


class AttachedClients:
    """The sender of notices. They bypass a connection's output, which may be held, and fall between whole replies."""

    def __init__(
        self,
        attached: dict[int, None],
        clients: Mapping[int, ClientConnection],
        connections: Connections,
        discovery: Discovery,
    ) -> None:
        self.connections: Final = attached
        self._clients: Final = clients
        self._sockets: Final = connections
        self._discovery: Final = discovery
        self._addresses = discovery.addresses()
        self._alive_due = self._stalled_due = Instant(0.0)

    def tick(self, now: Instant, tracking: Iterable[int]) -> None:
        """Tell the waiting clients that this node is running, if that is due.

        A tracking client gets a notice on every tick, because it drops its cache after a shorter silence.
        """
        for connection in tracking:
            if connection in self.connections and self._clients[connection].is_waiting:
                self._sockets.send(connection, notices.ALIVE.encode())
        if self.connections and now >= self._alive_due:
            self._alive_due = Instant(now + notices.ALIVE_INTERVAL_S)
            for connection in self.connections:
                if self._clients[connection].is_waiting:
                    self._sockets.send(connection, notices.ALIVE.encode())

    def on_stall(self, now: Instant) -> None:
        """Tell the clients that wait for a reply or for messages that this node is stalled, if that is due."""
        if now >= self._stalled_due:
            self._stalled_due = Instant(now + notices.STALLED_INTERVAL_S)
            for connection in self.connections:
                if (client := self._clients[connection]).is_waiting or client.is_subscribed:
                    self._sockets.send(connection, notices.STALLED.encode())

    def on_topology(self, *, is_stopping: bool) -> list[int]:
        """Announce new addresses, or close the connections of an unhealthy node and return them.

        Replies in flight are not awaited, because the clients fetch them from the next node.
        """
        if (addresses := self._discovery.addresses()) != self._addresses:
            self._addresses = addresses
            for connection in self.connections:
                if self._clients[connection].is_authenticated:
                    self._sockets.send(connection, notices.nodes(addresses).encode())
        if self._discovery.is_master:
            return []
        moved = [each for each in self.connections if is_stopping or not self._clients[each].stays_without_majority]
        for connection in moved:
            self._sockets.send(connection, notices.MOVE.encode())
            self._sockets.close(connection)
        return moved
