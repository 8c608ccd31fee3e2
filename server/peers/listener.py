"""The one port of a node: who connects is a client or another node, and all that comes is taken by one poll."""

import socket
from collections.abc import Callable
from typing import Final

from structlog.typing import FilteringBoundLogger

from actors.clock import now
from messages.ids import Instant, NodeId
from server.net.acceptor import Acceptor
from server.net.address import Address
from server.net.clients import ClientConnections, ClientLimits
from server.net.poller import READ, poller
from server.net.streams import Waker
from server.net.tls import Tls
from server.net.tls_handshake import FailedHandshake, TlsHandshaker
from server.peers.inbound import HelloHandler, InboundConnections

SWEEP_S: Final = 1.0
"""How often what has a time limit is looked at."""

_READY_MAX: Final = 32
"""So many descriptors are seen to at once, of which all clients are one; room for them is made with each poll."""


class Listener:
    """Used by one thread, but for `wake`; what has come is in `arrivals.taken` and `clients.events`."""

    def __init__(
        self,
        listener: socket.socket,
        *,
        host: HelloHandler,
        heard: Callable[[NodeId, Address], None],
        frame_bytes_max: int,
        limits: ClientLimits,
        tls: Tls | None,
        audit: FilteringBoundLogger,
        log: Callable[[str], None],
    ) -> None:
        self._poller: Final = poller()
        self._waker: Final = Waker()
        self.wake: Final = self._waker.wake
        self.inbound: Final = InboundConnections(
            host=host,
            poller=self._poller,
            bytes_max=frame_bytes_max,
            heard=heard,
            audit=audit,
            log=log,
            owner=(lambda _: None) if tls is None else tls.owner,
        )
        self.clients: Final = ClientConnections(limits=limits, hand_over=self.inbound.take, audit=audit)
        self._handshakes: Final = None if tls is None else TlsHandshaker(tls.accepting, self._waker.wake)
        enter = self.clients.take if self._handshakes is None else self._handshakes.take
        self._acceptor: Final = Acceptor(listener, self._poller, enter, audit)
        self._waker_fd: Final = self._waker.fileno()
        self._clients_fd: Final = self.clients.poller.fileno()
        self._poller.register(self._waker_fd, READ)
        self._poller.register(self._clients_fd, READ)
        self._sweep_at = now()

    def take(self, timeout_s: float) -> bool:
        """Take what has come, up to a bound; whether there was anything.

        Other nodes are looked after first, and clients behind them, not too many at once.
        """
        ready = self._poller.poll(0 if self.clients.events or self.inbound.taken else timeout_s, _READY_MAX)
        at = now()
        for fd, _ in ready:
            if fd == self._waker_fd:
                self._waker.rest()
                self._enter(at)
            elif fd == self._clients_fd:
                self.clients.look(at)
            elif not self.inbound.look(fd, at):
                self._acceptor.look(at)
        if at >= self._sweep_at:
            self._sweep(at)
        return bool(self.inbound.taken or self.clients.events)

    def _enter(self, at: Instant) -> None:
        """Take over those with whom all can be said safely now."""
        for each in () if self._handshakes is None else self._handshakes.done():
            if isinstance(each, FailedHandshake):
                self.inbound.log_refusal(each.origin, each.reason)
            else:
                self.clients.take(each, at)

    def _sweep(self, at: Instant) -> None:
        self._sweep_at = Instant(at + SWEEP_S)
        self._acceptor.open()
        self.inbound.sweep(at)
        self.clients.sweep(at)

    def close(self) -> None:
        """Let go of everything but the listener."""
        if self._handshakes is not None:
            self._handshakes.close()
        self.inbound.close()
        self.clients.close_all()
        self._poller.close()
        self._waker.close()
