"""Client connections, polled on the core thread: socket I/O, buffer limits and backpressure."""

import contextlib
import socket
import ssl
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from typing import Final, Literal, TypeAlias

from structlog.typing import FilteringBoundLogger

from kvstore.session.backpressure import UNREAD_MAX
from kvstore.session.node_port import SocketState
from messages.gateway import Connected, Disconnected, Received
from messages.ids import Instant
from server.net.hello import MAGIC, TLS_FIRST_BYTE
from server.net.poller import READ, WRITE, Poller, poller
from server.net.streams import SLICE_BYTES, WOULD_BLOCK, Outbox, local_address, remote_address

UNIDENTIFIED_MAX: Final = 64
"""Maximum number of connections accepted beyond the client limit. Peers share the port with clients, and can be told
apart only by their first bytes.
"""

RESERVED_FILES: Final = UNIDENTIFIED_MAX + 128
"""File descriptors that clients cannot use up: they are reserved for the node's own files and for peer connections."""

RECEIVE_BYTES: Final = 64 * 1024
CLIENTS_PER_POLL: Final = 512
"""Maximum number of clients served in one poll, before peer connections get their turn again."""

LINGER_S: Final = 5.0
"""Maximum time in seconds that a closing connection stays open for an inactive client to read its last replies."""

NON_CLIENT_FIRST_BYTES: Final = (MAGIC[0], TLS_FIRST_BYTE)
"""First bytes that no Redis client sends: those of a peer's hello and of a TLS handshake."""

TOO_MANY_CLIENTS: Final = b"-ERR max number of clients reached\r\n"

Event: TypeAlias = Connected | Received | Disconnected


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientLimits:
    """Limits on the number of clients and on the memory that their buffers use.

    - `unread_bytes_max`: output buffer limit per client. A client that would exceed it is disconnected, but a single
      reply may be larger.
    - `unread_total_bytes_max`: limit of all output buffers together, which one reply may exceed. The client with the
      largest buffer is then disconnected.
    - `unanswered_total_bytes_max`: the same for input, which consists of incomplete and unanswered requests.
    """

    clients_max: int = 10_000
    unread_bytes_max: int = 64 * 1024 * 1024
    unread_total_bytes_max: int = 256 * 1024 * 1024
    unanswered_total_bytes_max: int = 512 * 1024 * 1024
    idle_s: float = 0.0
    """Idle timeout in seconds, after which a client is disconnected; 0 disables it."""

    def affordable_clients(self) -> int:
        """Return `clients_max`, lowered to fit the open-file limit, so that peers can always connect."""
        import resource  # noqa: PLC0415  # not on Windows, where the administrative commands import this module

        files_max, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        if files_max == resource.RLIM_INFINITY:
            return self.clients_max
        return max(1, min(self.clients_max, files_max - RESERVED_FILES))


class ClientConnection:
    """The state of one client socket. Its `number` is 0 until the client has sent its first bytes."""

    __slots__ = (
        "is_closing",
        "is_half_closed",
        "is_paused",
        "last_active",
        "number",
        "outbox",
        "sent",
        "stream",
        "successor",
        "unanswered",
    )

    def __init__(self, stream: socket.socket, at: Instant) -> None:
        self.stream: Final = stream
        self.last_active = at
        self.number = 0
        self.outbox: Outbox | None = None
        self.is_paused = False
        self.is_half_closed = False
        """True once the client has closed its sending side."""
        self.is_closing = False
        self.successor: Callable[[socket.socket], None] | None = None
        """A function that takes over the socket when the gateway closes the connection."""
        self.unanswered = 0
        """Bytes received from the client since anything was last sent to it."""
        self.sent = 0
        """Bytes sent since the session was last notified that the output buffer had drained."""


class ClientConnections:
    """All client sockets of a node. Implements the gateway's `Connections` port, and queues client input in `events`.

    A connection is reported when its first bytes arrive. It ends either by `close`, after which it produces no more
    events, or with a `Disconnected` event, after which data sent to it is dropped. A connection from another node is
    passed to `hand_over`, with its first bytes. After a half-close, replies are still sent until `close`.
    """

    def __init__(
        self,
        *,
        limits: ClientLimits,
        hand_over: Callable[[socket.socket, bytes, Instant], None],
        audit: FilteringBoundLogger,
    ) -> None:
        self.poller: Final[Poller] = poller()
        self.events: list[Event] = []
        self._limits: Final = limits
        self.clients_max: Final = limits.affordable_clients()
        self.is_no_evict: Callable[[int], bool] = lambda _: False
        """A predicate for the connections that are closed last at the limits for all clients together."""
        self._accepted = self._rejected = self._evicted = self._input_bytes = self._output_bytes = 0
        self._unread_bytes = 0
        """Total size in bytes of the output buffers of clients that read slowly or not at all."""
        self._unanswered_bytes = 0
        """Total bytes received from all clients since each was last sent a reply."""
        self._hand_over: Final = hand_over
        self._audit: Final = audit
        self._numbers: Final = count(1)
        self._by_fd: Final[dict[int, ClientConnection]] = {}
        self._by_number: Final[dict[int, ClientConnection]] = {}
        self._unidentified: Final[dict[int, ClientConnection]] = {}
        """Connections that have sent nothing yet, by file descriptor, oldest first."""
        self._buffer: Final = bytearray(RECEIVE_BYTES)
        self._view: Final = memoryview(self._buffer)

    @property
    def free_slots(self) -> int:
        """Number of further connections that fit within the limit, including those reserved for peers."""
        return self.clients_max + UNIDENTIFIED_MAX - len(self._by_fd)

    def add(self, stream: socket.socket, at: Instant) -> None:
        """Register a new connection. At the connection limit, evict the oldest one that has sent nothing, if any."""
        if self.free_slots <= 0:
            if not self._unidentified:
                stream.close()
                return
            self._drop(next(iter(self._unidentified.values())))
        fd = stream.fileno()
        self._by_fd[fd] = self._unidentified[fd] = ClientConnection(stream, at)
        self.poller.register(fd, READ)

    def poll(self, at: Instant) -> None:
        """Read from the clients that have sent data, and flush buffered output, without blocking."""
        for fd, ready in self.poller.poll(0, CLIENTS_PER_POLL):
            client = self._by_fd.get(fd)
            if client is None:
                continue
            client.last_active = at
            if ready & WRITE and client.outbox is not None:
                self._flush(client, client.outbox)
            if ready & ~WRITE and fd in self._by_fd:
                self._receive(client, at)

    def send(self, connection: int, data: bytes) -> None:
        """Send or buffer `data` in order. A client that exceeds its output buffer limit is disconnected."""
        client = self._by_number.get(connection)
        if client is None:
            return
        self._unanswered_bytes -= client.unanswered
        client.unanswered = 0
        if not data:
            return
        client.sent += len(data)
        self._output_bytes += len(data)
        if client.outbox is None:
            self._send_now(client, data)
            self._notify_drained(client)
        elif client.outbox.size + len(data) > self._limits.unread_bytes_max:
            self._drop_over_limit(client, "unread")
        else:
            self._buffer_output(client.outbox, data)

    def close(self, connection: int) -> None:
        """Close the connection once its buffered output has been sent."""
        client = self._by_number.pop(connection, None)
        if client is not None and client.successor is not None and client.outbox is None:
            self._unanswered_bytes -= client.unanswered
            del self._by_fd[client.stream.fileno()]
            self.poller.unregister(client.stream.fileno())
            client.successor(client.stream)
        elif client is not None:
            self._begin_close(client)

    def hand_over_at_close(self, connection: int, successor: Callable[[socket.socket], None]) -> None:
        """Make `close` pass the open socket to `successor`, unless the client has left replies unread."""
        if (client := self._by_number.get(connection)) is not None:
            client.successor = successor

    def set_paused(self, connection: int, paused: bool) -> None:
        """Apply backpressure: pause reading from the client's socket if `paused`, or else resume."""
        client = self._by_number.get(connection)
        if client is not None and client.is_paused != paused:
            client.is_paused = paused
            self._update_polling(client)

    def state(self, connection: int) -> SocketState:
        """Return the state of a client's socket. Any thread may call this."""
        client = self._by_number.get(connection)
        if client is None:
            return SocketState()
        outbox = client.outbox
        return SocketState(
            fd=client.stream.fileno(),
            input_bytes=client.unanswered,
            output_chunks=0 if outbox is None else outbox.chunk_count,
            output_bytes=0 if outbox is None else outbox.size,
            events=("" if client.is_paused or client.is_half_closed else "r") + ("" if outbox is None else "w"),
        )

    @property
    def buffered_bytes(self) -> int:
        """The size of all clients' unanswered input and unsent output."""
        return self._unanswered_bytes + self._unread_bytes

    def totals(self) -> dict[str, int]:
        """Return the counters since the start, as fields of INFO."""
        return {
            "total_connections_received": self._accepted,
            "rejected_connections": self._rejected,
            "evicted_clients": self._evicted,
            "total_net_input_bytes": self._input_bytes,
            "total_net_output_bytes": self._output_bytes,
        }

    def sweep(self, at: Instant) -> None:
        """Drop connections that have exceeded the idle timeout, and closing ones that have exceeded `LINGER_S`."""
        idle_s = self._limits.idle_s or float("inf")
        for client in tuple(self._by_fd.values()):
            if at - client.last_active > (LINGER_S if client.is_closing and not client.is_half_closed else idle_s):
                self._drop(client)

    def close_all(self) -> None:
        """Close all connections at once, and the poller."""
        for client in tuple(self._by_fd.values()):
            self._drop(client)
        self.poller.close()

    def _receive(self, client: ClientConnection, at: Instant) -> None:
        if client.is_paused or client.is_half_closed:
            self._drop(client)  # it is not polled for input, so this is a hangup or an error
            return
        try:
            size = client.stream.recv_into(self._buffer)
        except WOULD_BLOCK:
            return
        except OSError:
            self._drop(client)
            return
        if not size:
            self._end_input(client)
        elif client.number:
            if not client.is_closing:
                self.events.append(Received(connection=client.number, data=self._view[:size].tobytes()))
                self._count_input(client, size)
        else:
            self._identify(client, bytes(self._view[:size]), at)

    def _end_input(self, client: ClientConnection) -> None:
        """Handle end of file from a client as a half-close, so that pending replies are still sent.

        A fully closed connection looks the same, until sending a reply causes a TCP reset.
        """
        if not client.number or (client.is_closing and client.outbox is None):
            self._drop(client)
            return
        client.is_half_closed = True
        self._update_polling(client)
        if not client.is_closing:
            self.events.append(Disconnected(connection=client.number, half_closed=True))

    def _count_input(self, client: ClientConnection, size: int) -> None:
        """Count received bytes against the total input limit; above it, drop the client with the most input."""
        client.unanswered += size
        self._unanswered_bytes += size
        self._input_bytes += size
        if self._unanswered_bytes > self._limits.unanswered_total_bytes_max:
            self._drop_over_limit(self._largest(lambda each: each.unanswered), "unanswered")

    def _notify_drained(self, client: ClientConnection) -> None:
        """Queue an empty `Received` event once the output has drained, to resume a session paused by backpressure."""
        if client.outbox is None and client.sent >= UNREAD_MAX and client.number in self._by_number:
            client.sent = 0
            self.events.append(Received(connection=client.number, data=b""))

    def _identify(self, client: ClientConnection, data: bytes, at: Instant) -> None:
        """Register a client, or hand over another node's connection, depending on the first bytes received."""
        fd = client.stream.fileno()
        del self._unidentified[fd]
        if data[0] in NON_CLIENT_FIRST_BYTES:
            del self._by_fd[fd]
            self.poller.unregister(fd)
            self._hand_over(client.stream, data, at)
            return
        client.number = next(self._numbers)
        if len(self._by_number) >= self.clients_max:
            self._rejected += 1
            self._send_now(client, TOO_MANY_CLIENTS)
            self._begin_close(client)
            return
        self._by_number[client.number] = client
        self._accepted += 1
        self._input_bytes += len(data)
        remote, local = remote_address(client.stream), local_address(client.stream)
        self.events.append(Connected(connection=client.number, address=remote, local_address=local))
        self.events.append(Received(connection=client.number, data=data))

    def _send_now(self, client: ClientConnection, data: bytes) -> None:
        """Send as much as the socket accepts, and buffer the rest. TLS requires that a retry passes the same slice."""
        try:
            sent = client.stream.send(data if len(data) <= SLICE_BYTES else memoryview(data)[:SLICE_BYTES])
        except WOULD_BLOCK:
            sent = 0
        except OSError:
            self._drop(client)
            return
        if sent < len(data):
            client.outbox = Outbox()
            self._update_polling(client)
            self._buffer_output(client.outbox, data[sent:])

    def _buffer_output(self, outbox: Outbox, data: bytes) -> None:
        """Buffer `data`. Above the total output limit, drop the client with the largest output buffer."""
        outbox.put(data)
        self._unread_bytes += len(data)
        if self._unread_bytes > self._limits.unread_total_bytes_max:
            most = self._largest(lambda each: 0 if each.outbox is None else each.outbox.size)
            self._drop_over_limit(most, "unread")

    def _largest(self, size: Callable[[ClientConnection], int]) -> ClientConnection:
        """Return the client with the largest buffer. One with NO-EVICT is spared while another has a large buffer."""
        return max(
            self._by_fd.values(),
            key=lambda each: (size(each) > RECEIVE_BYTES and not self.is_no_evict(each.number), size(each)),
        )

    def _drop_over_limit(self, client: ClientConnection, reason: Literal["unread", "unanswered"]) -> None:
        self._evicted += 1
        size = client.unanswered if reason == "unanswered" else 0 if client.outbox is None else client.outbox.size
        self._audit.warning("client.closed", connection=client.number, reason=reason, bytes=size)
        self._drop(client)

    def _flush(self, client: ClientConnection, outbox: Outbox) -> None:
        try:
            self._unread_bytes -= outbox.flush(client.stream)
        except OSError:
            self._drop(client)
            return
        if not outbox.size:
            client.outbox = None
            self._update_polling(client)
            self._notify_drained(client)
            if client.is_closing:
                self._shut_down(client)

    def _update_polling(self, client: ClientConnection) -> None:
        reading = 0 if client.is_paused or client.is_half_closed else READ
        self.poller.modify(client.stream.fileno(), reading | (WRITE if client.outbox is not None else 0))

    def _begin_close(self, client: ClientConnection) -> None:
        """Start a graceful close. Further input is read and discarded: a reset would destroy the last replies."""
        client.is_closing = True
        if client.is_paused:
            client.is_paused = False
            self._update_polling(client)
        if client.outbox is None:
            self._shut_down(client)

    def _shut_down(self, client: ClientConnection) -> None:
        with contextlib.suppress(OSError):
            if isinstance(client.stream, ssl.SSLSocket):
                with contextlib.suppress(*WOULD_BLOCK):
                    client.stream.unwrap()
            client.stream.shutdown(socket.SHUT_WR)
        if client.is_half_closed:
            self._drop(client)

    def _drop(self, client: ClientConnection) -> None:
        """Close the socket now, and queue `Disconnected` unless the gateway itself has closed the connection."""
        fd = client.stream.fileno()
        if self._by_fd.pop(fd, None) is None:
            return
        self._unidentified.pop(fd, None)
        if client.outbox is not None:
            self._unread_bytes -= client.outbox.size
        self._unanswered_bytes -= client.unanswered
        self.poller.unregister(fd)
        client.stream.close()
        if self._by_number.pop(client.number, None) is not None:
            self.events.append(Disconnected(connection=client.number))
