"""All clients of the proxy: the limits on their number and their buffers, their warnings, and the periodic work.

- At the limit on clients, one that has left or half-closed, and has waited 0.4 s, gives way (`client.evicted`), unless
  it may have taken a job. Its requests fail as in a long outage. A writer gives way only if it has timed out.
- A vanished client, whose machine no longer replies, is disconnected after two minutes on Linux, as at a node.
- An unread pipeline may take half of the free buffers. Beyond that, a client that reads nothing for 10 s is
  disconnected (`client.evicted`).
"""

import asyncio
import errno
import math
import secrets
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Never, Protocol

from client_failover.nodes import NodeList, SocketAddress
from client_failover.sharing.circuits import Surroundings
from client_failover.sharing.hub import Hub
from client_failover.sharing.pops import Fate
from client_failover.sharing.proxied import STOPPING
from typed_raft.driver.client_tls import ClientTls
from typed_raft.driver.sockets import Dialer
from util.log_message import LogMessage

FREEING_S: Final = 1.0
"""Seconds after which a stopping proxy no longer waits for a node only to free sessions. They expire anyway."""
TICK_S: Final = 0.1
CHECK_TICKS: Final = 10
UNUSED_TICKS: Final = 10
"""Ticks without a client after which the application counts as gone. It may make a connection for each request."""
WARNINGS_MAX: Final = 10
WARNINGS_TICKS: Final = 100
"""Maximum number of warnings about single clients, per that number of ticks. An outage hits all clients at once."""

CLIENTS_MAX: Final = 10_000

_CLOSING_POLL_S: Final = 0.01


@dataclass(frozen=True, slots=True, kw_only=True)
class ProxySettings:
    """The proxy's limits. `node_tls` verifies the nodes' certificates."""

    timeout_s: float
    clients_max: int
    buffers_bytes_max: int
    node_tls: ClientTls | None = None
    sends_keepalives: bool = True


@dataclass(slots=True)
class Counters:
    """Totals since the proxy started."""

    connections: int = 0
    requests: int = 0
    failed: int = 0
    rejected: int = 0
    evicted: int = 0
    timed_out: int = 0


class ClientHandle(Protocol):
    """The part of a client that `Clients` uses. `typed_raft.proxy.client` implements it."""

    peer: str
    buffered_bytes: int

    @property
    def is_authenticated(self) -> bool:
        """True if a node has accepted the client's login, or needs none."""

    @property
    def may_give_way(self) -> bool:
        """True if a client that has left only waits for the cluster, and dropping it loses no reply and no element."""

    def give_way(self) -> None:
        """Fail the requests now, and drop the connection."""

    def on_progress(self) -> None:
        """Handle what has changed since the last call."""

    def check(self) -> None:
        """Disconnect the client if it is stuck, or may not be served."""

    def stop_trying(self, address: SocketAddress) -> None:
        """Move a new connection on from a node that has failed."""

    def begin_stop(self) -> None:
        """Look for a good moment to end the input."""

    def drain(self) -> None:
        """Take the next step towards closing the connection."""

    def abort(self) -> None:
        """Drop the connection and its buffers."""

    def fail(self, error: Exception) -> None:
        """End the client after an unexpected error."""

    def uncount(self) -> int:
        """Stop counting the client's buffers, and return their size."""


class Clients:
    """All client connections, including those that are closed and still free their session.

    `denial` returns the reason why no client is served at present, if there is one. `surroundings` replaces asyncio.
    """

    def __init__(
        self,
        nodes: NodeList,
        settings: ProxySettings,
        log: Callable[[str], None],
        denial: Callable[[], str],
        surroundings: Surroundings | None = None,
    ) -> None:
        self.nodes: Final = nodes
        self.settings: Final = settings
        self._log: Final = log
        self.denial: Final = denial
        self.open: Final[set[ClientHandle]] = set()
        self.counters: Final = Counters()
        if surroundings is None:
            dial = Dialer(nodes, settings.node_tls)
            surroundings = Surroundings(asyncio.get_running_loop(), dial, secrets.token_urlsafe, self.report)
        self.loop: Final = surroundings.loop
        self.hub: Final = Hub(surroundings, nodes, settings.timeout_s)
        self.throttled: Final[set[ClientHandle]] = set()
        """The clients whose sockets are not being read."""
        self.refusing: Final[set[ClientHandle]] = set()
        """The clients whose requests are refused at once, after a failure."""
        self._departed: Final[dict[ClientHandle, None]] = {}
        """The clients that have left and may have to give way, in the order in which they left."""
        self._address = nodes.current
        self.buffered_bytes = self.ticks = self._warnings = self._accept_warning_due = 0
        self.is_stopping = False
        """True after the signal to stop."""
        self.drains_since = math.inf
        self._drained: Final = asyncio.Event()

    async def run(self) -> Never:
        """Do the periodic work, for as long as the proxy runs."""
        while True:
            await asyncio.sleep(TICK_S)
            self.tick()

    def tick(self) -> None:
        """Do the periodic work once."""
        self.ticks += 1
        if not self.ticks % WARNINGS_TICKS:
            if (omitted := self._warnings - WARNINGS_MAX) > 0:
                self._log(LogMessage("warning", "client.omitted", f"Omitted {omitted} warnings about clients."))
            self._warnings = 0
        if self.nodes.current != self._address:
            self._for_each(lambda client: client.stop_trying(self._address))
            self._address = self.nodes.current
        for client in self.throttled | self.refusing:
            client.on_progress()  # it may have waited too long, or other clients may have made room for its backlog
        if self.drains_since < math.inf:
            self._for_each(lambda client: client.drain())
        if not self.ticks % CHECK_TICKS:
            self.check()
            self.hub.maintain()

    def check(self) -> None:
        """Check each client. The largest goes first, because its eviction may let the others continue."""
        self._for_each(lambda client: client.check())

    def _for_each(self, act: Callable[[ClientHandle], None]) -> None:
        for client in sorted(self.open, key=lambda client: client.buffered_bytes, reverse=True):
            try:
                act(client)
            except Exception as error:  # noqa: BLE001  # it ends only this client
                client.fail(error)

    def report(self, error: BaseException, peer: str = "a client") -> None:
        """Log an unexpected error in one connection."""
        text = f"Disconnected {peer} after an unexpected error: {error!r}"
        self.warn("client.error", text, client=peer, exception="".join(traceback.format_exception(error)))

    def warn(self, event: str, text: str, **fields: str) -> None:
        """Log a warning about one client, unless there have been many of late."""
        self._warnings += 1
        if self._warnings <= WARNINGS_MAX:
            self._log(LogMessage("warning", event, text, **fields))

    def report_fate(self, peer: str, fate: Fate) -> None:
        """Log the fate of the elements that were taken for a client that has left. No such line is ever omitted."""
        reason = f" ({fate.reason})" if fate.reason else ""
        text = f"{fate.text}{reason}: {peer} left before the reply."
        match fate.kind:
            case "undone":
                self._log(LogMessage("warning", "client.pop_undone", text, client=peer))
            case "stranded":
                self._log(LogMessage("error", "client.pop_stranded", text, client=peer))
            case "lost":
                self._log(LogMessage("error", "client.pop_lost", text, client=peer, reason=fate.reason))

    @property
    def limit(self) -> str:
        """The description of the limit on clients."""
        most = self.settings.clients_max
        cause = "" if most >= CLIENTS_MAX else ", which is all that its file descriptors allow; raise `ulimit -n`"
        return f"the proxy has {most} clients{cause}"

    def admit(self, client: ClientHandle) -> str:
        """Add a new client, or return the error with which it is refused."""
        denial = self.denial()
        if len(self.open) >= self.settings.clients_max and (denial or not self._make_room()):
            self.note_rejected(self.limit)
            return "ERR max number of clients reached"
        if denial:
            self.note_rejected(denial.partition(" ")[2])
            return denial
        self.counters.connections += 1
        self.open.add(client)
        if self.drains_since < math.inf:
            client.begin_stop()
        return ""

    def note_departure(self, client: ClientHandle) -> None:
        """Note that a client has closed or lost its connection, and may have to give way."""
        if client in self.open:
            self._departed[client] = None

    @property
    def room(self) -> int:
        """The number of places that are free, or that clients which have left may give up."""
        return self.settings.clients_max - len(self.open) + len(self._departed)

    def _make_room(self) -> bool:
        """Drop the client that has left first. Return False if there is none."""
        client = next((each for each in self._departed if each.may_give_way), None)
        if client is None:
            return False
        self.counters.evicted += 1
        text = f"Gave up on the requests of {client.peer}, which has left, to make room: {self.limit}."
        self.warn("client.evicted", text, client=client.peer)
        try:
            client.give_way()
        except Exception as error:  # noqa: BLE001  # it ends only that client
            client.fail(error)
        return True

    def note_timed_out(self, peer: str) -> None:
        """Count and log a client that has stopped waiting for a write."""
        self.counters.timed_out += 1
        text = f"{peer} disconnected while its write waited; if it resends the write, that may execute twice."
        self.warn("client.timed_out", f"{text} Set the client's timeout 5 s above --timeout.", client=peer)

    def note_cut_transaction(self, peer: str) -> None:
        """Log that the stop could wait no longer for the end of a transaction."""
        text = f"Disconnected {peer} in a transaction; its library may send the rest without its start."
        self.warn("client.failed", text, client=peer, reason=STOPPING)

    def note_rejected(self, reason: str) -> None:
        """Count and log a client that is refused."""
        self.counters.rejected += 1
        self.warn("client.rejected", f"Refused a client: {reason}.", reason=reason)

    def note_accept_error(self, error: OSError) -> None:
        """Log that the system gives the proxy no socket for a client. asyncio reports that many times in a row."""
        if self.ticks >= self._accept_warning_due:
            self._accept_warning_due = self.ticks + WARNINGS_TICKS
            advice = "; raise `ulimit -n` for more file descriptors" if error.errno == errno.EMFILE else ""
            self._log(LogMessage("error", "proxy.accept_failed", f"Cannot accept clients: {error.strerror}{advice}."))

    def resize(self, change: int) -> None:
        """Note a change of a client's buffers. Above the limit for all, disconnect the client with the largest.

        Clients that have not logged in go first, if together they hold a quarter of the limit.
        """
        self.buffered_bytes += change
        if change > 0 and self.buffered_bytes > self.settings.buffers_bytes_max:
            anonymous = [client for client in self.open if not client.is_authenticated]
            are_many = sum(client.buffered_bytes for client in anonymous) > self.settings.buffers_bytes_max // 4
            largest = max(anonymous if are_many else self.open, key=lambda client: client.buffered_bytes)
            self.evict(largest, "--buffers is reached")

    def evict(self, client: ClientHandle, reason: str) -> None:
        """Disconnect a client to free its buffers."""
        self.counters.evicted += 1
        text = f"Disconnected {client.peer}, which held {client.buffered_bytes} bytes: {reason}."
        self.warn("client.evicted", text, client=client.peer)
        client.abort()

    def remove(self, client: ClientHandle) -> None:
        """Forget a client that has finished."""
        self.open.discard(client)
        self.throttled.discard(client)
        self.refusing.discard(client)
        self._departed.pop(client, None)
        self.buffered_bytes -= client.uncount()
        if self.drains_since < math.inf and not self.open:
            self._drained.set()

    async def wait_until_unused(self) -> None:
        """Go on serving, and return once there has been no client for `UNUSED_TICKS`."""
        self.is_stopping, since, connections = True, self.ticks, self.counters.connections
        while self.ticks < since + UNUSED_TICKS:
            await asyncio.sleep(TICK_S)
            if self.open or self.counters.connections != connections:
                since, connections = self.ticks, self.counters.connections

    def begin_drain(self) -> None:
        """Stop taking each client's input at a request boundary, and close its connection after the last reply."""
        self.is_stopping, self.drains_since = True, self.loop.time()
        self.hub.is_closing = True
        for client in self.open:
            client.begin_stop()
        self._for_each(lambda client: client.drain())

    async def wait_until_drained(self) -> None:
        """Return when all clients are closed, and have freed or left their sessions."""
        while self.open:
            self._drained.clear()
            await self._drained.wait()
        for _ in range(round(FREEING_S / _CLOSING_POLL_S)):
            self.hub.close_shared()
            if not self.hub.shared_connections:
                break
            await asyncio.sleep(_CLOSING_POLL_S)
        self.hub.abandon()
