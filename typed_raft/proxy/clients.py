"""The proxy's client connections: parses their requests, and bounds their number and their buffers."""

import asyncio
import ssl
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, Never

from kvstore.client.commands import ATTACH, kind_of, refusal
from kvstore.client.nodes import Address, NodeList
from kvstore.client.turns import Turns
from kvstore.resp.parser import UNAUTHENTICATED_LIMITS, Limits, ProtocolError, RequestParser
from server.net.hello import IS_PROXY, MAGIC, Refusal, encode_hello
from typed_raft.proxy.driver import Driver, with_small_reads
from util.log_message import LogMessage

QUEUED_BYTES: Final = 2**20
"""Size of a client's unanswered requests at which its socket is not read, while its requests make progress."""
QUEUED_BYTES_MAX: Final = 64 * 2**20
"""That size for a client that is blocked or reads no replies. It may send a whole pipeline before it reads."""
UNREAD_BYTES: Final = 2**20
"""Size of a client's unread replies at which nothing more is read from its node."""
REQUEST_OVERHEAD_BYTES: Final = 300
"""Estimated memory of a parsed request, beyond its encoded size."""
LINGER_S: Final = 5.0
"""Seconds for which input is discarded after a protocol error. A client that is reset would not read the error."""
FREEING_S: Final = 1.0
"""Seconds after which a stopping proxy no longer waits for a node only to free sessions. They expire anyway."""
TICK_S: Final = 0.1
TIMED_OUT_TICKS: Final = 4
"""Ticks without progress after which a client that disconnects counts as timed out. Ticks are counted instead of
seconds, so that a proxy that was short of processor time does not mistake a client that sends and leaves for one.
"""
WARNINGS_MAX: Final = 10
WARNINGS_TICKS: Final = 100
"""Maximum number of warnings about single clients, per that number of ticks. An outage hits all clients at once."""

_LIMITS: Final = Limits()
_REFUSED: Final = {
    "cluster": "ERR This instance has cluster support disabled",
    "sentinel": "ERR unknown command 'SENTINEL': connect to the proxy as to a single Redis",
}
"""Commands whose replies would lead a client past the proxy."""
_REFUSED_INITIALS: Final = frozenset("cCsS")


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxySettings:
    """The proxy's limits. `node_tls` verifies the nodes' certificates."""

    timeout_s: float
    clients_max: int
    buffers_bytes_max: int
    node_tls: ssl.SSLContext | None = None


@dataclass(slots=True)
class Counters:
    """Totals since the proxy started."""

    connections: int = 0
    requests: int = 0
    failovers: int = 0
    recovered: int = 0
    failed: int = 0
    rejected: int = 0
    evicted: int = 0
    timed_out: int = 0


class Clients:
    """All client connections, including those that are closed and still free their session.

    `denial` returns the reason why no client is served at present, if there is one.
    """

    def __init__(
        self, nodes: NodeList, settings: ProxySettings, log: Callable[[str], None], denial: Callable[[], str]
    ) -> None:
        self.nodes: Final = nodes
        self.settings: Final = settings
        self._log: Final = log
        self.denial: Final = denial
        self.open: Final[set[Client]] = set()
        self.counters: Final = Counters()
        self.turns: Final = Turns()
        self.buffered_bytes = self.ticks = self._warnings = 0
        self.is_draining = False
        self._drained: Final = asyncio.Event()

    async def run(self) -> Never:
        """Do the periodic work, for as long as the proxy runs."""
        address = self.nodes.current
        while True:
            await asyncio.sleep(TICK_S)
            self.ticks += 1
            if not self.ticks % WARNINGS_TICKS:
                if (omitted := self._warnings - WARNINGS_MAX) > 0:
                    self._log(LogMessage("warning", "client.omitted", f"Omitted {omitted} warnings about clients."))
                self._warnings = 0
            if self.nodes.current != address:
                for client in tuple(self.open):
                    client.stop_trying(address)
                address = self.nodes.current

    def warn(self, event: str, text: str, **fields: str) -> None:
        """Log a warning about one client, unless there have been many of late."""
        self._warnings += 1
        if self._warnings <= WARNINGS_MAX:
            self._log(LogMessage("warning", event, text, **fields))

    def resize(self, change: int) -> None:
        """Note a change of a client's buffers. Above the limit for all, disconnect the client with the largest."""
        self.buffered_bytes += change
        if change > 0 and self.buffered_bytes > self.settings.buffers_bytes_max:
            largest = max(self.open, key=lambda client: client.buffered_bytes)
            self.counters.evicted += 1
            text = f"Disconnected {largest.peer}, which held {largest.buffered_bytes} bytes: --buffers is reached."
            self.warn("client.evicted", text, client=largest.peer)
            largest.abort()

    def remove(self, client: "Client") -> None:
        """Forget a client that has finished."""
        self.open.discard(client)
        if self.is_draining and not self.open:
            self._drained.set()

    async def drain(self) -> None:
        """Close each connection after its last reply, and return when all have freed or left their sessions."""
        self.is_draining = True
        for client in tuple(self.open):
            client.on_progress()
        while self.open:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._drained.wait(), FREEING_S)
            for client in tuple(self.open):
                client.leave_session()


class Client(asyncio.Protocol):
    """One client's connection to the proxy."""

    def __init__(self, clients: Clients) -> None:
        self._clients: Final = clients
        self._counters: Final = clients.counters
        self._driver: Final = Driver(self, clients.nodes, clients.settings.node_tls, clients.settings.timeout_s)
        self._core: Final = self._driver.core
        self._core.turns = clients.turns, self._driver.wake
        self._parser = RequestParser()
        self._transport: asyncio.Transport
        self.peer = ""
        self._chunks: Final[deque[tuple[int, int]]] = deque()
        """The sizes of the reads that are still in memory, each after the number of requests that frees it."""
        self._queued_bytes = self.buffered_bytes = 0
        self._failovers = self._recovered = 0
        self._is_reading = self._is_connected = True
        self._is_ended = self._lingers = False
        self._answered = self._active_at = 0
        """The number of replies, and the tick of the last one or of the last input."""

    # --- the client's socket -----------------------------------------------------------------------------------

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Accept the client, or reply with the reason why not."""
        self._transport = with_small_reads(transport)
        address = transport.get_extra_info("peername")
        self.peer = f"{address[0]}:{address[1]}" if isinstance(address, tuple) else "a client of the Unix socket"
        clients = self._clients
        is_full = len(clients.open) >= clients.settings.clients_max
        if error := "ERR max number of clients reached" if is_full else clients.denial():
            self._counters.rejected += 1
            self._is_ended = True
            self._transport.write(f"-{error}\r\n".encode())
            self._transport.close()
        else:
            self._counters.connections += 1
            clients.open.add(self)
            self._transport.set_write_buffer_limits(UNREAD_BYTES)
            self.on_progress()

    def data_received(self, data: bytes) -> None:
        """Parse requests, and pass them to the client's session."""
        if self._is_ended:
            return
        if not (self._core.submitted or self._chunks) and data.startswith(MAGIC):
            self._refuse_hello()
            return
        error = ""
        try:
            requests = self._parser.receive(data, _LIMITS)
        except ProtocolError as failure:
            requests, error = failure.found, str(failure)
        for position, request in enumerate(requests):
            if request[0][:1] in _REFUSED_INITIALS and len(request[0]) > 6 and request[0].lower() in _REFUSED:
                requests[position] = refusal(_REFUSED[request[0].lower()])
        self._counters.requests += len(requests)
        size = len(data) + REQUEST_OVERHEAD_BYTES * len(requests)
        self._chunks.append((self._core.submitted + max(len(requests), 1), size))
        self._queued_bytes += size
        self._active_at = self._clients.ticks
        self._driver.submit(requests)
        if error:
            self._reject(error)

    def _reject(self, error: str) -> None:
        self._is_ended = self._lingers = True
        self._driver.submit([refusal(f"ERR Protocol error: {error}")])
        self._driver.end()

    def _refuse_hello(self) -> None:
        """Reply in the nodes' own protocol to `backup`, `archive` or a joining node."""
        self._is_ended = self._lingers = True
        self._transport.write(encode_hello(Refusal(reason=IS_PROXY)))
        self._driver.end()

    def eof_received(self) -> bool:
        """Finish the requests of a client that has closed its sending side. TLS cannot reply after that."""
        self._on_departure()
        was_lingering, self._lingers = self._lingers and not self._core.requests, False
        return not was_lingering and self._transport.can_write_eof()

    def connection_lost(self, exc: Exception | None) -> None:
        """Finish the requests of a client that is gone, as Redis does, and free its session."""
        del exc
        self._is_connected = False
        self._on_departure()
        self._driver.set_paused(False)
        self.on_progress()

    def _on_departure(self) -> None:
        """End the input. A client that has waited in vain has timed out, so its requests are not sent again.

        It may resend them itself. That is a new request: another client can send the same words for its own reasons.
        """
        clients, core = self._clients, self._core
        if self._is_ended or core.is_blocked or clients.ticks - self._active_at < TIMED_OUT_TICKS:
            return self._end()
        if not self._driver.is_paused and any(kind_of(request) in {"write", "exec"} for request in core.requests):
            self._counters.timed_out += 1
            text = (
                f"{self.peer} disconnected while its write waited; if it resends the write, that may execute twice. "
                "Set the client's timeout above --timeout."
            )
            clients.warn("client.timed_out", text, client=self.peer)
            core.withdraw()
        return self._end()

    def stop_trying(self, address: Address) -> None:
        """Move a new connection on from a node that another connection has seen fail."""
        if self._core.requests and not self._core.is_authenticated and self._core.address == address:
            self._driver.on_loss("no reply in time")

    def leave_session(self) -> None:
        """Stop looking for a node if nothing but freeing the session remains to be done."""
        if not self._is_connected and not self._core.requests and self._core.is_in_outage:
            self.abort()

    def pause_writing(self) -> None:
        """Stop reading from the node while the client does not read."""
        self._driver.set_paused(True)

    def resume_writing(self) -> None:
        """Continue reading from the node."""
        self._driver.set_paused(False)

    def abort(self) -> None:
        """Drop the connection and its buffers. Requests that have not started are not executed."""
        self._is_ended, self._is_connected, self._parser = True, False, RequestParser()
        self._chunks.clear()
        self._queued_bytes = 0
        self._transport.abort()
        self._core.abandon()
        self._driver.end()

    def _end(self) -> None:
        if not self._is_ended:
            self._is_ended = True
            self._driver.end()

    # --- the session -------------------------------------------------------------------------------------------

    def deliver(self, data: bytes, /) -> None:
        """Send replies to the client."""
        if not self._transport.is_closing():
            self._transport.write(data)

    def close(self, reason: str, /) -> None:
        """Close the connection after its replies."""
        if reason and self._is_connected:
            self._counters.failed += 1
            text = f"Disconnected {self.peer}: {reason}."
            self._clients.warn("client.failed", text, client=self.peer, reason=reason)
        self._is_ended = True
        if self._lingers and not self._transport.is_closing():
            self._transport.resume_reading()
            if self._transport.can_write_eof():
                with suppress(OSError):  # the client is gone
                    self._transport.write_eof()
            asyncio.get_running_loop().call_later(LINGER_S, self._transport.close)
        else:
            self._transport.close()

    def on_progress(self) -> None:
        """Update the buffer sizes and the counters, and apply backpressure."""
        core, chunks = self._core, self._chunks
        waiting = len(core.requests)
        if (answered := core.submitted - waiting) != self._answered:
            self._answered, self._active_at = answered, self._clients.ticks
        while chunks and chunks[0][0] <= answered:
            self._queued_bytes -= chunks.popleft()[1]
        if core.failovers != self._failovers or core.recovered != self._recovered:
            self._counters.failovers += core.failovers - self._failovers
            self._counters.recovered += core.recovered - self._recovered
            self._failovers, self._recovered = core.failovers, core.recovered
        if self._queued_bytes > UNAUTHENTICATED_LIMITS.request_bytes_max or not self._is_reading:
            self._limit_input(waiting)
        if self._clients.is_draining and (not waiting or core.is_blocked) and not core.is_in_transaction:
            self._end()
        is_gone = core.is_done and not self._is_connected
        size = self._queued_bytes + core.buffered_bytes + self._is_connected * self._transport.get_write_buffer_size()
        change, self.buffered_bytes = (0 if is_gone else size) - self.buffered_bytes, 0 if is_gone else size
        if change:
            self._clients.resize(change)
        if is_gone:
            self._clients.remove(self)

    def _limit_input(self, waiting: int) -> None:
        """Pause or continue reading. A single request is always read to its end, unless its client needs a login."""
        core = self._core
        if not core.is_authenticated:
            limit = UNAUTHENTICATED_LIMITS.request_bytes_max
        else:
            limit = QUEUED_BYTES_MAX if self._driver.is_paused or core.is_blocked else QUEUED_BYTES
        is_over = self._queued_bytes > limit
        if is_over and not waiting and not core.is_authenticated and not self._is_ended:
            if core.is_attached:
                self._reject("unauthenticated bulk length")
            else:
                self._driver.submit([ATTACH])  # to learn whether a login is needed
        should_read = self._lingers or not is_over or (core.is_authenticated and not waiting)
        if should_read != self._is_reading and not self._transport.is_closing():
            self._is_reading = should_read
            (self._transport.resume_reading if should_read else self._transport.pause_reading)()
