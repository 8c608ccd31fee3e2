"""Client connections, polled on the core thread: socket I/O, buffer limits and backpressure."""

import contextlib
import math
import socket
import ssl
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from typing import Final, TypeAlias

from structlog.typing import FilteringBoundLogger

from kvstore.connections.backpressure import UNREAD_MAX
from kvstore.connections.node_port import SocketState
from messages.ids import Instant
from messages.kvstore.gateway import Connected, Disconnected, Received
from protocol.net.hello import MAGIC, TLS_FIRST_BYTE
from protocol.net.resp_connection import ADMIN_PREFIX
from protocol.net.sockets import SLICE_BYTES, WOULD_BLOCK, Outbox, local_address, remote_address
from protocol.resp.errors import TOO_MANY_CLIENTS
from server.net.poller import READ, WRITE, Poller, poller
from util.log_message import LogMessage

UNIDENTIFIED_MAX: Final = 64
"""Maximum number of connections accepted beyond the client limit. Peers share the port with clients, and can be told
apart only by their first bytes.
"""

ADMIN_CLIENTS_MAX: Final = 16
"""Maximum number of those connections that the administrative commands may keep (see `ADMIN_PREFIX`)."""

REFUSING_S: Final = 5.0
"""Seconds after a refused client for which the node counts as being at its client limit."""

RESERVED_FILES: Final = UNIDENTIFIED_MAX + 128
"""File descriptors that clients cannot use up: they are reserved for the node's own files and for peer connections."""

RECEIVE_BYTES: Final = 64 * 1024
CLIENTS_PER_POLL: Final = 512
"""Maximum number of clients served in one poll, before peer connections get their turn again."""

LINGER_S: Final = 5.0
"""Maximum time in seconds that a closing connection stays open for an inactive client to read its last replies."""

STALLED_S: Final = 10.0
"""Seconds without reading a reply after which a client is disconnected, if no more of its pipeline can be buffered."""

LOGIN_SLICE_BYTES: Final = 2048
"""Maximum input that is parsed at a time before a client's login. Parsed, short words take 50 times their size."""

_SEPARATOR_BYTES: Final = 100
"""Upper estimate of the memory that a space or a line break in the input costs: it may begin a word or a request."""

_REFUND_BYTES_MAX: Final = 8192
"""Maximum memory that stops counting when a client without a login has all its replies. Health checks can thus repeat
for ever. After more input, much of it could still be held as an incomplete request.
"""

_REASONS: Final = {
    "unread": "it does not read its replies",
    "unanswered": "the clients' incomplete and unanswered requests have reached their limit",
    "pipeline": "it sends requests without reading replies, and the buffer for pipelines is full; use shorter ones",
    "unauthenticated": "the clients that have not logged in have reached their memory limit",
}
_LOGGED_PER_SWEEP: Final = 3

NON_CLIENT_FIRST_BYTES: Final = (MAGIC[0], TLS_FIRST_BYTE)
"""First bytes that no Redis client sends: those of a peer's hello and of a TLS handshake."""


Event: TypeAlias = Connected | Received | Disconnected


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientLimits:
    """Limits on the number of clients and on the memory that their buffers use.

    - `unread_bytes_max`: output buffer limit per client. A client that would exceed it is disconnected, but a single
      reply may be larger. A multiplexed connection holds the replies of many clients, and has only the total limit.
    - `unread_total_bytes_max`: limit of all output buffers together, which one reply may exceed. The client with the
      largest buffer is then disconnected.
    - `unanswered_total_bytes_max`: the same for input, which consists of incomplete and unanswered requests.
    - `backlog_total_bytes_max`: limit of the unparsed input of all clients that send a long pipeline before they read.
      Reading then stops, and the client with the most is disconnected unless it reads within `STALLED_S`.
    - `unauthenticated_total_bytes_max`: limit of the estimated memory for all that clients have sent before their
      logins. The client with the most is then disconnected.
    """

    clients_max: int = 10_000
    unread_bytes_max: int = 64 * 1024 * 1024
    unread_total_bytes_max: int = 256 * 1024 * 1024
    unanswered_total_bytes_max: int = 512 * 1024 * 1024
    backlog_total_bytes_max: int = 256 * 1024 * 1024
    unauthenticated_total_bytes_max: int = 64 * 1024 * 1024

    def affordable_clients(self) -> int:
        """Return `clients_max`, lowered to fit the open-file limit, so that peers can always connect."""
        import resource  # noqa: PLC0415  # not on Windows, where the administrative commands import this module

        files_max, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        if files_max == resource.RLIM_INFINITY:
            return self.clients_max
        return max(1, min(self.clients_max, files_max - RESERVED_FILES))


class ClientSocket:
    """The state of one client socket. Its `number` is 0 until the client has sent its first bytes."""

    __slots__ = (
        "backlog",
        "backlog_bytes",
        "idle_since",
        "is_authenticated",
        "is_closing",
        "is_half_closed",
        "is_paused",
        "is_reading",
        "last_active",
        "number",
        "outbox",
        "refundable",
        "sent",
        "stream",
        "successor",
        "unanswered",
    )

    def __init__(self, stream: socket.socket, at: Instant) -> None:
        self.stream: Final = stream
        self.last_active = at
        self.idle_since = at, 0
        """The time of the last sweep that found the client waiting or newly served, and its `sent` then."""
        self.number = 0
        self.outbox: Outbox | None = None
        self.backlog: deque[bytes] | None = None
        """Input that was read, and that the gateway gets piece by piece while it has not paused the connection."""
        self.backlog_bytes = 0
        self.refundable = 0
        """The memory that was counted for the client before its login, since it last had all its replies."""
        self.is_authenticated = self.is_paused = False
        self.is_reading = True
        """True while the socket is polled for input."""
        self.is_half_closed = False
        """True once the client has closed its sending side."""
        self.is_closing = False
        self.successor: Callable[[socket.socket], None] | None = None
        """A function that takes over the socket when the gateway closes the connection."""
        self.unanswered = 0
        """Bytes received from the client since anything was last sent to it."""
        self.sent = 0
        """Bytes sent since the session was last notified that the output buffer had drained."""


class ClientSockets:
    """All client sockets of a node. Implements the gateway's `Connections` port, and queues client input in `events`.

    A connection is reported when its first bytes arrive. It ends either by `close`, after which it produces no more
    events, or with a `Disconnected` event, after which data sent to it is dropped. A connection from another node is
    passed to `hand_over`, with its first bytes. After a half-close, replies are still sent until `close`.

    A paused connection is still read while its session waits for the client to read replies. Many clients send a whole
    pipeline first, so both sides would otherwise wait for ever. That input stays unparsed, in the client's backlog.
    """

    def __init__(
        self,
        *,
        limits: ClientLimits,
        hand_over: Callable[[socket.socket, bytes, Instant], None],
        audit: FilteringBoundLogger,
        log: Callable[[str], None],
    ) -> None:
        self.poller: Final[Poller] = poller()
        self.events: list[Event] = []
        self._limits: Final = limits
        self.clients_max: Final = limits.affordable_clients()
        self.is_no_evict: Callable[[int], bool] = lambda _: False
        """A predicate for the connections that are closed last at the limits for all clients together."""
        self.is_multiplexed: Callable[[int], bool] = lambda _: False
        """A predicate for the connections that carry the circuits of a proxy's clients, one of which has logged in."""
        self.is_authenticated: Callable[[int], bool] = lambda _: True
        """A predicate for the connections that have logged in, or need no login."""
        self.idle_timeout_s: Callable[[], float] = lambda: 0
        """Returns the seconds after which an idle client is disconnected, or 0 if it stays connected."""
        self.expects_output: Callable[[int], bool] = lambda _: False
        """A predicate for the connections that are not idle although they send nothing."""
        self.is_at_limit = False
        """True if the last sweep found no slot left for a client, or one was refused within `REFUSING_S`."""
        self._refused_at = Instant(-math.inf)
        self._unauthenticated: Final[dict[ClientSocket, int]] = {}
        """The estimated memory for the input of each client that has not logged in."""
        self._unauthenticated_bytes = self._backlog_bytes = self._logged = 0
        self._log: Final = log
        self._accepted = self._rejected = self._evicted = self._input_bytes = self._output_bytes = 0
        self._unread_bytes = 0
        """Total size in bytes of the output buffers of clients that read slowly or not at all."""
        self._unanswered_bytes = 0
        """Total bytes received from all clients since each was last sent a reply."""
        self._hand_over: Final = hand_over
        self._audit: Final = audit
        self._numbers: Final = count(1)
        self._by_fd: Final[dict[int, ClientSocket]] = {}
        self._by_number: Final[dict[int, ClientSocket]] = {}
        self._unidentified: Final[dict[int, ClientSocket]] = {}
        """Connections that have sent nothing yet, by file descriptor, oldest first."""
        self._refused: Final[dict[int, ClientSocket]] = {}
        """Connections that were refused at the client limit and are still closing, by file descriptor."""
        self._admins: Final[set[int]] = set()
        """The connections of administrative commands. They have no idle timeout."""
        self._buffer: Final = bytearray(RECEIVE_BYTES)
        self._view: Final = memoryview(self._buffer)

    @property
    def free_slots(self) -> int:
        """Number of further connections that fit within the limit, including those reserved for peers."""
        return self.clients_max + UNIDENTIFIED_MAX - len(self._by_fd)

    def add(self, stream: socket.socket, at: Instant) -> None:
        """Register a new connection. At the connection limit, evict one that was refused or has sent nothing."""
        if self.free_slots <= 0:
            if not (spare := self._refused or self._unidentified):
                stream.close()
                return
            self._drop(next(iter(spare.values())))
        fd = stream.fileno()
        self._by_fd[fd] = self._unidentified[fd] = ClientSocket(stream, at)
        self.poller.register(fd, READ)

    def poll(self, at: Instant) -> None:
        """Read from the clients that have sent data, and flush buffered output, without blocking."""
        for fd, ready in self.poller.poll(0, CLIENTS_PER_POLL):
            client = self._by_fd.get(fd)
            if client is None:
                continue
            client.last_active, was_reading = at, client.is_reading
            if ready & WRITE and client.outbox is not None:
                self._flush(client, client.outbox)
            if ready & ~WRITE and fd in self._by_fd:
                if not was_reading:  # a hangup or an error
                    self._drop(client)
                elif isinstance(client.stream, ssl.SSLSocket):
                    self._read_records(client, at)
                else:
                    self._read_once(client, at)

    def send(self, connection: int, data: bytes) -> None:
        """Send or buffer `data` in order. A client that exceeds its output buffer limit is disconnected.

        Empty `data` reports that input was handled without a reply, so the next piece of the backlog may follow.
        """
        client = self._by_number.get(connection)
        if client is None:
            return
        self._unanswered_bytes -= client.unanswered
        client.unanswered = 0
        if not client.is_authenticated:
            self._check_login(client)
        if not data:
            if client.backlog and not client.is_paused:
                self._take_backlog(client, client.backlog)
            return
        client.sent += len(data)
        self._output_bytes += len(data)
        if client.outbox is None:
            self._send_now(client, data)
            self._notify_drained(client)
        elif client.outbox.size + len(data) > self._limits.unread_bytes_max and not self.is_multiplexed(connection):
            self._drop_over_limit(client, "unread", client.outbox.size)
        else:
            self._buffer_output(client.outbox, data)
            if not client.is_reading and connection in self._by_number:
                self._update_polling(client)

    def close(self, connection: int) -> None:
        """Close the connection once its buffered output has been sent."""
        client = self._by_number.pop(connection, None)
        self._admins.discard(connection)
        if client is not None and client.successor is not None and client.outbox is None:
            self._unanswered_bytes -= client.unanswered
            self._unauthenticated_bytes -= self._unauthenticated.pop(client, 0)
            self._forget_input(client)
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
        if client is None:
            return
        if client.refundable and not (paused or client.unanswered or client.backlog or client.outbox is not None):
            self._refund(client)
        if client.backlog and not paused:
            client.is_paused = False
            self._take_backlog(client, client.backlog)
        elif client.is_paused != paused:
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
            input_bytes=client.unanswered + client.backlog_bytes,
            output_chunks=0 if outbox is None else outbox.chunk_count,
            output_bytes=0 if outbox is None else outbox.size,
            events=("r" if client.is_reading else "") + ("" if outbox is None else "w"),
        )

    @property
    def buffered_bytes(self) -> int:
        """The size of all clients' unanswered input and unsent output."""
        return self._unanswered_bytes + self._backlog_bytes + self._unread_bytes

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
        """Drop connections that have exceeded the idle timeout, `LINGER_S` or `STALLED_S`."""
        idle_s, self._logged = self.idle_timeout_s(), 0
        clients = len(self._by_number) - len(self._admins)
        self.is_at_limit = clients >= self.clients_max or at - self._refused_at < REFUSING_S
        if self._backlog_bytes >= self._limits.backlog_total_bytes_max:
            stalled = [each for each in self._by_fd.values() if each.backlog and at - each.last_active > STALLED_S]
            if (most := max(stalled, key=lambda each: each.backlog_bytes, default=None)) is not None:
                self._drop_over_limit(most, "pipeline", most.backlog_bytes)
        for client in tuple(self._by_fd.values()):
            is_lingering = client.is_closing and not client.is_half_closed
            if (is_lingering and at - client.last_active > LINGER_S) or (
                idle_s and self._idle_for(client, at) > idle_s
            ):
                self._drop(client)
            elif not client.is_reading and client.outbox is not None:
                self._update_polling(client)  # other clients may have made room for its backlog

    def _idle_for(self, client: ClientSocket, at: Instant) -> float:
        """Return the seconds for which a client has neither sent, received nor waited for anything."""
        if client.sent != client.idle_since[1] or client.number in self._admins or self.expects_output(client.number):
            client.idle_since = at, client.sent
        return at - max(client.last_active, client.idle_since[0])

    def close_all(self) -> None:
        """Close all connections at once, and the poller."""
        for client in tuple(self._by_fd.values()):
            self._drop(client)
        self.poller.close()

    def _read_records(self, client: ClientSocket, at: Instant) -> None:
        """Read from a TLS client. A read returns one record, which on a multiplexed connection is one request."""
        total = size = self._read_once(client, at)
        if self.is_multiplexed(client.number):
            while size and total < RECEIVE_BYTES and client.is_reading and client.number in self._by_number:
                size = self._read_once(client, at)
                total += size

    def _read_once(self, client: ClientSocket, at: Instant) -> int:
        """Handle the result of one read, and return its number of bytes."""
        try:
            size = client.stream.recv_into(self._buffer)
        except WOULD_BLOCK:
            return 0
        except OSError:
            self._drop(client)
            return 0
        if not size:
            self._end_input(client)
        elif client.number:
            if not client.is_closing:
                self._accept_input(client, self._view[:size].tobytes())
        else:
            self._identify(client, bytes(self._view[:size]), at)
        return size

    def _end_input(self, client: ClientSocket) -> None:
        """Handle end of file from a client as a half-close, so that pending replies are still sent.

        A fully closed connection looks the same, until sending a reply causes a TCP reset.
        """
        if not client.number or (client.is_closing and client.outbox is None):
            self._drop(client)
            return
        client.is_half_closed = True
        self._update_polling(client)
        if not client.is_closing and not client.backlog:
            self.events.append(Disconnected(connection=client.number, half_closed=True))

    def _accept_input(self, client: ClientSocket, data: bytes) -> None:
        """Pass input to the gateway, or add it to the client's backlog."""
        self._input_bytes += len(data)
        if client.is_authenticated and not client.is_paused and not client.backlog:
            self._deliver(client, data)
            return
        step = RECEIVE_BYTES if client.is_authenticated or self._check_login(client) else LOGIN_SLICE_BYTES
        now, later = (b"", data) if client.is_paused or client.backlog else (data[:step], data[step:])
        if later:
            client.backlog = client.backlog or deque()
            if client.backlog and len(client.backlog[-1]) + len(later) <= LOGIN_SLICE_BYTES:
                client.backlog[-1] += later  # tiny pieces would take many times their size
            else:
                client.backlog.extend(later[start : start + step] for start in range(0, len(later), step))
            client.backlog_bytes += len(later)
            self._backlog_bytes += len(later)
            self._update_polling(client)
        if now:
            self._deliver(client, now)
        if later and not client.is_authenticated:
            self._charge_unauthenticated(client, len(later))

    def _take_backlog(self, client: ClientSocket, backlog: deque[bytes]) -> None:
        """Pass the next piece of the backlog to the gateway, and after the last one the end of the input, if any."""
        data = backlog.popleft()
        client.backlog_bytes -= len(data)
        self._backlog_bytes -= len(data)
        self._deliver(client, data)
        if client.number in self._by_number:
            if not backlog and client.is_half_closed:
                self.events.append(Disconnected(connection=client.number, half_closed=True))
            self._update_polling(client)

    def _deliver(self, client: ClientSocket, data: bytes) -> None:
        """Queue input for the gateway. Above the total input limit, drop the client with the most input."""
        self.events.append(Received(connection=client.number, data=data))
        client.unanswered += len(data)
        self._unanswered_bytes += len(data)
        if self._unanswered_bytes > self._limits.unanswered_total_bytes_max:
            most = self._largest(lambda each: each.unanswered)
            self._drop_over_limit(most, "unanswered", most.unanswered)
        if not client.is_authenticated:
            separators = sum(map(data.count, b" \t\n\v\f")) + data.count(b"\r") - data.count(b"\r\n")
            self._charge_unauthenticated(client, len(data) + _SEPARATOR_BYTES * separators)

    def _check_login(self, client: ClientSocket) -> bool:
        """Return True, and lift the limits before a login, if the client has logged in."""
        client.is_authenticated = self.is_authenticated(client.number)
        if client.is_authenticated:
            self._unauthenticated_bytes -= self._unauthenticated.pop(client, 0)
        return client.is_authenticated

    def _charge_unauthenticated(self, client: ClientSocket, size: int) -> None:
        """Count memory for a client before its login. That covers its replies too, which are short."""
        if client.number not in self._by_number:
            return
        charged = self._unauthenticated
        charged[client] = charged.get(client, 0) + size
        client.refundable += size
        self._unauthenticated_bytes += size
        while self._unauthenticated_bytes > self._limits.unauthenticated_total_bytes_max:
            most = max(charged, key=charged.__getitem__)
            if not self._check_login(most):
                self._drop_over_limit(most, "unauthenticated", charged[most])

    def _refund(self, client: ClientSocket) -> None:
        size, client.refundable = client.refundable, 0
        if size <= _REFUND_BYTES_MAX and client in self._unauthenticated:
            self._unauthenticated[client] -= size
            self._unauthenticated_bytes -= size

    def _forget_input(self, client: ClientSocket) -> None:
        self._backlog_bytes -= client.backlog_bytes
        client.backlog, client.backlog_bytes = None, 0

    def _notify_drained(self, client: ClientSocket) -> None:
        """Queue an empty `Received` event once the output has drained, to resume a session paused by backpressure."""
        if client.outbox is None and client.sent >= UNREAD_MAX and client.number in self._by_number:
            client.sent = 0
            self.events.append(Received(connection=client.number, data=b""))

    def _identify(self, client: ClientSocket, data: bytes, at: Instant) -> None:
        """Register a client, or hand over another node's connection, depending on the first bytes received."""
        fd = client.stream.fileno()
        del self._unidentified[fd]
        if data[0] in NON_CLIENT_FIRST_BYTES:
            del self._by_fd[fd]
            self.poller.unregister(fd)
            self._hand_over(client.stream, data, at)
            return
        client.number = next(self._numbers)
        if data.startswith(ADMIN_PREFIX) and len(self._admins) < ADMIN_CLIENTS_MAX:
            self._admins.add(client.number)
        elif len(self._by_number) - len(self._admins) >= self.clients_max:
            self._rejected += 1
            self._refused[fd], self._refused_at = client, at
            self._send_now(client, TOO_MANY_CLIENTS)
            self._begin_close(client)
            return
        self._by_number[client.number] = client
        self._accepted += 1
        remote, local = remote_address(client.stream), local_address(client.stream)
        self.events.append(Connected(connection=client.number, address=remote, local_address=local))
        self._accept_input(client, data)

    def _send_now(self, client: ClientSocket, data: bytes) -> None:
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
            most = self._largest(_unread_bytes)
            self._drop_over_limit(most, "unread", _unread_bytes(most))

    def _largest(self, size: Callable[[ClientSocket], int]) -> ClientSocket:
        """Return the client with the largest buffer. One with NO-EVICT is spared while another has a large buffer."""
        return max(
            self._by_fd.values(),
            key=lambda each: (size(each) > RECEIVE_BYTES and not self.is_no_evict(each.number), size(each)),
        )

    def _drop_over_limit(self, client: ClientSocket, reason: str, size: int) -> None:
        self._evicted += 1
        self._audit.warning("client.closed", connection=client.number, reason=reason, bytes=size)
        self._logged += 1
        if self._logged <= _LOGGED_PER_SWEEP:
            peer = remote_address(client.stream)
            text = f"Disconnected {peer}, which held {size} bytes: {_REASONS[reason]}."
            self._log(LogMessage("warning", "client.evicted", text, client=peer, reason=reason))
        self._drop(client)

    def _flush(self, client: ClientSocket, outbox: Outbox) -> None:
        """Send about `SLICE_BYTES`. One write is not enough: it takes a single reply, and with TLS a single record."""
        budget = SLICE_BYTES
        try:
            while outbox.size and budget > 0 and (sent := outbox.flush(client.stream)):
                self._unread_bytes -= sent
                budget -= sent
        except OSError:
            self._drop(client)
            return
        if not outbox.size:
            client.outbox = None
            self._update_polling(client)
            self._notify_drained(client)
            if client.is_closing:
                self._shut_down(client)

    def _update_polling(self, client: ClientSocket) -> None:
        is_stalled = client.outbox is not None and client.sent >= UNREAD_MAX
        may_buffer = is_stalled and self._backlog_bytes < self._limits.backlog_total_bytes_max
        client.is_reading = not client.is_half_closed and (may_buffer or not (client.is_paused or client.backlog))
        reading = READ if client.is_reading else 0
        self.poller.modify(client.stream.fileno(), reading | (WRITE if client.outbox is not None else 0))

    def _begin_close(self, client: ClientSocket) -> None:
        """Start a graceful close. Further input is read and discarded: a reset would destroy the last replies."""
        client.is_closing, client.is_paused = True, False
        self._forget_input(client)
        if not client.is_reading:
            self._update_polling(client)
        if client.outbox is None:
            self._shut_down(client)

    def _shut_down(self, client: ClientSocket) -> None:
        with contextlib.suppress(OSError):
            if isinstance(client.stream, ssl.SSLSocket):
                with contextlib.suppress(*WOULD_BLOCK):
                    client.stream.unwrap()
            client.stream.shutdown(socket.SHUT_WR)
        if client.is_half_closed:
            self._drop(client)

    def _drop(self, client: ClientSocket) -> None:
        """Close the socket now, and queue `Disconnected` unless the gateway itself has closed the connection."""
        fd = client.stream.fileno()
        if self._by_fd.pop(fd, None) is None:
            return
        self._unidentified.pop(fd, None)
        self._refused.pop(fd, None)
        self._admins.discard(client.number)
        if client.outbox is not None:
            self._unread_bytes -= client.outbox.size
        self._unanswered_bytes -= client.unanswered
        self._unauthenticated_bytes -= self._unauthenticated.pop(client, 0)
        self._forget_input(client)
        self.poller.unregister(fd)
        client.stream.close()
        if self._by_number.pop(client.number, None) is not None:
            self.events.append(Disconnected(connection=client.number))


def _unread_bytes(client: ClientSocket) -> int:
    return 0 if client.outbox is None else client.outbox.size
