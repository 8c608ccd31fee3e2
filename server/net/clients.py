"""The connections of this node's clients, on the core's thread: bytes in, bytes out, and bounds for both.

What the clients of a node may take of it.
"""

import contextlib
import resource
import socket
import ssl
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from typing import Final, Literal, TypeAlias

from structlog.typing import FilteringBoundLogger

from kvstore.session.backpressure import UNREAD_MAX
from messages.gateway import Connected, Disconnected, Received
from messages.ids import Instant
from server.net.hello import MAGIC, TLS_FIRST_BYTE
from server.net.poller import READ, WRITE, Poller, poller
from server.net.streams import SLICE_BYTES, WOULD_BLOCK, Outbox, remote_address

UNIDENTIFIED_MAX: Final = 64
"""So many connections may be there beyond the clients that are allowed: nobody knows yet who they are."""

RESERVED_FILES: Final = UNIDENTIFIED_MAX + 128
"""So many files are not for clients: this node's own, and the connections of others."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientLimits:
    """What clients may take. Who does not read is closed when more would wait for him than `unread_bytes_max`.

    A single answer may be larger. All that waits is at most `unread_total_bytes_max`, and one answer more: then the one
    for whom most waits is closed. Likewise, of requests that are not whole, or not answered, all clients may have sent
    `unanswered_total_bytes_max`.
    """

    clients_max: int = 10_000
    unread_bytes_max: int = 64 * 1024 * 1024
    unread_total_bytes_max: int = 256 * 1024 * 1024
    unanswered_total_bytes_max: int = 512 * 1024 * 1024
    idle_s: float = 0.0
    """Who says nothing for longer is closed; 0: nobody is."""

    def affordable_clients(self) -> int:
        """No more clients than this process may open files: other nodes must always be let in."""
        files_max, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
        if files_max == resource.RLIM_INFINITY:
            return self.clients_max
        return max(1, min(self.clients_max, files_max - RESERVED_FILES))


RECEIVE_BYTES: Final = 64 * 1024
CLIENTS_PER_POLL: Final = 512
"""So many are heard before other nodes are looked after again."""

LINGER_S: Final = 5.0
"""So long a client may take to read its last answers."""

NON_CLIENT_FIRST_BYTES: Final = (MAGIC[0], TLS_FIRST_BYTE)
"""How those begin who are no clients, or speak what this port does not."""

TOO_MANY_CLIENTS: Final = b"-ERR max number of clients reached\r\n"

Event: TypeAlias = Connected | Received | Disconnected


class ClientConnection:
    """One connection; its number is 0 until it has said something."""

    __slots__ = ("heard", "is_half_closed", "is_held", "is_leaving", "number", "outbox", "sent", "stream", "unanswered")

    def __init__(self, stream: socket.socket, at: Instant) -> None:
        self.stream: Final = stream
        self.heard = at
        self.number = 0
        self.outbox: Outbox | None = None
        self.is_held = False
        self.is_half_closed = False
        """Whether the client has closed its sending side."""
        self.is_leaving = False
        self.unanswered = 0
        """So many bytes have come since anything was sent."""
        self.sent = 0
        """So many were sent since its session was told that all had left."""


class ClientConnections:
    """The port `Connections`, and what clients do, in `events`.

    A connection is told of when it first says something. From then on either `close` ends it, and nothing more is told
    of it, or it is told that it has gone, and whatever is sent to it is lost. One that another node has dialled is
    given to `hand_over`, with its first bytes. After a half-close, replies are still sent until `close`.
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
        self._clients_max: Final = limits.affordable_clients()
        self._unread_bytes = 0
        """All that waits for clients who do not read, or not as fast."""
        self._unanswered_bytes = 0
        """All that clients have sent who were sent nothing since."""
        self._hand_over: Final = hand_over
        self._audit: Final = audit
        self._numbers: Final = count(1)
        self._by_fd: Final[dict[int, ClientConnection]] = {}
        self._by_number: Final[dict[int, ClientConnection]] = {}
        self._silent: Final[dict[int, ClientConnection]] = {}
        """By descriptor, those who have said nothing yet, in order of arrival."""
        self._buffer: Final = bytearray(RECEIVE_BYTES)
        self._view: Final = memoryview(self._buffer)

    def take(self, stream: socket.socket, at: Instant) -> None:
        """A connection has come; where there are too many, one that has never said anything makes room."""
        if len(self._by_fd) >= self._clients_max + UNIDENTIFIED_MAX:
            if not self._silent:
                stream.close()
                return
            self._lose(next(iter(self._silent.values())))
        fd = stream.fileno()
        self._by_fd[fd] = self._silent[fd] = ClientConnection(stream, at)
        self.poller.register(fd, READ)

    def look(self, at: Instant) -> None:
        """Take what clients have sent, and send them what waits."""
        for fd, ready in self.poller.poll(0, CLIENTS_PER_POLL):
            client = self._by_fd.get(fd)
            if client is None:
                continue
            client.heard = at
            if ready & WRITE and client.outbox is not None:
                self._flush(client, client.outbox)
            if ready & ~WRITE and fd in self._by_fd:
                self._receive(client, at)

    def send(self, connection: int, data: bytes) -> None:
        """Send `data` behind all that was sent before; who lets too much wait is closed."""
        client = self._by_number.get(connection)
        if client is None or not data:
            return
        self._unanswered_bytes -= client.unanswered
        client.unanswered = 0
        client.sent += len(data)
        if client.outbox is None:
            self._send_now(client, data)
            self._tell_read(client)
        elif client.outbox.size + len(data) > self._limits.unread_bytes_max:
            self._give_up(client, "unread")
        else:
            self._keep(client.outbox, data)

    def close(self, connection: int) -> None:
        """Close the connection, when all that was sent has left."""
        client = self._by_number.pop(connection, None)
        if client is not None:
            self._leave(client)

    def hold(self, connection: int, held: bool) -> None:
        """Leave what the client sends in its socket, or go on reading."""
        client = self._by_number.get(connection)
        if client is not None and client.is_held != held:
            client.is_held = held
            self._watch(client)

    def sweep(self, at: Instant) -> None:
        """Let go of those who were silent for too long, and of those who do not take their leave."""
        idle_s = self._limits.idle_s or float("inf")
        for client in tuple(self._by_fd.values()):
            if at - client.heard > (LINGER_S if client.is_leaving and not client.is_half_closed else idle_s):
                self._lose(client)

    def close_all(self) -> None:
        """Let go of all."""
        for client in tuple(self._by_fd.values()):
            self._lose(client)
        self.poller.close()

    def _receive(self, client: ClientConnection, at: Instant) -> None:
        if client.is_held or client.is_half_closed:
            self._lose(client)  # it is not polled for input, so this is a hangup or an error
            return
        try:
            size = client.stream.recv_into(self._buffer)
        except WOULD_BLOCK:
            return
        except OSError:
            self._lose(client)
            return
        if not size:
            self._end_input(client)
        elif client.number:
            if not client.is_leaving:
                self.events.append(Received(connection=client.number, data=self._view[:size].tobytes()))
                self._count(client, size)
        else:
            self._meet(client, bytes(self._view[:size]), at)

    def _end_input(self, client: ClientConnection) -> None:
        """Handle end of file. A full close looks the same, until a reply is answered with a reset."""
        if not client.number or (client.is_leaving and client.outbox is None):
            self._lose(client)
            return
        client.is_half_closed = True
        self._watch(client)
        if not client.is_leaving:
            self.events.append(Disconnected(connection=client.number, half_closed=True))

    def _count(self, client: ClientConnection, size: int) -> None:
        """See to it that not too much is kept of requests that are not answered, or will never be whole."""
        client.unanswered += size
        self._unanswered_bytes += size
        if self._unanswered_bytes > self._limits.unanswered_total_bytes_max:
            self._give_up(max(self._by_fd.values(), key=lambda each: each.unanswered), "unanswered")

    def _tell_read(self, client: ClientConnection) -> None:
        """Let the session know that it may go on, if it may have stopped for what it has sent."""
        if client.outbox is None and client.sent >= UNREAD_MAX and client.number in self._by_number:
            client.sent = 0
            self.events.append(Received(connection=client.number, data=b""))

    def _meet(self, client: ClientConnection, data: bytes, at: Instant) -> None:
        """Its first bytes tell whether it is a client or another node."""
        fd = client.stream.fileno()
        del self._silent[fd]
        if data[0] in NON_CLIENT_FIRST_BYTES:
            del self._by_fd[fd]
            self.poller.unregister(fd)
            self._hand_over(client.stream, data, at)
            return
        client.number = next(self._numbers)
        if len(self._by_number) >= self._clients_max:
            self._send_now(client, TOO_MANY_CLIENTS)
            self._leave(client)
            return
        self._by_number[client.number] = client
        self.events.append(Connected(connection=client.number, address=remote_address(client.stream)))
        self.events.append(Received(connection=client.number, data=data))

    def _send_now(self, client: ClientConnection, data: bytes) -> None:
        """Send what the socket takes; the rest waits. TLS has to be given the same slice again."""
        try:
            sent = client.stream.send(data if len(data) <= SLICE_BYTES else memoryview(data)[:SLICE_BYTES])
        except WOULD_BLOCK:
            sent = 0
        except OSError:
            self._lose(client)
            return
        if sent < len(data):
            client.outbox = Outbox()
            self._watch(client)
            self._keep(client.outbox, data[sent:])

    def _keep(self, outbox: Outbox, data: bytes) -> None:
        """Let `data` wait, and see to it that not too much does."""
        outbox.put(data)
        self._unread_bytes += len(data)
        if self._unread_bytes > self._limits.unread_total_bytes_max:
            most = max(self._by_fd.values(), key=lambda each: 0 if each.outbox is None else each.outbox.size)
            self._give_up(most, "unread")

    def _give_up(self, client: ClientConnection, reason: Literal["unread", "unanswered"]) -> None:
        size = client.unanswered if reason == "unanswered" else 0 if client.outbox is None else client.outbox.size
        self._audit.warning("client.closed", connection=client.number, reason=reason, bytes=size)
        self._lose(client)

    def _flush(self, client: ClientConnection, outbox: Outbox) -> None:
        try:
            self._unread_bytes -= outbox.flush(client.stream)
        except OSError:
            self._lose(client)
            return
        if not outbox.size:
            client.outbox = None
            self._watch(client)
            self._tell_read(client)
            if client.is_leaving:
                self._say_goodbye(client)

    def _watch(self, client: ClientConnection) -> None:
        reading = 0 if client.is_held or client.is_half_closed else READ
        self.poller.modify(client.stream.fileno(), reading | (WRITE if client.outbox is not None else 0))

    def _leave(self, client: ClientConnection) -> None:
        """What it still sends is read and forgotten: to close before that would take its last answers along."""
        client.is_leaving = True
        if client.is_held:
            client.is_held = False
            self._watch(client)
        if client.outbox is None:
            self._say_goodbye(client)

    def _say_goodbye(self, client: ClientConnection) -> None:
        with contextlib.suppress(OSError):
            if isinstance(client.stream, ssl.SSLSocket):
                with contextlib.suppress(*WOULD_BLOCK):
                    client.stream.unwrap()
            client.stream.shutdown(socket.SHUT_WR)
        if client.is_half_closed:
            self._lose(client)

    def _lose(self, client: ClientConnection) -> None:
        """Let go of a connection; that is told unless the gateway itself has closed it."""
        fd = client.stream.fileno()
        if self._by_fd.pop(fd, None) is None:
            return
        self._silent.pop(fd, None)
        if client.outbox is not None:
            self._unread_bytes -= client.outbox.size
        self._unanswered_bytes -= client.unanswered
        self.poller.unregister(fd)
        client.stream.close()
        if self._by_number.pop(client.number, None) is not None:
            self.events.append(Disconnected(connection=client.number))
