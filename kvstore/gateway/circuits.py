"""Multiplexed connections: a proxy's clients as circuits on one socket, each with its own `ClientConnection`.

To the rest of the gateway, a circuit is a connection like any other, so logins, `CLIENT LIST` and `CLIENT KILL` apply
to each client. A circuit has no flow control. For more than short requests, it moves to a socket of its own, and keeps
its `ClientConnection`.
"""

from collections.abc import Container, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import Final, TypeAlias

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.clients import FIRST_CIRCUIT_ID, Handover
from kvstore.gateway.ports import Connections
from messages.kvstore.gateway import Connected, Disconnected, Received
from protocol.resp import circuits as frames

CIRCUITS_MAX: Final = 30_000
"""Maximum number of circuits of a node. Further clients of a proxy get ordinary connections."""
ANONYMOUS_CIRCUITS_MAX: Final = 1_000
"""Maximum number of circuits on all multiplexed connections on which no client has logged in yet."""

_FIRST_PORT: Final = 65_536
"""The port in the address of the first circuit. Each needs an address of its own, for `CLIENT KILL`."""

Event: TypeAlias = Connected | Received | Disconnected


@dataclass(slots=True, eq=False)
class _Carrier:
    """A multiplexed connection."""

    socket: int
    handover: Handover
    parser: frames.FrameParser = field(default_factory=lambda: frames.FrameParser(frames.DATA_BYTES_MAX))
    circuits: dict[int, _Circuit] = field(default_factory=dict)
    has_login: bool = False


@dataclass(slots=True, eq=False)
class _Circuit:
    """A circuit. `id` is its connection number in the gateway, and `number` its name on the carrier."""

    id: int
    number: int
    carrier: _Carrier | None
    socket: int | None = None
    unanswered_bytes: int = 0
    sent_bytes: int = 0
    reported_bytes: int = -1
    """The value of `sent_bytes` in the latest report of the log position; -1 if that does not apply to the circuit."""


class Circuits:
    """The gateway's `Connections`, by connection numbers that name either sockets or circuits.

    The numbers of circuits start at a hash of `process`. A proxy's client may still name itself by the `CLIENT ID` from
    an earlier node, so no other node, and no later process of the same node, should give out that number.
    """

    def __init__(self, sockets: Connections, clients: Mapping[int, ClientConnection], process: str) -> None:
        self._sockets: Final = sockets
        self._clients: Final = clients
        self._carriers: Final[dict[int, _Carrier]] = {}
        self.multiplexed: Final[Container[int]] = self._carriers
        """The sockets that carry circuits."""
        self._by_token: Final[dict[str, _Carrier]] = {}
        self._by_id: Final[dict[int, _Circuit]] = {}
        self._by_socket: Final[dict[int, _Circuit]] = {}
        self._first_id: Final = FIRST_CIRCUIT_ID + int.from_bytes(blake2b(process.encode(), digest_size=6).digest())
        """Six bytes keep the IDs below 2**53, so they are exact in JavaScript."""
        self._next_id = self._first_id
        self._anonymous = 0
        self._asking: Final[dict[_Carrier, None]] = {}
        self.needs_position = False
        """True if a carrier has requested the log position since the gateway last cleared this flag."""

    # --- sockets and circuits -----------------------------------------------------------------------------------

    def connection_at(self, socket: int) -> int:
        """Return the number of the connection whose bytes a socket carries. Any thread may call this."""
        circuit = self._by_socket.get(socket)
        return socket if circuit is None else circuit.id

    def socket_of(self, connection: int) -> int:
        """Return the number of a connection's own socket, which names none if it has none."""
        circuit = self._by_id.get(connection)
        return connection if circuit is None or circuit.socket is None else circuit.socket

    def has_login(self, socket: int) -> bool:
        """Return True if a socket is multiplexed, and one of its clients has logged in. Any thread may call this."""
        carrier = self._carriers.get(socket)
        return carrier is not None and carrier.has_login

    def take_over(self, handover: Handover) -> None:
        """Make a socket that was handed over a carrier or a circuit's own. Close it if that is not possible."""
        socket, carrier = handover.connection, self._by_token.get(handover.token)
        circuit = None if carrier is None or handover.circuit is None else carrier.circuits.get(handover.circuit)
        self._sockets.set_paused(socket, False)
        if carrier is None and handover.circuit is None:
            self._carriers[socket] = self._by_token[handover.token] = _Carrier(socket, handover)
        elif circuit is not None and circuit.socket is None:
            circuit.socket, self._by_socket[socket] = socket, circuit
            self._tell(circuit, frames.MOVED)
            self._clients[circuit.id].receive(b"")  # the new socket counts its output from zero
        else:
            self._sockets.close(socket)

    # --- input -------------------------------------------------------------------------------------------------

    def demultiplex(self, events: Iterable[Event]) -> Iterable[Event]:
        """Turn the events of sockets into those of connections. Handle each before taking the next."""
        return self._demultiplex(events) if self._carriers or self._by_socket else events

    def _demultiplex(self, events: Iterable[Event]) -> Iterator[Event]:
        for event in events:
            if (circuit := self._by_socket.get(event.connection)) is not None:
                if isinstance(event, Received):
                    yield Received(connection=circuit.id, data=event.data)
                elif isinstance(event, Disconnected):
                    if not event.half_closed:
                        self.close(circuit.id)
                    yield Disconnected(connection=circuit.id, half_closed=event.half_closed)
            elif (carrier := self._carriers.get(event.connection)) is None:
                yield event
            elif not isinstance(event, Received):
                yield from self._end(carrier)
            elif event.data:
                yield from self._receive(carrier, event.data)
            else:  # its output has drained
                carried = [each.id for each in carrier.circuits.values() if each.socket is None]
                yield from (Received(connection=each, data=b"") for each in carried)

    def _receive(self, carrier: _Carrier, data: bytes) -> Iterator[Event]:
        try:
            received = carrier.parser.feed(data)
        except ValueError:
            yield from self._end(carrier)
            return
        self._sockets.send(carrier.socket, b"")  # before a login, this is what lets the next piece of input follow
        for kind, number, payload in received:
            circuit = carrier.circuits.get(number)
            if kind == frames.POSITION:
                self._asking[carrier], self.needs_position = None, True
            elif circuit is None:
                yield from self._open(carrier, number) if kind == frames.OPEN else ()
            elif kind == frames.DATA and circuit.unanswered_bytes + len(payload) <= frames.DATA_BYTES_MAX:
                circuit.unanswered_bytes += len(payload)
                yield Received(connection=circuit.id, data=payload)
            elif kind == frames.RETURN:
                self._release_socket(circuit)
                circuit.sent_bytes = 0
                yield Received(connection=circuit.id, data=b"")
            else:  # CLOSE, or a breach of the protocol
                self.close(circuit.id)
                yield Disconnected(connection=circuit.id)

    def _open(self, carrier: _Carrier, number: int) -> Iterator[Event]:
        if len(self._by_id) >= CIRCUITS_MAX or (not carrier.has_login and self._anonymous >= ANONYMOUS_CIRCUITS_MAX):
            self._sockets.send(carrier.socket, frames.frame(frames.REFUSED, number))
            return
        circuit = carrier.circuits[number] = self._by_id[self._next_id] = _Circuit(self._next_id, number, carrier)
        self._next_id += 1
        self._anonymous += not carrier.has_login
        host, port = carrier.handover.address.rpartition(":")[0], _FIRST_PORT + circuit.id - self._first_id
        yield Connected(connection=circuit.id, address=f"{host}:{port}", local_address=carrier.handover.local_address)

    def _end(self, carrier: _Carrier) -> Iterator[Event]:
        """Close a carrier and its circuits. Those with sockets of their own continue."""
        del self._carriers[carrier.socket], self._by_token[carrier.handover.token]
        self._asking.pop(carrier, None)
        self._sockets.close(carrier.socket)
        self._anonymous -= 0 if carrier.has_login else len(carrier.circuits)
        for circuit in carrier.circuits.values():
            circuit.carrier = None
            if circuit.socket is None:
                del self._by_id[circuit.id]
                yield Disconnected(connection=circuit.id)

    # --- output ------------------------------------------------------------------------------------------------

    def port(self) -> Connections:
        """Return the shortest way to the present connections: the sockets themselves, if there are no circuits."""
        return self if self._by_id else self._sockets

    def send(self, connection: int, data: bytes, /) -> None:
        """Send bytes to a client."""
        if connection < FIRST_CIRCUIT_ID:
            self._sockets.send(connection, data)
        elif (circuit := self._by_id.get(connection)) is not None:
            carrier, client = circuit.carrier, self._clients[connection]
            circuit.sent_bytes += len(data)
            if not client.has_more:  # a circuit cannot be paused, so its queued requests must keep counting
                circuit.unanswered_bytes = 0
            if carrier is not None and not carrier.has_login and client.is_authenticated:
                carrier.has_login = True
                self._anonymous -= len(carrier.circuits)
            if circuit.socket is not None:
                self._sockets.send(circuit.socket, data)
            elif data:
                self._tell(circuit, frames.DATA, data)

    def close(self, connection: int, /) -> None:
        """Close a client's connection after its output."""
        if connection < FIRST_CIRCUIT_ID:
            self._sockets.close(connection)
        elif (circuit := self._by_id.pop(connection, None)) is not None:
            self._tell(circuit, frames.CLOSE)
            self._release_socket(circuit)
            if circuit.carrier is not None:
                del circuit.carrier.circuits[circuit.number]
                self._anonymous -= not circuit.carrier.has_login

    def set_paused(self, connection: int, paused: bool, /) -> None:
        """Pause or resume reading from a client that has a socket of its own."""
        if connection < FIRST_CIRCUIT_ID:
            self._sockets.set_paused(connection, paused)
        elif (circuit := self._by_id.get(connection)) is not None and circuit.socket is not None:
            self._sockets.set_paused(circuit.socket, paused)

    def report_position(self, position: str, held: Container[int]) -> None:
        """Send the log position to the carriers that want it. The messages up to it must have been delivered.

        It applies to each subscriber whose output is not `held`, after as many bytes as its circuit has had by now.
        Only the numbers that have changed are sent, so idle subscribers add nothing.
        """
        for carrier in self._asking:
            counts, has_subscribers = [], False
            for circuit in carrier.circuits.values():
                client = self._clients[circuit.id]
                applies = client.is_subscribed and not client.is_waiting and circuit.id not in held
                has_subscribers = has_subscribers or applies
                if (count := circuit.sent_bytes if applies else -1) != circuit.reported_bytes:
                    circuit.reported_bytes = count
                    counts.append((circuit.number, count))
            self._sockets.send(carrier.socket, frames.position_frame(position if has_subscribers else "", counts))
        self._asking.clear()

    def _tell(self, circuit: _Circuit, kind: int, payload: bytes = b"") -> None:
        if circuit.carrier is not None:
            self._sockets.send(circuit.carrier.socket, frames.frame(kind, circuit.number, payload))

    def _release_socket(self, circuit: _Circuit) -> None:
        if circuit.socket is not None:
            del self._by_socket[circuit.socket]
            self._sockets.close(circuit.socket)
            circuit.socket = None
