"""The age, idle time and last command of a connection, for CLIENT INFO and CLIENT LIST."""

from dataclasses import dataclass, field


@dataclass(slots=True)
class ConnectionClock:
    """The time, in seconds, shared by a node's connections; the gateway sets it from the messages that it receives."""

    now: float = 0.0


@dataclass(slots=True)
class Activity:
    """The times at which a connection was opened and last sent data, and the name of its last command."""

    clock: ConnectionClock = field(default_factory=ConnectionClock)
    connected_at: float = field(init=False)
    received_at: float = field(init=False)
    command: str = ""

    def __post_init__(self) -> None:
        self.connected_at = self.received_at = self.clock.now

    @property
    def age_s(self) -> int:
        """Age of the connection, in whole seconds."""
        return int(self.clock.now - self.connected_at)

    @property
    def idle_s(self) -> int:
        """Whole seconds since the client last sent data."""
        return int(self.clock.now - self.received_at)
