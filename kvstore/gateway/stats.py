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
    """Statistics over a gateway's sessions, including closed ones. They must be read on the gateway's thread."""

    def __init__(
        self,
        sessions: Mapping[int, ClientConnection],
        requests: PendingRequests,
        stale_reads: StaleReads,
        circuits: Circuits,
    ) -> None:
        self._circuits: Final = circuits
        self.multiplexed: Final = circuits.multiplexed
        """The sockets that carry circuits."""
        self._sessions: Final = sessions
        self._requests: Final = requests
        self._stale_reads: Final = stale_reads
        self._answered = 0
        """Number of requests that were answered on connections that have since closed."""
        self._failed: Final[Counter[str]] = Counter(UNAVAILABLE=0, UNKNOWN=0)

    def record_closed(self, session: ClientConnection) -> None:
        """Add the reply count of a closed session to the total."""
        self._answered += session.answered

    def failed(self, error: str, count: int = 1) -> None:
        """Count UNAVAILABLE or UNKNOWN replies, by the first word of `error`."""
        self._failed[error.partition(" ")[0]] += count

    def client_states(self) -> dict[str, int]:
        """Return the numbers of blocked and of subscribed clients, as fields of INFO."""
        sessions = tuple(self._sessions.values())
        return {
            "blocked_clients": sum(session.is_blocked for session in sessions),
            "pubsub_clients": sum(session.is_subscribed for session in sessions),
        }

    def is_blocked(self, connection: int) -> bool:
        """Return True if the client waits in a blocking command. Any thread may call this."""
        session = self._sessions.get(self._circuits.connection_at(connection))
        return session is not None and session.is_blocked

    def expects_output(self, connection: int) -> bool:
        """Return True if the client waits for a reply, is a subscriber or a monitor, or carries a proxy's clients."""
        session = self._sessions.get(self._circuits.connection_at(connection))
        if session is None:
            return self._circuits.has_login(connection)
        state = session.connection
        return session.is_waiting or session.is_subscribed or state.id in state.clients.monitors

    def is_no_evict(self, connection: int) -> bool:
        """Return True if the client has sent CLIENT NO-EVICT ON. Any thread may call this."""
        session = self._sessions.get(self._circuits.connection_at(connection))
        return session is not None and session.is_no_evict

    def is_authenticated(self, connection: int) -> bool:
        """Return True if the client has a session, and has logged in or needs no login."""
        session = self._sessions.get(self._circuits.connection_at(connection))
        return self._circuits.has_login(connection) if session is None else session.is_authenticated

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
            clients=len(self._sessions),
            answered=self._answered + sum(session.answered for session in tuple(self._sessions.values())),
            waiting=self._requests.count,
            failed=dict(self._failed),
        )
