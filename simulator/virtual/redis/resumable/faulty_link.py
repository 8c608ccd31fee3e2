"""A client's connection to a node that may break or stall at any byte, in either direction."""

from collections.abc import Callable
from random import Random
from typing import Final, Protocol

from messages.ids import NodeId
from simulator.virtual.redis.client import ClientEnvironment

_UNNOTICED: Final = 0.5
"""Probability that the node does not notice at once that the client has lost or left the connection."""
_STALLS: Final = 0.3
"""Share of the faults in which the connection only stops delivering, so that neither end is told."""
_LINGERS_S: Final = (0.2, 4.0)
"""Minimum and maximum seconds until the node notices. Stalled requests arrive during this time."""
_IN_PIECES: Final = 0.2


class LinkOwner(Protocol):
    """The receiver of a link's events."""

    def on_bytes(self, data: bytes, /) -> None:
        """Take bytes from the node."""

    def on_lost(self) -> None:
        """Note that the connection was refused, reset or closed."""


class LinkFaults:
    """The faults of all links of a run: `percent` of the sends of both ends fail, until the time `until`."""

    def __init__(self, clients: ClientEnvironment, rng: Random, percent: float, until: float) -> None:
        self.clients: Final = clients
        self.rng: Final = rng
        self._percent: Final = percent
        self._until: Final = until
        self.lingering = 0
        """The number of connections that their client has left, and that their node still considers open."""

    def happens(self, probability: float) -> bool:
        """Return True with this probability, while faults are injected."""
        return self.clients.now < self._until and self.rng.random() < probability

    def cut(self, data: bytes) -> int | None:
        """Return the number of bytes of `data` that arrive before a fault; None if there is no fault."""
        if not self.happens(self._percent / 100):
            return None
        return self.rng.choice((0, len(data), self.rng.randrange(len(data) + 1)))


class FaultyLink:
    """One connection to the node `name`, or a refused attempt if that node is down or `is_refused` is set."""

    def __init__(self, faults: LinkFaults, owner: LinkOwner, name: NodeId, pause_s: float, *, is_refused: bool) -> None:
        self._faults: Final = faults
        self._owner: Final = owner
        self.name: Final = name
        self._connection: Final = None if is_refused else faults.clients.connect(self._on_data, pause_s, name)
        self.node: Final = None if self._connection is None else self._connection.node_connections.node
        self.failed_at: float | None = None
        """The time of the injected fault, after which nothing passes."""
        self._is_left = False
        self._stalled = b""
        if self._connection is None:
            self.reset()

    def send(self, data: bytes) -> None:
        """Send bytes to the node."""
        if self._connection is None or self.failed_at is not None:
            return
        cut = self._faults.cut(data)
        for piece in self._pieces(data[:cut]):
            self._connection.send(piece)
        if cut is not None:
            self._stalled = data[cut:]
            self._fail()

    def _on_data(self, data: bytes | None) -> None:
        if self._is_left or self.failed_at is not None:
            return
        if data is None:
            self._owner.on_lost()
            return
        cut = self._faults.cut(data)
        for piece in self._pieces(data[:cut]):
            self._unless_left(lambda: self._owner.on_bytes(piece))  # noqa: B023 - called at once
        if cut is not None:
            self._fail()

    def _pieces(self, data: bytes) -> list[bytes]:
        rng = self._faults.rng
        at = rng.randrange(len(data) + 1) if rng.random() < _IN_PIECES else 0
        return [piece for piece in (data[:at], data[at:]) if piece]

    def _fail(self) -> None:
        self.failed_at = self._faults.clients.now
        if self._faults.rng.random() >= _STALLS:
            self.reset()

    def reset(self) -> None:
        """Make the client's end report an error, a moment from now."""
        self._faults.clients.later(
            0.01 * self._faults.rng.random() ** 2, lambda: self._unless_left(self._owner.on_lost)
        )

    def _unless_left(self, task: Callable[[], None]) -> None:
        if not self._is_left:
            task()

    def leave(self) -> None:
        """Close the client's end. The node may get the rest of a request afterwards, and notice the end even later."""
        faults, connection = self._faults, self._connection
        self._is_left = True
        if connection is None:
            return
        if not faults.happens(_UNNOTICED):
            connection.reset()
            return

        def notice() -> None:
            faults.lingering -= 1
            connection.reset()

        faults.lingering += 1
        lingers_s = faults.rng.uniform(*_LINGERS_S)
        if self._stalled:
            faults.clients.later(lingers_s * faults.rng.random() ** 2, lambda: connection.send(self._stalled))
        faults.clients.later(lingers_s, notice)
