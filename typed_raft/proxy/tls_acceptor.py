"""The proxy's TLS listener, which bounds the number and the memory of connections before their handshake has ended."""

import asyncio
import socket
import ssl
from asyncio import sslproto
from collections import deque
from contextlib import suppress
from itertools import islice
from typing import Final

from typed_raft.proxy.activity import QUIET_TICKS
from typed_raft.proxy.client import Client
from typed_raft.proxy.clients import TICK_S, Clients

HANDSHAKE_S: Final = 10.0
"""Seconds that a client has to begin its handshake, and again to finish it."""
HANDSHAKES_MAX: Final = 256
"""Maximum number of handshakes in progress. A client can make OpenSSL hold over 200 kB for one."""
CONTENDED_TICKS: Final = 20
"""Ticks of the proxy without a new handshake after which the oldest ones give way to waiting connections. Ticks are
counted instead of seconds, so that a proxy that is short of processor time does not end handshakes that wait for it.
"""
WAITING_MIN: Final = 16
"""Number of connections that may wait for a handshake at the limit of clients, to be told of that limit."""
ACCEPTS_PER_POLL: Final = 100
RETRY_S: Final = 1.0
RECORD_BYTES: Final = 16 * 1024


def use_small_tls_buffers() -> None:
    """Give each TLS connection of this process a read buffer of one record. asyncio's default is 256 kB."""
    sslproto.SSLProtocol.max_size = RECORD_BYTES  # asyncio has no public setting


class TlsAcceptor:
    """Accepts connections until `close`. A connection takes no buffers before its first bytes and its turn.

    Connections that wait count towards the limit of clients. At that limit, the oldest silent one is closed.
    """

    def __init__(self, listener: socket.socket, context: ssl.SSLContext, clients: Clients) -> None:
        self._loop: Final = asyncio.get_running_loop()
        self._listener: Final = listener
        self._context: Final = context
        self._clients: Final = clients
        self._silent: Final[dict[socket.socket, asyncio.TimerHandle]] = {}
        """The connections that have sent nothing, oldest first, with their timeouts."""
        self._queued: Final[deque[socket.socket]] = deque()
        self._handshakes: Final[dict[asyncio.Task[None], None]] = {}
        """The handshakes in progress, oldest first."""
        self._started_at = 0
        """The tick at which the latest handshake started."""
        self._contention: asyncio.TimerHandle | None = None
        listener.setblocking(False)
        self._listen()

    @property
    def sockets(self) -> tuple[socket.socket]:
        """The listening socket, as `asyncio.Server` has it."""
        return (self._listener,)

    def close(self) -> None:
        """Stop listening."""
        self._loop.remove_reader(self._listener)
        self._listener.close()

    async def finish_handshakes(self) -> None:
        """Give the accepted connections a moment, and then close those whose handshake has not started."""
        for _ in range(QUIET_TICKS):
            if self._silent or self._queued or self._handshakes:
                await asyncio.sleep(TICK_S)
        for connection in tuple(self._silent):
            self._close_silent(connection)
        while self._queued:
            self._queued.pop().close()

    def _listen(self) -> None:
        if self._listener.fileno() >= 0:
            self._loop.add_reader(self._listener, self._accept)

    def _accept(self) -> None:
        for _ in range(ACCEPTS_PER_POLL):
            try:
                connection, _address = self._listener.accept()
            except BlockingIOError:
                return
            except ConnectionError:
                continue
            except OSError as error:  # usually too many open files, so a retry now would fail
                self._clients.note_accept_error(error)
                self._loop.remove_reader(self._listener)
                self._loop.call_later(RETRY_S, self._listen)
                return
            self._silent[connection] = self._loop.call_later(HANDSHAKE_S, self._close_silent, connection)
            self._loop.add_reader(connection, self._on_first_bytes, connection)
            free = self._clients.room - len(self._handshakes)
            if len(self._silent) + len(self._queued) > max(free, WAITING_MIN):
                self._clients.note_rejected(f"with those before their TLS handshake, {self._clients.limit}")
                self._close_silent(next(iter(self._silent)))
                return  # the others may have sent their first bytes by now

    def _stop_waiting(self, connection: socket.socket) -> None:
        self._silent.pop(connection).cancel()
        self._loop.remove_reader(connection)

    def _close_silent(self, connection: socket.socket) -> None:
        self._stop_waiting(connection)
        connection.close()

    def _on_first_bytes(self, connection: socket.socket) -> None:
        self._stop_waiting(connection)
        self._queued.append(connection)
        self._start_handshakes()

    def _start_handshakes(self) -> None:
        while self._queued and len(self._handshakes) < HANDSHAKES_MAX:
            task = self._loop.create_task(self._handshake(self._queued.popleft()))
            self._handshakes[task], self._started_at = None, self._clients.ticks
            task.add_done_callback(self._on_handshake_end)
        if self._queued and self._contention is None:
            self._contention = self._loop.call_later(TICK_S, self._end_stalled_handshakes)

    def _end_stalled_handshakes(self) -> None:
        """Make room for the waiting connections if none has had its turn for long.

        A few stalling peers would otherwise keep out all new clients. A slow client with many connections is spared for
        as long as some of its handshakes end.
        """
        self._contention = None
        if self._clients.ticks - self._started_at >= CONTENDED_TICKS:
            for task in islice(self._handshakes, len(self._queued)):
                task.cancel()
        self._start_handshakes()

    def _on_handshake_end(self, task: asyncio.Task[None]) -> None:
        del self._handshakes[task]
        self._start_handshakes()

    async def _handshake(self, connection: socket.socket) -> None:
        with suppress(OSError):  # asyncio has closed the connection
            await self._loop.connect_accepted_socket(
                lambda: Client(self._clients), connection, ssl=self._context, ssl_handshake_timeout=HANDSHAKE_S
            )
