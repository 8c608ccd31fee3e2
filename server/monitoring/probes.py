"""Measures what passes between the actors of a node, and between these and its clients.

As with recording, nobody who speaks or listens there knows of it. All of this runs on the core's thread.

The storage of a node, with a look at the clock: how long its disk takes.
"""

from collections.abc import Callable
from copy import copy
from typing import Final

from actors.clock import now
from actors.runtime import Runtime
from actors.wiring import Addresses, Application, Replica
from kvstore.gateway.ports import Connections
from messages.address import Address, Forward
from messages.consensus import ConsensusMessage
from messages.gateway import Connected, Disconnected, Received, Traffic
from messages.ids import Instant, LogIndex, Term
from messages.leadership import Leadership, Propose
from messages.state_machine import Apply
from messages.store import StoreMessage
from server.monitoring.histogram import Histogram
from storage import SqliteStorage
from storage.opening import OpenDirectory


class CommitProbe:
    """Stands between the store and Consensus: how long entries take from their proposal until they are committed."""

    def __init__(self, on_leadership: Callable[[Leadership], None] = lambda _: None) -> None:
        self.on_leadership: Final = on_leadership
        self.durations: Final = Histogram()
        self.leaders_seen = 0
        """So often this node has heard of a new leader, itself included; one that was elected again counts again."""
        self._proposed: tuple[LogIndex, Term, Instant] | None = None

    def around(self, application: Application) -> Application:
        """The same application, measured."""

        def build(runtime: Runtime, replica: Replica, to: Addresses) -> None:
            within = copy(to)
            within.store = Forward()
            within.consensus = Forward()
            within.consensus.bind(_ToConsensus(self, to.consensus))
            application(runtime, replica, within)
            to.store.bind(_ToStore(self, within.store))

        return build

    def proposed(self, message: Propose) -> None:
        """A leader has one entry under way at a time."""
        self._proposed = LogIndex(message.after + 1), message.term, now()

    def applies(self, message: Apply) -> None:
        """These are committed; one that another leader has put in the place of the one proposed is not it."""
        if self._proposed is None:
            return
        index, term, since = self._proposed
        if index < message.first + len(message.entries):
            self._proposed = None
            if index >= message.first and message.entries[index - message.first].term == term:
                self.durations.observe(now() - since)


class _ToConsensus:
    """What the store says to Consensus."""

    def __init__(self, commits: CommitProbe, consensus: Address[ConsensusMessage]) -> None:
        self._commits: Final = commits
        self._consensus: Final = consensus

    def tell(self, message: ConsensusMessage, /) -> None:
        """Pass on."""
        if type(message) is Propose:
            self._commits.proposed(message)
        self._consensus.tell(message)


class _ToStore:
    """What the store is told."""

    def __init__(self, commits: CommitProbe, store: Address[StoreMessage]) -> None:
        self._commits: Final = commits
        self._store: Final = store

    def tell(self, message: StoreMessage, /) -> None:
        """Pass on."""
        if type(message) is Apply:
            self._commits.applies(message)
        elif type(message) is Leadership:
            self._commits.on_leadership(message)
            if message.leader is not None:
                self._commits.leaders_seen += 1
        self._store.tell(message)


class RequestProbe:
    """Stands between clients and their gateway: how long each waits from what it sends until it is sent anything.

    Whoever sends many requests at once waits for the first answer only, as far as this is concerned.
    """

    def __init__(self, connections: Connections) -> None:
        self.durations: Final = Histogram()
        self.connected = 0
        """So many clients have ever come."""
        self._connections: Final = connections
        self._since: Final[dict[int, Instant]] = {}
        self._gateway: Address[Traffic]

    def to(self, gateway: Address[Traffic]) -> "RequestProbe":
        """Tell that gateway what clients do."""
        self._gateway = gateway
        return self

    def tell(self, traffic: Traffic, /) -> None:
        """Pass on what clients do."""
        since = self._since
        for event in traffic.events:
            if type(event) is Received:
                if event.data:
                    since.setdefault(event.connection, traffic.at)
            elif type(event) is Connected:
                self.connected += 1
            elif type(event) is Disconnected and not event.half_closed:
                since.pop(event.connection, None)
        self._gateway.tell(traffic)

    def send(self, connection: int, data: bytes, /) -> None:
        """Pass on what a client is sent."""
        since = self._since.pop(connection, None)
        if since is not None:
            self.durations.observe(now() - since)
        self._connections.send(connection, data)

    def close(self, connection: int, /) -> None:
        """Pass on."""
        self._since.pop(connection, None)
        self._connections.close(connection)

    def set_paused(self, connection: int, paused: bool, /) -> None:
        """Pass on."""
        self._connections.set_paused(connection, paused)


class TimedStorage(SqliteStorage):
    """Notes how long each transaction took that became durable."""

    def __init__(self, place: OpenDirectory) -> None:
        super().__init__(place)
        self.durations: Final = Histogram()

    def sync(self) -> None:
        """Commit all that was written."""
        begun = now()
        super().sync()
        self.durations.observe(now() - begun)
