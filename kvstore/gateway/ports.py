"""What the gateway acts through: the connections of this node's clients."""

from typing import Protocol


class Connections(Protocol):
    """The way out to clients, by the numbers of their connections; one that is gone already is no error."""

    def send(self, connection: int, data: bytes, /) -> None:
        """Send `data` behind all that was sent before; never waits, never raises."""

    def close(self, connection: int, /) -> None:
        """Close the connection, when all that was sent has left."""

    def hold(self, connection: int, held: bool, /) -> None:
        """Leave what the client sends in its socket, or go on reading: so it notices that it asks too much."""
