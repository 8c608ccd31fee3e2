"""Instrumentation wrappers that measure commit latency and client request latency.

The wrapped components are unaware of them. They run on the core thread.
"""

from collections import defaultdict
from collections.abc import Callable, Container
from contextlib import suppress
from copy import copy
from operator import sub
from typing import Final

from actors.runtime.clock import now
from actors.runtime.interface import Runtime
from actors.wiring import Addresses, Application, Replica
from kvstore.gateway.ports import Connections
from messages.address import Address, LateAddress
from messages.consensus import ConsensusMessage
from messages.ids import Instant, LogIndex, Term
from messages.kvstore.gateway import Connected, Disconnected, Received, Traffic
from messages.kvstore.store import StoreMessage
from messages.leadership import Leadership, Propose
from messages.state_machine import Apply
from protocol.http.histogram import Histogram
from protocol.resp import circuits as frames
from protocol.resp import notices

_ALIVE: Final = notices.ALIVE.encode()
_FRAME_START_BYTES: Final = 64


class CommitProbe:
    """Intercepts messages between the store and Consensus, to measure proposal-to-commit latency and count leaders."""

    def __init__(self, on_leadership: Callable[[Leadership], None] = lambda _: None) -> None:
        self.on_leadership: Final = on_leadership
        self.durations: Final = Histogram()
        self.leaders_seen = 0
        """Number of leader changes seen, including this node's own elections and re-elections of the same node."""
        self._proposed: tuple[LogIndex, Term, Instant] | None = None

    def around(self, application: Application) -> Application:
        """Wrap `application` so that the messages between its store and Consensus pass through this probe."""

        def build(runtime: Runtime, replica: Replica, to: Addresses) -> None:
            within = copy(to)
            within.store = LateAddress()
            within.consensus = LateAddress()
            within.consensus.bind(_ToConsensus(self, to.consensus))
            application(runtime, replica, within)
            to.store.bind(_ToStore(self, within.store))

        return build

    def proposed(self, message: Propose) -> None:
        """Start timing a proposal. A leader has only one proposal in flight."""
        self._proposed = LogIndex(message.after + 1), message.term, now()

    def applies(self, message: Apply) -> None:
        """Record the latency once the proposed index commits, unless another leader's entry has replaced the
        proposal.
        """
        if self._proposed is None:
            return
        index, term, since = self._proposed
        if index < message.first + len(message.entries):
            self._proposed = None
            if index >= message.first and message.entries[index - message.first].term == term:
                self.durations.observe(now() - since)


class _ToConsensus:
    """Proxy for the messages from the store to Consensus; reports proposals to the probe."""

    def __init__(self, commits: CommitProbe, consensus: Address[ConsensusMessage]) -> None:
        self._commits: Final = commits
        self._consensus: Final = consensus

    def tell(self, message: ConsensusMessage, /) -> None:
        """Start timing if `message` is a proposal, and forward it."""
        if type(message) is Propose:
            self._commits.proposed(message)
        self._consensus.tell(message)


class _ToStore:
    """Proxy for the messages to the store; reports commits and leader changes to the probe."""

    def __init__(self, commits: CommitProbe, store: Address[StoreMessage]) -> None:
        self._commits: Final = commits
        self._store: Final = store

    def tell(self, message: StoreMessage, /) -> None:
        """Report a commit or leader change to the probe, and forward the message."""
        if type(message) is Apply:
            self._commits.applies(message)
        elif type(message) is Leadership:
            self._commits.on_leadership(message)
            if message.leader is not None:
                self._commits.leaders_seen += 1
        self._store.tell(message)


class _CircuitTimes:
    """The arrival times of the unanswered requests on one multiplexed connection."""

    def __init__(self) -> None:
        self._parser: Final = frames.FrameParser(frames.DATA_BYTES_MAX)
        self._since: Final[dict[int, Instant | None]] = {}
        """By open circuit, the time of its request; None if it has none."""

    def receive(self, data: bytes, at: Instant) -> None:
        with suppress(ValueError):  # the gateway closes the connection
            for kind, number, _ in self._parser.feed(data):
                if kind == frames.OPEN:
                    self._since[number] = None
                elif kind == frames.CLOSE:
                    self._since.pop(number, None)
                elif kind == frames.DATA and self._since.get(number, at) is None:
                    self._since[number] = at

    def send(self, frame: bytes) -> tuple[Instant | None, bytes]:
        """Return the time of the request that a frame replies to, if any, and the start of that reply."""
        if not frame:
            return None, b""
        kind, number, reply = frames.split_frame(frame[:_FRAME_START_BYTES])
        since = self._since.get(number)
        if kind in {frames.CLOSE, frames.REFUSED}:
            self._since.pop(number, None)
        elif kind == frames.DATA and since is not None and reply != _ALIVE:
            self._since[number] = None
            return since, reply
        return None, b""


class RequestProbe:
    """Intercepts traffic between clients and the gateway, to measure the time from a request to its first reply bytes.

    A pipeline counts as one observation, which ends with its first reply. On a multiplexed connection, each circuit is
    a client.
    """

    def __init__(self, connections: Connections) -> None:
        self.durations: Final = Histogram()
        self._unserved: Final = Histogram()
        """The part of `durations` that ended with an UNAVAILABLE or UNKNOWN error, or without a reply."""
        self.connected = 0
        """Total number of client connections accepted."""
        self._connections: Final = connections
        self.set_paused: Final = connections.set_paused
        self._since: Final[dict[int, Instant]] = {}
        self._multiplexed: Container[int] = ()
        self._unmeasured: Container[int] = ()
        self._circuits: Final = defaultdict[int, _CircuitTimes](_CircuitTimes)
        self._gateway: Address[Traffic]

    def to(
        self, gateway: Address[Traffic], multiplexed: Container[int] = (), unmeasured: Container[int] = ()
    ) -> RequestProbe:
        """Set the gateway that gets the traffic, and its live sets of these connections. Return this probe."""
        self._gateway, self._multiplexed, self._unmeasured = gateway, multiplexed, unmeasured
        return self

    def tell(self, traffic: Traffic, /) -> None:
        """Note when requests arrive, and forward the traffic to the gateway."""
        since, multiplexed = self._since, self._multiplexed
        for event in traffic.events:
            if type(event) is Received:
                if event.connection in multiplexed:
                    self._circuits[event.connection].receive(event.data, traffic.at)
                elif event.data:
                    since.setdefault(event.connection, traffic.at)
            elif type(event) is Connected:
                self.connected += 1
            elif type(event) is Disconnected and not event.half_closed:
                since.pop(event.connection, None)
        self._gateway.tell(traffic)

    def discard_blocked(self, is_blocked: Callable[[int], bool]) -> None:
        """Stop measuring the clients that wait in a blocking command, since that wait is not latency."""
        for connection in filter(is_blocked, tuple(self._since)):
            self._since.pop(connection, None)

    def send(self, connection: int, data: bytes, /) -> None:
        """Record the latency of the connection's pending request, if any, and send `data` to the client."""
        if connection in self._circuits:
            since, reply = self._circuits[connection].send(data)
        else:
            since, reply = None if data == _ALIVE else self._since.pop(connection, None), data
        if since is not None and connection not in self._unmeasured:
            self.durations.observe(seconds := now() - since)
            if not reply or reply.startswith((b"-UNAVAILABLE", b"-UNKNOWN")):
                self._unserved.observe(seconds)
        self._connections.send(connection, data)

    def served_counts(self) -> tuple[int, ...]:
        """Return the bucket counts of `durations` without the failed requests. Any thread may call this."""
        unserved = self._unserved.counts  # read first because it is written last, so that no count is negative
        return tuple(map(sub, self.durations.counts, unserved))

    def close(self, connection: int, /) -> None:
        """Discard the connection's pending measurement, and close it."""
        self._since.pop(connection, None)
        self._circuits.pop(connection, None)
        self._connections.close(connection)
