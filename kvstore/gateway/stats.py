"""Client statistics of a gateway, for INFO and the metrics."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from kvstore.connections.client_connection import ClientConnection
from kvstore.gateway.circuits import Circuits
from kvstore.gateway.pending import PendingRequests
from kvstore.gateway.stale_reads import StaleReads
from messages.ids import LogIndex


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
    """Statistics over a gateway's clients, including closed ones. They must be read on the gateway's thread."""

    def __init__(
        self,
        clients: Mapping[int, ClientConnection],
        requests: PendingRequests,
        stale_reads: StaleReads,
        circuits: Circuits,
    ) -> None:
        self._circuits: Final = circuits
        self.multiplexed: Final = circuits.multiplexed
        """The sockets that carry circuits."""
        self._clients: Final = clients
        self._requests: Final = requests
        self._stale_reads: Final = stale_reads
        self._answered = 0
        """Number of requests that were answered on connections that have since closed."""
        self._failed: Final[Counter[str]] = Counter(UNAVAILABLE=0, UNKNOWN=0)

    def record_closed(self, client: ClientConnection) -> None:
        """Add the reply count of a closed connection to the total."""
        self._answered += client.answered

    def failed(self, error: str, count: int = 1) -> None:
        """Count UNAVAILABLE or UNKNOWN replies, by the first word of `error`."""
        self._failed[error.partition(" ")[0]] += count

    def client_states(self) -> dict[str, int]:
        """Return the numbers of blocked and of subscribed clients, as fields of INFO."""
        clients = tuple(self._clients.values())
        return {
            "blocked_clients": sum(client.is_blocked for client in clients),
            "pubsub_clients": sum(client.is_subscribed for client in clients),
        }

    def is_blocked(self, connection: int) -> bool:
        """Return True if the client waits in a blocking command. Any thread may call this."""
        client = self._clients.get(self._circuits.connection_at(connection))
        return client is not None and client.is_blocked

    def expects_output(self, connection: int) -> bool:
        """Return True if the client waits for a reply, is a subscriber or a monitor, or carries a proxy's clients."""
        client = self._clients.get(self._circuits.connection_at(connection))
        if client is None:
            return self._circuits.has_login(connection)
        state = client.connection
        return client.is_waiting or client.is_subscribed or state.id in state.clients.monitors

    def is_no_evict(self, connection: int) -> bool:
        """Return True if the client has sent CLIENT NO-EVICT ON. Any thread may call this."""
        client = self._clients.get(self._circuits.connection_at(connection))
        return client is not None and client.is_no_evict

    def is_authenticated(self, connection: int) -> bool:
        """Return True if the client is connected, and has logged in or needs no login."""
        client = self._clients.get(self._circuits.connection_at(connection))
        return self._circuits.has_login(connection) if client is None else client.is_authenticated

    def is_multiplexed(self, connection: int) -> bool:
        """Return True if a socket carries circuits, and the client of one has logged in. Any thread may call this."""
        return self._circuits.has_login(connection)

    def socket_of(self, connection: int) -> int:
        """Return the number of a client's socket. The methods above take such a number."""
        return self._circuits.socket_of(connection)

    @property
    def newest(self) -> LogIndex:
        """The leader's applied index at its latest reply. The log up to it includes all that the leader has shown to
        this node's clients.
        """
        return self._stale_reads.newest

    def counts(self) -> Counts:
        """Return the current values of the counters. This is safe while the gateway runs on another thread."""
        return Counts(
            clients=len(self._clients),
            answered=self._answered + sum(client.answered for client in tuple(self._clients.values())),
            waiting=self._requests.count,
            failed=dict(self._failed),
        )
