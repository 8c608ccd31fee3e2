"""The sockets and timers that an event loop gives to a `Driver`: asyncio's, or simulated ones."""

from collections.abc import Callable
from typing import Protocol, TypeAlias

from client_failover.nodes import SocketAddress


class Receiver(Protocol):
    """The receiver of a socket's events."""

    def on_data(self, data: bytes, /) -> None:
        """Take bytes from the node."""

    def on_loss(self, reason: str, /) -> None:
        """Note that the connection has failed, or was closed by the node. No event follows."""


class Socket(Protocol):
    """A connection to a node. No method blocks, or calls the receiver."""

    def write(self, data: bytes, /) -> None:
        """Send bytes, as soon as the connection is established."""

    def set_paused(self, is_paused: bool, /) -> None:
        """Stop or continue reading."""

    def abort(self) -> None:
        """Drop the connection. No event follows."""


class Timer(Protocol):
    """A scheduled call."""

    def cancel(self) -> None:
        """Prevent the call."""


Dial: TypeAlias = Callable[[SocketAddress, Receiver], Socket]
"""A function that starts connecting to a node."""


class Loop(Protocol):
    """The clock and the timers of an event loop."""

    def time(self) -> float:
        """Return the monotonic time in seconds."""

    def call_soon(self, callback: Callable[[], object], /) -> object:
        """Call a function after the events that are ready now."""

    def call_at(self, when: float, callback: Callable[[], object], /) -> Timer:
        """Call a function at a time."""
