"""A node's single TCP port, shared by clients and peers, and the poll loop that reads from both."""

import socket
from collections.abc import Callable
from typing import Final

from structlog.typing import FilteringBoundLogger

from actors.runtime.clock import now
from messages.ids import Instant, NodeId
from protocol.net.address import HostPort
from protocol.net.sockets import Waker
from protocol.net.tls import Tls
from server.net.acceptor import Acceptor
from server.net.clients import ClientLimits, ClientSockets
from server.net.poller import READ, poller
from server.net.tls_handshake import FailedHandshake, TlsHandshaker
from server.peers.inbound import HelloHandler, InboundConnections

SWEEP_S: Final = 1.0
"""Interval in seconds at which connection timeouts are checked."""

_READY_MAX: Final = 32
"""Maximum number of ready descriptors per poll; all clients count as one. Each poll allocates an array of this size."""


class Listener:
    """Polls the listening socket, peers and clients; input is collected in `inbound.payloads` and `clients.events`.

    Only `wake` may be called from other threads. While `is_gateway_busy`, the gateway uses `clients` on another thread,
    so only the established peer connections are polled. That also applies backpressure to the clients.
    """

    def __init__(
        self,
        listener: socket.socket,
        *,
        handler: HelloHandler,
        on_linked: Callable[[NodeId, HostPort], None],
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
            handler=handler,
            poller=self._poller,
            bytes_max=frame_bytes_max,
            on_linked=on_linked,
            audit=audit,
            log=log,
            owner=(lambda _: None) if tls is None else tls.owner,
        )
        self.clients: Final = ClientSockets(limits=limits, hand_over=self.inbound.add, audit=audit, log=log)
        self._handshakes: Final = None if tls is None else TlsHandshaker(tls.accepting, self._waker.wake)
        on_accept = self.clients.add if self._handshakes is None else self._handshakes.add
        self._acceptor: Final = Acceptor(listener, self._poller, on_accept, audit, self._has_room)
        self._audit: Final = audit
        self._waker_fd: Final = self._waker.fileno()
        self._clients_fd: Final = self.clients.poller.fileno()
        self._poller.register(self._waker_fd, READ)
        self._poller.register(self._clients_fd, READ)
        self._sweep_at = now()
        self.is_gateway_busy: Callable[[], bool] = lambda: False
        self.serves_clients = True
        """False if the last poll has left the clients to a busy gateway."""

    def poll(self, timeout_s: float) -> bool:
        """Wait at most `timeout_s`, and read a bounded amount of input; returns True if any is ready for delivery.

        Only a limited number of clients is read per call, so that they cannot starve the peers.
        """
        if self.is_gateway_busy() == self.serves_clients:
            self._toggle_clients()
        has_input = self.inbound.payloads or (self.serves_clients and self.clients.events)
        ready = self._poller.poll(0 if has_input else timeout_s, _READY_MAX)
        at = now()
        for fd, _ in ready:
            if fd == self._waker_fd:
                self._waker.drain()
                self._adopt_handshaken(at)
            elif fd == self._clients_fd:
                self.clients.poll(at)
            elif not self.inbound.read(fd, at):
                self._acceptor.accept_ready(at)
        if at >= self._sweep_at:
            self._sweep(at)
        return bool(self.inbound.payloads or self.inbound.closed or (self.serves_clients and self.clients.events))

    def _toggle_clients(self) -> None:
        """Stop or resume polling the clients and accepting connections."""
        self.serves_clients = not self.serves_clients
        self._poller.modify(self._clients_fd, READ if self.serves_clients else 0)
        if self.serves_clients:
            self._acceptor.resume()
            self._adopt_handshaken(now())
        else:
            self._acceptor.pause()

    def _adopt_handshaken(self, at: Instant) -> None:
        """Register the connections whose TLS handshake has succeeded, and log those that have failed."""
        for each in () if self._handshakes is None or not self.serves_clients else self._handshakes.finished():
            if isinstance(each, FailedHandshake):
                self.inbound.log_refusal(each.origin, each.reason)
            else:
                self.clients.add(each, at)
        if self.serves_clients and self._handshakes is not None and self._handshakes.is_full and self._has_room():
            self._acceptor.resume()

    def _has_room(self) -> bool:
        """Return False while TLS handshakes occupy the connection slots that the clients have left (backpressure)."""
        handshakes = self._handshakes
        if handshakes is None:
            return True
        handshakes.is_full = handshakes.pending >= max(1, self.clients.free_slots)
        return not handshakes.is_full

    def _sweep(self, at: Instant) -> None:
        self._sweep_at = Instant(at + SWEEP_S)
        self.inbound.sweep(at)
        if self._handshakes is not None and self._handshakes.is_full:
            self._audit.warning("door.shut", error=f"{self._handshakes.pending} TLS handshakes are pending")
        if self.serves_clients:
            self._acceptor.resume()
            self.clients.sweep(at)

    def close(self) -> None:
        """Close all connections and pollers. The listening socket stays open."""
        if self._handshakes is not None:
            self._handshakes.close()
        self.inbound.close()
        self.clients.close_all()
        self._poller.close()
        self._waker.close()
