"""The clients of one node, for the commands by which one client sees or affects the others."""

from collections.abc import Mapping, Sequence
from typing import Final, Literal, NamedTuple, Protocol

from kvstore.connections.diagnostics.monitor import monitor_line
from kvstore.connections.tracking.table import TrackingTable

CONSOLE_NAME: Final = "typed-raft-console"
"""The client name of the web console, whose requests do not count as traffic."""

FIRST_CIRCUIT_ID: Final = 2**40
"""The lowest connection number of a circuit (`kvstore.gateway.circuits`). Those of sockets are lower."""


class Handover(NamedTuple):
    """A connection whose socket is to carry circuits, or with `circuit` to become that circuit's own."""

    connection: int
    token: str
    circuit: int | None
    address: str
    local_address: str


class Recipient(Protocol):
    """The state of a connection that decides which invalidations it gets for another client."""

    id: int
    protocol: Literal[2, 3]
    user: str
    is_authenticated: bool
    is_attached: bool
    subscription_count: int

    def may_read(self, key: str) -> bool:
        """Return True if the connection's user may read this key."""


class OtherClient(Protocol):
    """The operations of a connection that other clients can trigger."""

    @property
    def connection(self) -> Recipient:
        """The state of the connection."""

    @property
    def answered(self) -> int:
        """The number of requests that have received a reply."""

    def client_fields(self) -> Mapping[str, object]:
        """Return the fields of CLIENT LIST; none if the connection is closing."""

    def kill(self) -> None:
        """Close the connection."""

    def unblock(self, *, with_error: bool) -> bool:
        """Prepare for the end of a blocking request; return False if there is none."""

    def push(self, text: str) -> None:
        """Send encoded data that is not a reply."""

    def notify(self, text: str) -> None:
        """Send encoded data that is not a reply, without waiting for the requests in flight."""


class Clients:
    """A node's clients by connection number, and the work that their commands leave for the gateway."""

    def __init__(self, by_id: Mapping[int, OtherClient] | None = None) -> None:
        self.by_id: Final = {} if by_id is None else by_id
        self.monitors: Final[dict[int, None]] = {}
        """The connections that have sent MONITOR."""
        self.attached: Final[dict[int, None]] = {}
        """The connections that have sent SESSION ATTACH."""
        self.observers: Final[set[int]] = set()
        """The connections whose requests are no traffic of clients. Those of the web console begin with a HELLO that
        names them `CONSOLE_NAME`, and those on which a proxy checks the node with SESSION LEADER.
        """
        self.tracking: Final = TrackingTable()
        self.affected: Final[dict[int, None]] = {}
        """The connections that another client has killed, unblocked or given output; the gateway serves them next."""
        self.handovers: Final[list[Handover]] = []
        """The connections that the gateway must drop, without closing their sockets."""
        self._unblocked: Final[list[int]] = []
        """The connections whose blocking request the gateway must end."""

    def take_affected(self) -> tuple[list[int], list[int]]:
        """Return and forget the affected connections, and the unblocked ones among them."""
        taken = list(self.affected), self._unblocked.copy()
        self.affected.clear()
        self._unblocked.clear()
        return taken

    def add_observer(self, connection: int) -> None:
        """Leave a connection out of the request counts, unless it is in them already: they must never decrease."""
        if (client := self.by_id.get(connection)) is not None and not client.answered:
            self.observers.add(connection)

    def forget(self, connection: int) -> None:
        """Drop a connection that has closed."""
        self.monitors.pop(connection, None)
        self.attached.pop(connection, None)
        self.observers.discard(connection)
        self.tracking.stop(connection)

    def kill(self, connection: int) -> None:
        """Close a connection."""
        self.by_id[connection].kill()
        self.affected[connection] = None

    def unblock(self, connection: int, *, with_error: bool) -> bool:
        """End a connection's blocking request, and return False if it has none."""
        client = self.by_id.get(connection)
        if client is None or not client.unblock(with_error=with_error):
            return False
        self._unblocked.append(connection)
        self.affected[connection] = None
        return True

    def may_redirect_to(self, connection: int) -> bool:
        """Return True if a connection exists and can take another client's invalidations, as no attached one can."""
        return connection in self.by_id and connection not in self.attached

    def notify(self, connection: int, text: str) -> None:
        """Send an invalidation message to a connection."""
        self.by_id[connection].notify(text)
        self.affected[connection] = None

    def feed_monitors(self, arguments: Sequence[str], *, unix_s: float, db: int, address: str) -> None:
        """Show a command to all monitors. A monitor that reads too slowly is closed at the output buffer limit."""
        line = monitor_line(arguments, unix_s=unix_s, db=db, address=address)
        for connection in self.monitors:
            self.by_id[connection].push(line)
            self.affected[connection] = None
