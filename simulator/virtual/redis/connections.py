"""The connections of one node's clients in virtual time: the port `Connections`, and what clients do."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from kvstore.session.backpressure import UNREAD_MAX
from messages.address import Address
from messages.gateway import Connected, Disconnected, Received, Traffic
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node

_LATENCY_S: Final = 0.001
"""Clients are near, and what they say is never lost while their connection lasts."""


class Connection:
    """One connection: what either end sends arrives in order, in pieces, and later; until it breaks.

    `on_data` is given what the node sends, and None when there will be nothing more. A client that reads late takes
    `pause_s` for each piece.
    """

    def __init__(
        self,
        world: Environment,
        node_connections: NodeConnections,
        number: int,
        on_data: Callable[[bytes | None], None],
        draw: Callable[[], float],
        pause_s: float,
    ) -> None:
        self._world: Final = world
        self.node_connections: Final = node_connections
        self.number: Final = number
        self._on_data: Final = on_data
        self._draw: Final = draw
        self._pause_s: Final = pause_s
        self._last_sent_at = 0.0
        self._last_heard_at = 0.0
        self._waiting: Final[list[bytes | None]] = []
        self._unread_bytes = 0
        self._sent_bytes = 0
        """Since the node was told that its client has read all."""
        self.is_held = False
        self.is_known = False
        """Whether the node has been told of it."""
        self.is_over = False

    # --- the client's end --------------------------------------------------------------------------------------

    def send(self, piece: bytes | None) -> None:
        """Send something, or, by None, that this is all."""
        world = self._world
        self._last_sent_at = max(world.now + self._draw() * _LATENCY_S, self._last_sent_at)
        world.at(self._last_sent_at, self._arrive, piece)

    def reset(self) -> None:
        """Break off: what has not arrived by now never will, either way."""
        if not self.is_over:
            self.is_over = True
            self.node_connections.gone(self)

    def _arrive(self, piece: bytes | None) -> None:
        if self.is_over:
            return
        if self.is_held:
            self._waiting.append(piece)
        elif piece is None:
            self.reset()
        else:
            self.node_connections.come(self, piece)

    # --- the node's end ----------------------------------------------------------------------------------------

    def answer(self, piece: bytes | None) -> None:
        """Send something to the client, or, by None, that the connection is closed."""
        world = self._world
        self._unread_bytes += len(piece or b"")
        self._sent_bytes += len(piece or b"")
        late_s = self._draw() * (_LATENCY_S + self._pause_s)
        self._last_heard_at = max(world.now + late_s, self._last_heard_at)
        world.at(self._last_heard_at, self._tell, piece)

    def _tell(self, piece: bytes | None) -> None:
        if not self.is_over:
            self.is_over = piece is None
            self._unread_bytes -= len(piece or b"")
            if self._sent_bytes >= UNREAD_MAX and not self._unread_bytes:
                self._sent_bytes = 0
                self.node_connections.come(self, b"")
            self._on_data(piece)

    def set_paused(self, paused: bool) -> None:
        """Leave what comes where it is, or take it."""
        self.is_held = paused
        while self._waiting and not self.is_held:
            self._arrive(self._waiting.pop(0))


class NodeConnections:
    """Implements `Connections` for one node; and is a mailbox, from which the gateway takes all that has come at once.

    As on a real node, a connection is told of when it first says something, and not any more once the node has closed
    it.
    """

    def __init__(self, node: Node) -> None:
        self.node = node
        self.name = "connections"
        self.needs_disk = False
        self.gateway: Address[Traffic]
        self.wakes_at = 0.0
        self.is_rested = False
        self._open: Final[dict[int, Connection]] = {}
        self._events: Final[list[Connected | Received | Disconnected]] = []

    # --- what comes --------------------------------------------------------------------------------------------

    def come(self, connection: Connection, data: bytes) -> None:
        """A client has sent something."""
        if not connection.is_known:
            connection.is_known = True
            self._open[connection.number] = connection
            self._note(Connected(connection=connection.number, address="client"))
        if connection.number in self._open:
            self._note(Received(connection=connection.number, data=data))

    def gone(self, connection: Connection) -> None:
        """A client has gone, or was lost."""
        if self._open.pop(connection.number, None) is not None:
            self._note(Disconnected(connection=connection.number))

    def _note(self, event: Connected | Received | Disconnected) -> None:
        if self.node.is_dead:
            return
        self._events.append(event)
        if len(self._events) == 1:
            self.node.world.ready.append(self)

    @property
    def told(self) -> int:
        """None: all comes from clients."""
        return 0

    def take(self) -> None:
        """Tell the gateway."""
        events = tuple(self._events)
        self._events.clear()
        self.gateway.tell(Traffic(events=events, at=self.node.now()))

    def holds(self, kind: type[object]) -> bool:
        """No messages of actors."""
        return kind is bytes

    def begins_with(self, kind: type[object]) -> bool:
        """Likewise."""
        return kind is bytes

    # --- the port ----------------------------------------------------------------------------------------------

    def send(self, connection: int, data: bytes) -> None:
        """Send `data` behind all that was sent before."""
        client = self._open.get(connection)
        if client is not None:
            client.answer(data)

    def close(self, connection: int) -> None:
        """Close the connection, when all that was sent has left."""
        client = self._open.pop(connection, None)
        if client is not None:
            client.answer(None)

    def set_paused(self, connection: int, paused: bool) -> None:
        """Leave what the client sends in its socket, or go on reading."""
        client = self._open.get(connection)
        if client is not None and client.is_held != paused:
            client.set_paused(paused)

    def shut(self) -> None:
        """The process is gone, and its connections with it."""
        for client in self._open.values():
            client.answer(None)
        self._open.clear()
