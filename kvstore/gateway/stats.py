"""Client statistics of a gateway, for INFO and the metrics."""

from collections import Counter
from collections.abc import Container, Mapping
from dataclasses import dataclass
from typing import Final

from kvstore.connections.client_connection import ClientConnection
from kvstore.gateway.pending import PendingRequests


@dataclass(frozen=True, slots=True, kw_only=True)
class Counts:
    """Numbers of connected `clients`, of requests `answered` since the start, and of requests `waiting` for a reply.

    `failed` counts the error replies `UNAVAILABLE` and `UNKNOWN`.
    """

    clients: int
    answered: int
    waiting: int
    failed: Mapping[str, int]


class ClientStats:
    """Statistics over a gateway's connections, open or closed. Only the gateway counts; any thread may read.

    The requests of the connections in `observers` count neither as answered nor as failed.
    """

    def __init__(
        self, clients: Mapping[int, ClientConnection], requests: PendingRequests, observers: Container[int]
    ) -> None:
        self._observers: Final = observers
        self._clients: Final = clients
        self._requests: Final = requests
        self._answered = 0
        """Number of requests that were answered on connections that have since closed."""
        self._failed: Final[Counter[str]] = Counter(UNAVAILABLE=0, UNKNOWN=0)

    def record_closed(self, client: ClientConnection) -> None:
        """Add the reply count of a closed connection to the total."""
        self._answered += self._answered_to(client)

    def _answered_to(self, client: ClientConnection) -> int:
        return 0 if client.connection.id in self._observers else client.answered

    def failed(self, connection: int, error: str, count: int = 1) -> None:
        """Count UNAVAILABLE or UNKNOWN replies, by the first word of `error`."""
        if connection not in self._observers:
            self._failed[error.partition(" ")[0]] += count

    @property
    def connected(self) -> int:
        """The number of open connections."""
        return len(self._clients)

    def client_states(self) -> dict[str, int]:
        """Return the numbers of blocked and of subscribed clients, as fields of INFO."""
        clients = tuple(self._clients.values())
        return {
            "blocked_clients": sum(client.is_blocked for client in clients),
            "pubsub_clients": sum(client.is_subscribed for client in clients),
        }

    def counts(self) -> Counts:
        """Return the current values of the counters."""
        return Counts(
            clients=self.connected,
            answered=self._answered + sum(map(self._answered_to, tuple(self._clients.values()))),
            waiting=self._requests.count,
            failed=dict(self._failed),
        )
