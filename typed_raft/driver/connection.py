"""A resumable connection in an asyncio event loop: its sockets to nodes, and its timer."""

import asyncio
import math
import socket
import ssl
from collections.abc import Callable, Mapping
from functools import partial
from typing import Final, Protocol, cast

from kvstore.client.connection import REPLY_TIMEOUT_S, ResumableConnection
from kvstore.client.link import UNTRUSTED
from kvstore.client.nodes import NodeList, SocketAddress
from kvstore.client.session import ClientSession
from kvstore.client.witnesses import Question
from kvstore.resp.parser import Request
from typed_raft.driver.resolver import RESOLVER, connect_by_name

READ_BYTES: Final = 64 * 1024
WITNESS_TIMEOUT_S: Final = 0.5


class Application(Protocol):
    """The receiver of a connection's replies."""

    def deliver(self, data: bytes, /) -> None:
        """Take replies or pub/sub messages."""

    def close(self, reason: str, /) -> None:
        """Take note that nothing more is delivered. `reason` is empty unless something failed."""

    def on_progress(self) -> None:
        """React to the state of the connection, after each event."""


class Driver:
    """The `Transport` of one `ResumableConnection`, `core`. All methods must be called in the running loop.

    `keepalive` enables TCP keepalive, with these TCP options.
    """

    def __init__(
        self,
        application: Application,
        nodes: NodeList,
        tls: ssl.SSLContext | None,
        timeout_s: float,
        *,
        reply_timeout_s: float = REPLY_TIMEOUT_S,
        spare_sessions: list[ClientSession] | None = None,
        keepalive: Mapping[int, int | bytes] | None = None,
    ) -> None:
        self.keepalive: Final = keepalive
        self._loop: Final = asyncio.get_running_loop()
        self._application: Final = application
        self.deliver: Final[Callable[[bytes], None]] = application.deliver
        self.close: Final[Callable[[str], None]] = application.close
        self._tls: Final = tls
        self._nodes: Final = nodes
        self._socket: _NodeSocket | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf
        self.is_paused = False
        self.core: Final = ResumableConnection(
            self,
            nodes,
            self._loop.time(),
            timeout_s=timeout_s,
            reply_timeout_s=reply_timeout_s,
            spare_sessions=spare_sessions,
            ask=self._ask,
        )

    @property
    def descriptor(self) -> int:
        """The file descriptor of the connection to the node; -1 if there is none."""
        return -1 if self._socket is None else self._socket.descriptor

    def submit(self, requests: list[Request], limit_s: float = math.inf) -> None:
        """Take the application's next requests, and their time limit."""
        self.core.submit(requests, self._loop.time(), limit_s)
        self._after_event()

    def abandon(self) -> None:
        """Drop the connection to the node and all requests at once."""
        self.core.abandon()
        self._after_event()

    def end(self, error: str = "") -> None:
        """Note the end of the application's input, possibly at a protocol error."""
        self.core.end(self._loop.time(), error)
        self._after_event()

    def set_paused(self, is_paused: bool) -> None:
        """Stop or continue reading from the node (backpressure). Its silence meanwhile is no failure."""
        if is_paused != self.is_paused:
            self.is_paused = is_paused
            self.core.set_paused(is_paused, self._loop.time())
            if self._socket is not None:
                self._socket.set_paused(is_paused)
            if not is_paused:
                self.wake()

    def wake(self) -> None:
        """Let the connection continue, in the next iteration of the loop."""
        self._loop.call_soon(self._tick)

    # --- the core's transport ----------------------------------------------------------------------------------

    def connect(self, address: SocketAddress, /) -> None:
        """Start connecting to a node."""
        RESOLVER.prefetch(self._nodes.addresses)
        self._socket = _NodeSocket(self, address, self._tls)

    def send(self, data: bytes, /) -> None:
        """Send bytes to the node."""
        assert self._socket is not None
        self._socket.write(data)

    def disconnect(self) -> None:
        """Drop the connection to the node."""
        if self._socket is not None:
            self._socket.abort()
            self._socket = None

    def _ask(self, question: Question) -> None:
        def on_reply(reply: bytes) -> None:
            self._nodes.witnesses.note_reply(question, reply, self._loop.time())
            self.wake()

        _WitnessCall(question, self._tls, on_reply)

    # --- events ------------------------------------------------------------------------------------------------

    def on_data(self, data: bytes) -> None:
        """Take bytes from the node."""
        self.core.received(data, self._loop.time())
        self._after_event()

    def on_loss(self, reason: str) -> None:
        """Note the end of the connection to the node."""
        self.core.disconnected(reason, self._loop.time())
        self._after_event()

    def _on_timer(self) -> None:
        was_due = self.core.deadline <= self._timer_at
        self._timer, self._timer_at = None, math.inf
        if was_due:
            self._tick()
        else:  # other callbacks may have run past the deadline, so the loop must read the socket first
            self._after_event()

    def _tick(self) -> None:
        self.core.tick(self._loop.time())
        self._after_event()

    def _after_event(self) -> None:
        """Set the timer. One that is early stays, because nearly every request moves the deadline."""
        deadline = self.core.deadline
        if deadline < self._timer_at or self.core.is_done:
            if self._timer is not None:
                self._timer.cancel()
            self._timer_at = deadline
            self._timer = None if deadline == math.inf else self._loop.call_at(deadline, self._on_timer)
        self._application.on_progress()


class _WitnessCall:
    """One question to a witness, on a connection of its own. `on_reply` gets empty bytes if the witness fails."""

    keepalive: Mapping[int, int | bytes] | None = None
    is_paused = False

    def __init__(self, question: Question, tls: ssl.SSLContext | None, on_reply: Callable[[bytes], None]) -> None:
        self._on_reply: Final = on_reply
        self._timer: Final = asyncio.get_running_loop().call_later(WITNESS_TIMEOUT_S, self.on_data, b"")
        self._socket: Final = _NodeSocket(self, question.witness, tls)
        self._socket.write(question.request)

    def on_data(self, data: bytes) -> None:
        self._timer.cancel()
        self._socket.abort()
        self._on_reply(data)

    def on_loss(self, _reason: str) -> None:
        self.on_data(b"")


class _NodeSocket(asyncio.Protocol):
    """One connection to a node. It reports nothing after `abort`."""

    def __init__(self, driver: Driver | _WitnessCall, address: SocketAddress, tls: ssl.SSLContext | None) -> None:
        self._driver: Driver | _WitnessCall | None = driver
        self._transport: asyncio.Transport | None = None
        self._unsent: Final[list[bytes]] = []
        self._connecting: Final = asyncio.ensure_future(self._connect(address, tls))

    @property
    def descriptor(self) -> int:
        stream = None if self._transport is None else self._transport.get_extra_info("socket")
        return -1 if stream is None else int(stream.fileno())

    async def _connect(self, address: SocketAddress, tls: ssl.SSLContext | None) -> None:
        try:
            await connect_by_name(partial(asyncio.get_running_loop().create_connection, lambda: self), address, tls)
        except (OSError, UnicodeError) as error:
            self._report(describe(error))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = with_small_reads(transport)
        if self._driver is None:
            self._transport.abort()
        else:
            if self._driver.keepalive is not None:
                stream = transport.get_extra_info("socket")
                stream.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for option, value in self._driver.keepalive.items():
                    stream.setsockopt(socket.IPPROTO_TCP, option, value)
            self._transport.write(b"".join(self._unsent))
            self._unsent.clear()
            self.set_paused(self._driver.is_paused)

    def data_received(self, data: bytes) -> None:
        if self._driver is not None:
            self._driver.on_data(data)

    def connection_lost(self, exc: Exception | None) -> None:
        self._report("it closed the connection" if exc is None else describe(exc))

    def _report(self, reason: str) -> None:
        driver, self._driver = self._driver, None
        if driver is not None:
            driver.on_loss(reason)

    def write(self, data: bytes) -> None:
        if self._transport is None:
            self._unsent.append(data)
        elif not self._transport.is_closing():
            self._transport.write(data)

    def set_paused(self, is_paused: bool) -> None:
        if self._transport is not None and self._driver is not None:
            (self._transport.pause_reading if is_paused else self._transport.resume_reading)()

    def abort(self) -> None:
        self._driver = None
        if self._transport is not None:
            self._transport.abort()
        elif self._connecting is not asyncio.current_task():
            self._connecting.cancel()


def with_small_reads(transport: asyncio.BaseTransport) -> asyncio.Transport:
    """Lower the read size of a socket's transport. By default, each read maps and unmaps 256 kB of memory, which takes
    five times as long as the read.
    """
    if hasattr(transport, "max_size"):
        transport.max_size = READ_BYTES
    return cast("asyncio.Transport", transport)


def describe(error: BaseException) -> str:
    """Return the reason why a connection failed, in a few words."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{UNTRUSTED}: {error.verify_message}"
    if isinstance(error, ssl.SSLError):
        return "it does not use TLS" if error.reason == "WRONG_VERSION_NUMBER" else f"TLS failed: {error.reason}"
    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    if isinstance(error, TimeoutError):
        return "no reply in time"
    return (getattr(error, "strerror", None) or str(error) or type(error).__name__).lower()
