"""The interface through which the gateway writes to, closes and pauses client connections."""

from typing import Protocol


class Connections(Protocol):
    """The gateway's interface to client sockets, by connection number. Calls for a closed connection are ignored."""

    def send(self, connection: int, data: bytes, /) -> None:
        """Queue `data` for sending after all earlier data; never blocks and never raises.

        Empty `data` signals that input was handled without a reply, so more may follow.
        """

    def close(self, connection: int, /) -> None:
        """Close the connection once all queued data has been sent."""

    def set_paused(self, connection: int, paused: bool, /) -> None:
        """Pause reading from the client's socket if `paused`, or else resume it (backpressure)."""
