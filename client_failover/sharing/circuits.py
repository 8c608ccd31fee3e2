"""The client's side of multiplexed connections: one socket to a node carries the circuits of many clients."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial
from typing import Final, Literal, Protocol

from client_failover.frames import encode
from client_failover.network import Dial, Loop, Receiver, Socket
from client_failover.nodes import SocketAddress
from protocol.resp import circuits as frames

UNSUPPORTED_S: Final = 30.0
"""Seconds for which clients get ordinary connections to a server that has refused to multiplex, as a proxy does."""
SUSPECT_AFTER_S: Final = 0.4
"""Seconds of silence after which a carrier gets no new circuits, if a circuit gives up waiting for a reply."""
POSITION_TIMEOUT_S: Final = 0.3
"""Seconds without the shared log position after which each subscriber asks for its own, and so tests its node."""
MOVE_S: Final = 5.0
"""Seconds for which a circuit that is connecting its socket takes all bytes of its carrier as a sign of life. Many TLS
handshakes at once are slow, and leaving the node would only repeat them at the next one.
"""

_ACCEPTED: Final = frames.ACCEPTED.encode()
_LINE_MAX: Final = 4096
_CLOSED: Final = "it closed the connection"


class CircuitReceiver(Receiver, Protocol):
    """The receiver of a circuit's events."""

    def on_position(self, position: str, /) -> None:
        """Take the value that `Circuit.position` had before the bytes that follow."""

    def wake(self) -> None:
        """Note that `Circuit.has_position` may have become False."""


@dataclass(frozen=True, slots=True)
class Surroundings:
    """The event loop of a hub. `on_error` takes an unexpected error of one client, which must not reach the others."""

    loop: Loop
    dial: Dial
    new_token: Callable[[], str]
    on_error: Callable[[Exception], None]

    def isolated(self, call: Callable[[], None]) -> None:
        """Call a function that works for one client."""
        try:
            call()
        except Exception as error:  # noqa: BLE001  # the caller is working for many clients
            self.on_error(error)


class Carriers:
    """The multiplexed connections of a proxy: at most one per node gets new circuits."""

    def __init__(self, surroundings: Surroundings) -> None:
        self._surroundings: Final = surroundings
        self._all: list[_Carrier] = []
        self._unsupported_until: Final[dict[SocketAddress, float]] = {}

    def open(self, address: SocketAddress, receiver: CircuitReceiver) -> Circuit:
        """Return a new connection to a node."""
        carrier = None
        if self._surroundings.loop.time() >= self._unsupported_until.get(address, -math.inf):
            carrier = next((each for each in self._all if each.address == address and each.takes_circuits), None)
            if carrier is None:
                self._all.append(carrier := _Carrier(self._surroundings, address, partial(self._avoid, address)))
        return Circuit(self._surroundings.dial, address, carrier, receiver)

    def _avoid(self, address: SocketAddress) -> None:
        self._unsupported_until[address] = self._surroundings.loop.time() + UNSUPPORTED_S

    def maintain(self, current: SocketAddress) -> None:
        """Close the unused carriers except that of the `current` node, and ask for the subscribers' position."""
        for carrier in tuple(self._all):
            if not carrier.circuits and not (carrier.takes_circuits and carrier.address == current):
                carrier.close()
            carrier.ask_for_position()
        self._all = [carrier for carrier in self._all if carrier.state is not _CarrierState.CLOSED]

    def close(self, reason: str) -> None:
        """Close all carriers."""
        for carrier in tuple(self._all):
            carrier.on_loss(reason)


class _CarrierState(Enum):
    """OPEN -> SUSPECT -> CLOSED, or OPEN -> CLOSED. Only an open carrier takes new circuits."""

    OPEN = auto()
    SUSPECT = auto()
    CLOSED = auto()


class _Carrier:
    """One multiplexed connection."""

    def __init__(self, surroundings: Surroundings, address: SocketAddress, on_refusal: Callable[[], None]) -> None:
        self._surroundings: Final = surroundings
        self._loop: Final = surroundings.loop
        self._on_refusal: Final = on_refusal
        self.address: Final = address
        self.token: Final = surroundings.new_token()
        self.circuits: Final[dict[int, Circuit]] = {}
        self.state = _CarrierState.OPEN
        self.is_late = False
        self.position = ""
        """The latest log position of the subscribers."""
        self.busy_at = -math.inf
        """The latest time at which a frame was still arriving. All circuits wait for it, however long it is."""
        self.heard_at = -math.inf
        self._count = self._asked = self._answered = 0
        self._waits_since = math.inf
        """The time of the first request since the node was last heard."""
        self._greeting = b""
        self._held: list[bytes] | None = []
        """The frames to send once the node has accepted the carrier."""
        self._parser: Final = frames.FrameParser(2**32)
        self._socket: Final = surroundings.dial(address, self)
        self._socket.write(encode(["SESSION", "MULTIPLEX", self.token]))

    @property
    def takes_circuits(self) -> bool:
        return self.state is _CarrierState.OPEN

    def time(self) -> float:
        return self._loop.time()

    def add(self, circuit: Circuit) -> int:
        self._count += 1
        self.circuits[self._count] = circuit
        return self._count

    def remove(self, number: int, *, was_opened: bool) -> None:
        del self.circuits[number]
        if was_opened:
            self.send(frames.frame(frames.CLOSE, number))
        if self._loop.time() >= self._waits_since + SUSPECT_AFTER_S:
            self.state = _CarrierState.SUSPECT

    def request(self, data: bytes) -> None:
        """Send frames to which the node replies."""
        self._waits_since = min(self._waits_since, self._loop.time())
        self.send(data)

    def send(self, data: bytes) -> None:
        if self._held is None:
            self._socket.write(data)
        else:
            self._held.append(data)

    def close(self) -> list[Circuit]:
        """Close the socket, and return the circuits that it had."""
        self.state = _CarrierState.CLOSED
        self._socket.abort()
        circuits = list(self.circuits.values())
        self.circuits.clear()
        for circuit in circuits:
            circuit.leave_carrier()
        return circuits

    def on_loss(self, reason: str, /) -> None:
        for circuit in self.close():
            self._surroundings.isolated(partial(circuit.on_carrier_end, reason))

    def on_data(self, data: bytes, /) -> None:
        self._waits_since, self.heard_at = math.inf, self._loop.time()
        if self._held is not None:
            self._on_greeting(self._greeting + data, self._held)
            return
        received = self._parser.feed(data) + self._parser.take_start()  # a large reply must count for its client
        for kind, number, payload in received:
            if kind == frames.POSITION:
                self._on_position(payload)
            elif (circuit := self.circuits.get(number)) is not None:
                self._surroundings.isolated(partial(circuit.on_frame, kind, payload))
        if self._parser.is_within_frame:
            self.busy_at = self._loop.time()

    def _on_greeting(self, greeting: bytes, held: list[bytes]) -> None:
        self._greeting = greeting
        if greeting == _ACCEPTED:
            self._held = None
            self.request(b"".join(held))
        elif not _ACCEPTED.startswith(greeting):
            self._on_refusal()
            for circuit in self.close():
                circuit.fall_back()

    def ask_for_position(self) -> None:
        if self._asked == self._answered and any(circuit.has_socket for circuit in self.circuits.values()):
            self._asked += 1
            self.request(frames.frame(frames.POSITION, 0))
            self._loop.call_at(self._loop.time() + POSITION_TIMEOUT_S, partial(self._check_position, self._asked))

    def _check_position(self, number: int) -> None:
        if self._answered < number:
            self.is_late = True
            for circuit in self.circuits.values():
                circuit.wake_subscriber()

    def _on_position(self, payload: bytes) -> None:
        position, counts = frames.parse_position(payload)
        for number, count in counts:
            if (circuit := self.circuits.get(number)) is not None:
                circuit.expect(count)
        self.position, self._answered, self.is_late = position, self._asked, False


class _Relay:
    """The receiver of a socket that a circuit takes. Once the socket is returned, its events are ignored."""

    def __init__(self, circuit: Circuit) -> None:
        self.circuit: Circuit | None = circuit
        self.returned: Socket | None = None
        """The socket, from its return until the node closes it. An earlier close could overtake the `RETURN`."""

    def release(self, socket: Socket) -> None:
        self.circuit, self.returned = None, socket

    def on_data(self, data: bytes, /) -> None:
        if self.circuit is not None:
            self.circuit.on_data(data)

    def on_loss(self, reason: str, /) -> None:
        self.returned = None
        if self.circuit is not None:
            self.circuit.on_loss(reason)


class _State(Enum):
    """The path of a circuit's bytes. `_TRANSITIONS` has its life cycle; besides, `abort` leads from any to CLOSED."""

    OPENING = auto()
    """On the carrier, and without a reply so far."""
    CARRIED = auto()
    MOVING = auto()
    """A socket has been dialed to take it. The carrier may still have bytes for it."""
    MOVED = auto()
    """The carrier has no more bytes for it, but the node has not confirmed that on the socket."""
    ON_SOCKET = auto()
    CLOSED = auto()


_TRANSITIONS: Final = {
    (_State.OPENING, "replied"): _State.CARRIED,
    (_State.OPENING, "socket ready"): _State.ON_SOCKET,  # as an ordinary connection
    (_State.CARRIED, "dialed"): _State.MOVING,
    (_State.MOVING, "moved"): _State.MOVED,
    (_State.MOVING, "socket ready"): _State.ON_SOCKET,  # only for the node's refusal
    (_State.MOVED, "socket ready"): _State.ON_SOCKET,
    (_State.ON_SOCKET, "returned"): _State.CARRIED,
}
_NEED_CARRIER: Final = (_State.OPENING, _State.CARRIED, _State.MOVING)


class Circuit:
    """One client's connection to a node: on a carrier, or on a socket of its own.

    Without a carrier it is an ordinary connection. A write must not precede the replies to the earlier ones, because
    it may take another path.
    """

    def __init__(self, dial: Dial, address: SocketAddress, carrier: _Carrier | None, receiver: CircuitReceiver) -> None:
        self._dial: Final = dial
        self._address: Final = address
        self._receiver: Final = receiver
        self._carrier = carrier
        self.number: Final = 0 if carrier is None else carrier.add(self)
        self._socket = dial(address, self) if carrier is None else None
        self._relay: _Relay | None = None
        self._unconfirmed: list[bytes] = []
        """The writes that the node has not got, if it refuses the circuit, or until the circuit has moved."""
        self._early = b""
        """While the circuit is moving to its socket, the bytes that have arrived there."""
        self._moves_until = -math.inf
        self._state = _State.ON_SOCKET if carrier is None else _State.OPENING
        self._is_paused = self._needs_socket = False
        self.was_write_long = False
        """True if the latest write was too long for the carrier."""
        self._received = 0
        self._expected = -1
        """The number of received bytes at which the carrier's position applies to this circuit."""
        self._kept_position = ""

    @property
    def has_socket(self) -> bool:
        """True if the circuit has a socket of its own, or is getting one."""
        return self._socket is not None

    @property
    def delayed_at(self) -> float:
        """The latest time at which the node was heard while a long frame or a handshake held up this circuit."""
        if (carrier := self._carrier) is None or self._state not in _NEED_CARRIER:
            return -math.inf
        return max(carrier.busy_at, min(carrier.heard_at, self._moves_until)) if self.has_socket else carrier.busy_at

    def _on(self, event: Literal["replied", "dialed", "moved", "socket ready", "returned"]) -> None:
        self._state = _TRANSITIONS.get((self._state, event), self._state)

    # --- the receiver's socket ---------------------------------------------------------------------------------

    def write(self, data: bytes, /) -> None:
        """Send requests."""
        carrier = self._carrier
        is_long = self.was_write_long = len(data) > frames.DATA_BYTES_MAX
        if self._socket is not None:
            (self._socket.write if self._state is _State.ON_SOCKET else self._unconfirmed.append)(data)
        elif carrier is None:
            return  # the receiver has been told of the loss
        elif self._state is _State.CARRIED and (is_long or self._needs_socket):
            self._on("dialed")
            self._unconfirmed, self._early = [data], b""
            self._relay, self._moves_until = _Relay(self), carrier.time() + MOVE_S
            self._socket = self._dial(self._address, self._relay)
            self._socket.write(encode(["SESSION", "TAKE", carrier.token, str(self.number)]))
        elif self._state is _State.CARRIED:
            carrier.request(frames.frame(frames.DATA, self.number, data))
        else:
            self._unconfirmed = [data]
            if is_long:
                carrier.remove(self.number, was_opened=False)
                self.fall_back()
            else:
                carrier.request(frames.frame(frames.OPEN, self.number) + frames.frame(frames.DATA, self.number, data))

    def set_paused(self, is_paused: bool, /) -> None:
        """Stop or continue reading from the circuit's own socket. The carrier is always read."""
        self._is_paused = is_paused
        if self._socket is not None and self._state is _State.ON_SOCKET:
            self._socket.set_paused(is_paused)

    def abort(self) -> None:
        """Drop the connection."""
        self._state = _State.CLOSED
        if self._socket is not None:
            self._socket.abort()
        elif self._relay is not None and self._relay.returned is not None:
            self._relay.returned.abort()
        if self._carrier is not None:
            self._carrier.remove(self.number, was_opened=True)
            self.leave_carrier()

    def request_socket(self) -> None:
        """Move to a socket with the next write after the first reply."""
        self._needs_socket = True

    def return_socket(self) -> None:
        """Continue on the carrier, if there is one. No request may be in flight."""
        self._needs_socket = False
        if self._carrier and self._socket and self._relay and self._state is _State.ON_SOCKET:
            self._on("returned")
            self._carrier.send(frames.frame(frames.RETURN, self.number))
            self._socket.set_paused(False)
            self._relay.release(self._socket)
            self._socket, self._received = None, 0  # both sides count anew, because a notice may have been lost

    # --- the shared log position -------------------------------------------------------------------------------

    @property
    def has_position(self) -> bool:
        """True while the carrier keeps the log position of this subscriber up to date."""
        return self._received == self._expected and self._carrier is not None and not self._carrier.is_late

    @property
    def position(self) -> str:
        """A log position that exactly the bytes received so far precede; empty if none is known."""
        carrier = self._carrier
        return carrier.position if carrier is not None and self._received == self._expected else self._kept_position

    def expect(self, count: int) -> None:
        """Note that the carrier's next position comes after `count` bytes of this circuit."""
        self._kept_position = self.position
        if count != self._received:
            self.wake_subscriber()
        self._expected = count

    def wake_subscriber(self) -> None:
        """Wake the receiver if it relies on the carrier's position."""
        if self._received == self._expected:
            self._receiver.wake()

    # --- events of the carrier and of the socket ---------------------------------------------------------------

    def on_frame(self, kind: int, payload: bytes) -> None:
        """Handle a frame from the node."""
        if kind == frames.DATA:
            if self._state is _State.OPENING:
                self._on("replied")
            self._deliver(payload)
        elif kind == frames.MOVED:
            self._on("moved")
            self.on_data(b"")
        elif self._carrier is not None:
            self._carrier.remove(self.number, was_opened=False)
            self.leave_carrier()
            if kind == frames.REFUSED:
                self.fall_back()
            else:
                self.on_carrier_end(_CLOSED)

    def leave_carrier(self) -> None:
        """Forget the carrier, which has forgotten this circuit."""
        self.expect(-1)
        self._carrier = None

    def on_carrier_end(self, reason: str) -> None:
        """Report the loss of the circuit, unless it has moved to its socket."""
        if self._state in _NEED_CARRIER:
            self.on_loss(reason)

    def fall_back(self) -> None:
        """Start again as an ordinary connection. The node has got nothing so far."""
        self._carrier, self._socket = None, self._dial(self._address, self)
        self._start_socket(self._socket)

    def _start_socket(self, socket: Socket) -> None:
        socket.set_paused(self._is_paused)
        socket.write(b"".join(self._unconfirmed))
        self._unconfirmed = []
        self._on("socket ready")

    def on_data(self, data: bytes, /) -> None:
        """Take bytes from the circuit's own socket. They follow all bytes of the carrier before `MOVED`."""
        if self._state is not _State.MOVING and self._state is not _State.MOVED:
            self._deliver(data)
            return
        early = self._early = self._early + data
        if not (early.startswith(_ACCEPTED) or _ACCEPTED.startswith(early)):
            self._on("socket ready")
            self._deliver(early[:_LINE_MAX])  # an error, such as that the node has too many clients
            self.on_loss(_CLOSED)
        elif self._state is _State.MOVED and self._socket is not None and len(early) >= len(_ACCEPTED):
            self._start_socket(self._socket)
            self._deliver(early.removeprefix(_ACCEPTED))

    def on_loss(self, reason: str, /) -> None:
        """Report the end of the connection."""
        if self._state is not _State.CLOSED:
            self.abort()
            self._receiver.on_loss(reason)

    def _deliver(self, data: bytes) -> None:
        if data and self._state is not _State.CLOSED:
            self._receiver.on_position(self.position)
            self._received, self._kept_position = self._received + len(data), ""
            self._receiver.on_data(data)
