"""A client's socket, with the ways to end it, and the quirks of asyncio's TLS transport."""

import asyncio
import socket
from contextlib import suppress
from typing import Final

from client_failover.network import Loop
from protocol.net.bind import set_accepted_options
from protocol.net.sockets import address_text
from typed_raft.driver.sockets import READ_BYTES, with_small_reads

UNREAD_BYTES: Final = 2**20
"""Size of a client's unread replies at which nothing more is read from its node."""
LINGER_S: Final = 5.0
"""Maximum seconds for which input is discarded after the last reply. A client that is reset might not read that."""
REJECTED_S: Final = 1.0
"""Seconds after which a rejected connection is dropped. With TLS, closing it would wait 30 s for the client."""


class ClientSocket:
    """An accepted connection. Once it is closing, writing has no effect."""

    def __init__(self, transport: asyncio.BaseTransport, loop: Loop) -> None:
        self._transport: Final = with_small_reads(transport)
        self._loop: Final = loop
        self.peer = "a client of the Unix socket"
        if isinstance(address := transport.get_extra_info("peername"), tuple):
            self.peer = address_text(address[0], address[1])
            set_accepted_options(transport.get_extra_info("socket"))
        self._transport.set_write_buffer_limits(UNREAD_BYTES)
        if hasattr(transport, "set_read_buffer_limits"):  # TLS would read 256 kB ahead, also during a pause
            transport.set_read_buffer_limits(READ_BYTES // 2)
        self.can_half_close: Final = self._transport.can_write_eof()
        """False for TLS."""
        self.is_closing: Final = self._transport.is_closing
        self.withheld = b""
        """The last byte of the replies, if it is kept back. It precedes the next write, and the end."""

    def write(self, data: bytes) -> None:
        """Send bytes."""
        if self.withheld:
            self.flush()
        if not self.is_closing():
            self._transport.write(data if len(data) < UNREAD_BYTES else memoryview(data))  # it would copy bytes twice

    def write_all_but_last(self, data: bytes) -> None:
        """Send bytes, and withhold the last one."""
        self.write(data[:-1])
        self.withheld = data[-1:]

    def flush(self) -> None:
        """Send the byte that was withheld."""
        data, self.withheld = self.withheld, b""
        if data:
            self.write(data)

    def unsent_bytes(self) -> int:
        """Return the size of what the client has yet to take."""
        try:
            return self._transport.get_write_buffer_size()
        except AttributeError:  # a TLS transport drops its buffers before it reports the end of the connection
            return 0

    def set_reading(self, should_read: bool) -> None:
        """Continue or pause reading."""
        (self._transport.resume_reading if should_read else self._transport.pause_reading)()

    def reject(self, reply: bytes) -> None:
        """Send the only reply, and close."""
        self.write(reply)
        self.close()
        self._loop.call_at(self._loop.time() + REJECTED_S, self.drop)

    def close(self) -> None:
        """Close after the replies."""
        self.flush()
        if not self.is_closing():
            self._transport.close()

    def linger(self) -> None:
        """End the output, and read on for `LINGER_S`."""
        self.flush()
        if not self.is_closing():
            self._transport.resume_reading()
            if self.can_half_close:
                with suppress(OSError):  # the client is gone
                    self._transport.write_eof()
            self._loop.call_at(self._loop.time() + LINGER_S, self._transport.close)

    def shut_down(self) -> None:
        """Close without waiting for TLS's close_notify, which no idle client sends."""
        self.close()
        with suppress(AttributeError, OSError):
            self._transport.get_extra_info("socket").shutdown(socket.SHUT_RD)

    def drop(self) -> None:
        """Close at once."""
        with suppress(AttributeError):  # a TLS transport that was closed twice has no connection any more
            self._transport.abort()
