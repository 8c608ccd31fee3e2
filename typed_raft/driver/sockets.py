"""Connections to nodes in an asyncio event loop."""

import asyncio
import os
import socket
import ssl
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final, cast

from client_failover.link import UntrustedReason
from client_failover.network import Receiver
from client_failover.nodes import NodeList, SocketAddress
from typed_raft.driver.client_tls import ClientTls
from typed_raft.driver.resolver import RESOLVER, connect_by_name

READ_BYTES: Final = 64 * 1024


@dataclass(frozen=True, slots=True)
class Dialer:
    """A `Dial` for the running loop. `keepalive` enables TCP keepalive, with these TCP options."""

    nodes: NodeList
    tls: ClientTls | None
    keepalive: Mapping[int, int | bytes] | None = None

    def __call__(self, address: SocketAddress, receiver: Receiver, /) -> NodeSocket:
        """Start connecting to a node."""
        RESOLVER.prefetch(self.nodes.addresses)
        return NodeSocket(receiver, address, self)


class NodeSocket(asyncio.Protocol):
    """One connection to a node. It reports nothing after `abort`. A forked child can neither write nor close it."""

    def __init__(self, receiver: Receiver, address: SocketAddress, dialer: Dialer) -> None:
        self._receiver: Receiver | None = receiver
        self._keepalive: Final = dialer.keepalive
        self._pid: Final = os.getpid()
        self._transport: asyncio.Transport | None = None
        self._unsent: Final[list[bytes]] = []
        self._is_paused = False
        self._connecting: Final = asyncio.ensure_future(self._connect(address, dialer.tls))

    async def _connect(self, address: SocketAddress, tls: ClientTls | None) -> None:
        try:
            await connect_by_name(partial(asyncio.get_running_loop().create_connection, lambda: self), address, tls)
        except (OSError, UnicodeError) as error:
            self._report(describe(error))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Send what was written so far."""
        self._transport = with_small_reads(transport)
        if self._receiver is None:
            self._transport.abort()
        else:
            if self._keepalive is not None:
                raw = transport.get_extra_info("socket")
                raw.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                for option, value in self._keepalive.items():
                    raw.setsockopt(socket.IPPROTO_TCP, option, value)
            self._transport.write(b"".join(self._unsent))
            self._unsent.clear()
            self.set_paused(self._is_paused)

    def data_received(self, data: bytes) -> None:
        """Pass bytes to the receiver."""
        if self._receiver is not None:
            self._receiver.on_data(data)

    def connection_lost(self, exc: Exception | None) -> None:
        """Tell the receiver of the end."""
        self._report("it closed the connection" if exc is None else describe(exc))

    def _report(self, reason: str) -> None:
        receiver, self._receiver = self._receiver, None
        if receiver is not None:
            receiver.on_loss(reason)

    def write(self, data: bytes, /) -> None:
        """Send bytes, as soon as the connection is established."""
        if self._transport is None:
            self._unsent.append(data)
        elif not self._transport.is_closing() and self._pid == os.getpid():
            self._transport.write(data)

    def set_paused(self, is_paused: bool, /) -> None:
        """Stop or continue reading."""
        self._is_paused = is_paused
        if self._transport is not None and self._receiver is not None:
            (self._transport.pause_reading if is_paused else self._transport.resume_reading)()

    def abort(self) -> None:
        """Drop the connection."""
        self._receiver = None
        if self._pid != os.getpid():
            # Both processes share one epoll instance, from which closing the transport would remove the socket.
            if self._transport is not None and (raw := self._transport.get_extra_info("socket")) is not None:
                with suppress(OSError), open(os.devnull, "rb") as null:  # noqa: PTH123  # not a path of ours
                    os.dup2(null.fileno(), raw.fileno(), inheritable=False)
        elif self._transport is not None:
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
        return UntrustedReason(f"its TLS certificate was rejected: {error.verify_message}")
    if isinstance(error, ssl.SSLError):
        return "it does not use TLS" if error.reason == "WRONG_VERSION_NUMBER" else f"TLS failed: {error.reason}"
    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    if isinstance(error, TimeoutError):
        return "no reply in time"
    return (getattr(error, "strerror", None) or str(error) or type(error).__name__).lower()
