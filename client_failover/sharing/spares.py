"""Connections to the next node that are kept ready, so that a failover waits for no TLS handshake."""

from typing import Final

from client_failover.network import Dial, Loop, Receiver, Socket
from client_failover.nodes import SocketAddress

SPARES: Final = 3
"""Number of spare connections: for the circuits, for writes, and for reads."""
RENEW_AFTER_S: Final = 60.0
"""Seconds after which a spare connection is replaced, because a firewall may have forgotten it."""


class _Spare:
    """A connection that has sent nothing. Once it is taken, its events go to the new receiver."""

    def __init__(self, dial: Dial, address: SocketAddress, now: float) -> None:
        self.address: Final = address
        self.expires_at = now + RENEW_AFTER_S
        self._receiver: Receiver | None = None
        self.socket: Final = dial(address, self)

    def take(self, receiver: Receiver) -> Socket:
        self._receiver = receiver
        return self.socket

    def on_data(self, data: bytes, /) -> None:
        if self._receiver is None:
            self.expires_at = 0.0
        else:
            self._receiver.on_data(data)

    def on_loss(self, reason: str, /) -> None:
        self.expires_at = 0.0
        if self._receiver is not None:
            self._receiver.on_loss(reason)


class SpareSockets:
    """A `Dial` that uses a spare connection if it has one to that address."""

    def __init__(self, loop: Loop, dial: Dial) -> None:
        self._loop: Final = loop
        self._dial: Final = dial
        self._spares: Final[list[_Spare]] = []

    def __call__(self, address: SocketAddress, receiver: Receiver, /) -> Socket:
        """Start connecting to a node."""
        now = self._loop.time()
        for spare in self._spares:
            if spare.address == address and now < spare.expires_at:
                self._spares.remove(spare)
                return spare.take(receiver)
        return self._dial(address, receiver)

    def keep_ready(self, address: SocketAddress | None) -> None:
        """Have spare connections to this address, and to no other."""
        now = self._loop.time()
        for spare in [each for each in self._spares if each.address != address or now >= each.expires_at]:
            self._spares.remove(spare)
            spare.socket.abort()
        while address is not None and len(self._spares) < SPARES:
            self._spares.append(_Spare(self._dial, address, now))
