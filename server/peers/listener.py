"""The one port of a node: who connects is a client or another node, and all that comes is taken by one poll."""

import socket
from collections.abc import Callable
from typing import Final

from structlog.typing import FilteringBoundLogger

from actors.clock import now
from messages.ids import Instant, NodeId
from server.net.acceptor import Door
from server.net.address import Address
from server.net.clients import Clients, Limits
from server.net.poller import READ, poller
from server.net.streams import Waker
from server.net.tls import Tls
from server.net.tls_handshake import Handshakes, Unsafe
from server.peers.inbound import Arrivals, Host

SWEEP_S: Final = 1.0
"""How often what has a time limit is looked at."""

_READY_MAX: Final = 32
"""So many descriptors are seen to at once, of which all clients are one; room for them is made with each poll."""


class Port:
    """Used by one thread, but for `wake`; what has come is in `arrivals.taken` and `clients.events`."""

    def __init__(
        self,
        listener: socket.socket,
        *,
        host: Host,
        heard: Callable[[NodeId, Address], None],
        frame_bytes_max: int,
        limits: Limits,
        tls: Tls | None,
        audit: FilteringBoundLogger,
        say: Callable[[str], None],
    ) -> None:
        self._poller: Final = poller()
        self._waker: Final = Waker()
        self.wake: Final = self._waker.wake
        self.arrivals: Final = Arrivals(
            host=host,
            poller=self._poller,
            bytes_max=frame_bytes_max,
            heard=heard,
            audit=audit,
            say=say,
            owner=(lambda _: None) if tls is None else tls.owner,
        )
        self.clients: Final = Clients(limits=limits, hand_over=self.arrivals.take, audit=audit)
        self._handshakes: Final = None if tls is None else Handshakes(tls.accepting, self._waker.wake)
        enter = self.clients.take if self._handshakes is None else self._handshakes.take
        self._door: Final = Door(listener, self._poller, enter, audit)
        self._waker_fd: Final = self._waker.fileno()
        self._clients_fd: Final = self.clients.poller.fileno()
        self._poller.register(self._waker_fd, READ)
        self._poller.register(self._clients_fd, READ)
        self._sweep_at = now()

    def take(self, timeout_s: float) -> bool:
        """Take what has come, up to a bound; whether there was anything.

        Other nodes are looked after first, and clients behind them, not too many at once.
        """
        ready = self._poller.poll(0 if self.clients.events or self.arrivals.taken else timeout_s, _READY_MAX)
        at = now()
        for fd, _ in ready:
            if fd == self._waker_fd:
                self._waker.rest()
                self._enter(at)
            elif fd == self._clients_fd:
                self.clients.look(at)
            elif not self.arrivals.look(fd, at):
                self._door.look(at)
        if at >= self._sweep_at:
            self._sweep(at)
        return bool(self.arrivals.taken or self.clients.events)

    def _enter(self, at: Instant) -> None:
        """Take over those with whom all can be said safely now."""
        for each in () if self._handshakes is None else self._handshakes.done():
            if isinstance(each, Unsafe):
                self.arrivals.tell_refused(each.origin, each.reason)
            else:
                self.clients.take(each, at)

    def _sweep(self, at: Instant) -> None:
        self._sweep_at = Instant(at + SWEEP_S)
        self._door.open()
        self.arrivals.sweep(at)
        self.clients.sweep(at)

    def close(self) -> None:
        """Let go of everything but the listener."""
        if self._handshakes is not None:
            self._handshakes.close()
        self.arrivals.close()
        self.clients.close_all()
        self._poller.close()
        self._waker.close()
