"""Simulated client connections of a node: the server's `Connections` port, and the client's end of each."""

from collections.abc import Callable
from functools import partial
from typing import Final

from kvstore.connections.backpressure import UNREAD_MAX
from messages.address import Address
from messages.kvstore.gateway import Connected, Disconnected, Received, Traffic
from messages.kvstore.topology import TopologyChanged
from simulator.virtual.work import BYTES_PER_UNIT
from simulator.virtual.world.environment import Environment
from simulator.virtual.world.node import Node

_LATENCY_S: Final = 0.001
"""Maximum one-way latency between client and node, in seconds; no data is lost while the connection lasts."""


class Connection:
    """A simulated TCP connection: data arrives in order, in pieces and with latency, until the connection breaks.

    `on_data` receives the node's data, and None at the end of the stream. A slow client takes up to `pause_s` extra
    seconds to read each piece.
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
        """Bytes sent since the node was last notified that the client has drained its output."""
        self.is_held = False
        self.is_known = False
        """True once the node has received the `Connected` event for this connection."""
        self.is_over = False

    # --- the client's end --------------------------------------------------------------------------------------

    def send(self, piece: bytes | None) -> None:
        """Send data to the node; None signals the end of the stream."""
        world = self._world
        self._last_sent_at = max(world.now + self._draw() * _LATENCY_S, self._last_sent_at)
        world.at(self._last_sent_at, self._arrive, piece)

    def reset(self) -> None:
        """Abort the connection, discarding the data in flight in both directions."""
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
        """Send data to the client; None closes the connection."""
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
        """Pause or resume the delivery of the client's data to the node, for backpressure."""
        self.is_held = paused
        while self._waiting and not self.is_held:
            self._arrive(self._waiting.pop(0))


class NodeConnections:
    """Implements `Connections` for one node, and acts as a mailbox that gives the gateway all pending events at once.

    As on a real node, the gateway learns of a connection with its first data, and gets no events for it after closing
    it.
    """

    def __init__(self, node: Node) -> None:
        self.node = node
        self.name = "connections"
        self.needs_disk = False
        self.gateway: Address[Traffic | TopologyChanged]
        self.wakes_at = 0.0
        self.is_rested = False
        self._open: Final[dict[int, Connection]] = {}
        self._events: Final[list[Connected | Received | Disconnected]] = []

    # --- incoming events ---------------------------------------------------------------------------------------

    def come(self, connection: Connection, data: bytes) -> None:
        """Queue data from a client for the gateway, preceded by `Connected` if the connection is new."""
        if not connection.is_known:
            connection.is_known = True
            self._open[connection.number] = connection
            self._note(Connected(connection=connection.number, address="client"))
        if connection.number in self._open:
            self._note(Received(connection=connection.number, data=data))

    def gone(self, connection: Connection) -> None:
        """Queue a `Disconnected` event for a connection that the client closed or that broke."""
        if self._open.pop(connection.number, None) is not None:
            self._note(Disconnected(connection=connection.number))

    def half_close(self, connection: Connection) -> None:
        """Queue the end of file of a client that has closed its socket. The node can still write to it."""
        if connection.number in self._open:
            self._note(Disconnected(connection=connection.number, half_closed=True))

    def _note(self, event: Connected | Received | Disconnected) -> None:
        if self.node.is_dead:
            return
        self._events.append(event)
        if len(self._events) == 1:
            self.node.world.ready.append(self)

    @property
    def told(self) -> int:
        """The number of queued actor messages: always 0, because all events come from clients."""
        return 0

    def take(self) -> None:
        """Send all queued connection events to the gateway in one `Traffic` message."""
        events = tuple(self._events)
        self._events.clear()
        self.gateway.tell(Traffic(events=events, at=self.node.now()))

    def holds(self, kind: type[object]) -> bool:
        """Return True only for `bytes`: this mailbox holds client data and no actor messages."""
        return kind is bytes

    def begins_with(self, kind: type[object]) -> bool:
        """Return True only for `bytes`: the oldest item is client data, never an actor message."""
        return kind is bytes

    # --- the port ----------------------------------------------------------------------------------------------

    def send(self, connection: int, data: bytes) -> None:
        """Send `data` to the client, after all data sent earlier."""
        client = self._open.get(connection)
        if client is not None:
            self.node.emit(partial(client.answer, data), len(data) / BYTES_PER_UNIT)

    def close(self, connection: int) -> None:
        """Close the connection once all data sent so far has been delivered."""
        client = self._open.pop(connection, None)
        if client is not None:
            self.node.emit(partial(client.answer, None), 0)

    def set_paused(self, connection: int, paused: bool) -> None:
        """Pause or resume reading from the client, for backpressure."""
        client = self._open.get(connection)
        if client is not None and client.is_held != paused:
            client.set_paused(paused)

    def shut(self) -> None:
        """Close all connections, because the node's process has ended."""
        for client in self._open.values():
            client.answer(None)
        self._open.clear()
