"""The life of a gateway's client connections: opening, input, output and closing."""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Final, assert_never

from kvstore.commands.simple import BATCH_COMMANDS_MAX
from kvstore.connections.activity import ConnectionClock
from kvstore.connections.clients import Clients
from kvstore.connections.diagnostics.admin_log import UNKNOWN
from kvstore.connections.diagnostics.recorder import Diagnostics
from kvstore.connections.discovery import Discovery
from kvstore.connections.node_port import NodePort
from kvstore.gateway.auth_delay import AuthDelay
from kvstore.gateway.circuits import Circuits, Event
from kvstore.gateway.client import Client
from kvstore.gateway.deadlines import Deadlines
from kvstore.gateway.forwarder import Forwarder
from kvstore.gateway.logins import LoginConfirmation
from kvstore.gateway.pending import PendingRequests
from kvstore.gateway.stats import ClientStats
from kvstore.gateway.subscribers import Subscribers
from kvstore.gateway.timed_out import TimedOutClients
from messages.ids import Instant, Term
from messages.kvstore.gateway import Connected, Disconnected, Received
from protocol.resp.constants import DEFAULT_USER


class OpenConnections:
    """Adds and removes the entries of `clients`, and moves their bytes.

    Without a `stopwatch`, durations follow the times in messages.
    """

    def __init__(
        self,
        clients: dict[int, Client],
        sockets: Circuits,
        deadlines: Deadlines,
        pending: PendingRequests,
        forwarder: Forwarder,
        *,
        logins: LoginConfirmation,
        subscribers: Subscribers,
        timed_out: TimedOutClients,
        node: NodePort,
        discovery: Discovery,
        stopwatch: Callable[[], float] | None,
        serves_stale_reads: bool,
    ) -> None:
        self._clients: Final = clients
        self.sockets: Final = sockets
        self._deadlines: Final = deadlines
        self._pending: Final = pending
        self._forwarder: Final = forwarder
        self._logins: Final = logins
        self._subscribers: Final = subscribers
        self._timed_out: Final = timed_out
        clock = ConnectionClock()
        self._clock: Final = clock
        self.registry: Final = Clients(clients)
        self.diagnostics: Final = Diagnostics(node, stopwatch or (lambda: clock.now))
        self.stats: Final = ClientStats(clients, pending, self.registry.observers)
        self.auth_delay: Final = AuthDelay()
        self._half_closed: Final[dict[int, Term]] = {}
        """Half-closed connections with a blocking request in flight, and the term in which it was first seen."""
        self._create = partial(
            Client,
            node=node,
            users=logins.users,
            initial_window=1,
            batch_max=BATCH_COMMANDS_MAX,
            clock=clock,
            subscriptions=subscribers.subscriptions,
            confirms_login=True,
            discovery=discovery,
            clients=self.registry,
            diagnostics=self.diagnostics,
            serves_stale_reads=serves_stale_reads,
        )

    def advance_time(self, at: Instant) -> None:
        """Move the time of the deadlines and of the connections forward to `at`."""
        self._deadlines.advance(at)
        self._clock.now = self._deadlines.now

    def receive(self, events: Iterable[Event]) -> Iterable[int]:
        """Handle the events of the sockets, and return the connections that have new input or are half-closed."""
        touched: dict[int, None] = {}
        for event in self.sockets.demultiplex(events):
            connection = event.connection
            if isinstance(event, Connected):
                local = event.local_address or ""
                self._clients[connection] = self._create(id=connection, address=event.address, local_address=local)
            elif (client := self._clients.get(connection)) is None:
                continue
            elif isinstance(event, Received):
                client.receive(event.data)
                touched[connection] = None
            elif isinstance(event, Disconnected):
                self._timed_out.on_disconnect(connection, client)
                if event.half_closed:
                    client.is_half_closed, touched[connection] = True, None
                else:
                    self.forget(connection)
            else:
                assert_never(event)
        return touched

    def send_or_hold(self, connection: int, client: Client, due: Instant) -> None:
        """Send a client's output, unless it waits for a login's delay, or until `due` for a subscription."""
        now = self._deadlines.now
        if (login := client.gate.pending) is not None:
            self._logins.wait(connection, now, self._deadlines.due, is_diagnostic=login.is_diagnostic)
        if client.has_failed_auth:
            self.auth_delay.wait(connection, now)
        elif connection in self._subscribers.subscriptions.unconfirmed:
            self._subscribers.reports.hold(connection, due)
            self.sockets.set_paused(connection, client.should_pause_reading)
        else:
            self._send(connection, client)
            return
        if invalidations := client.take_invalidations():  # the other output may be held for seconds
            self.sockets.send(connection, invalidations)

    def _send(self, connection: int, client: Client) -> None:
        if (data := client.outgoing()) or client.take_dropped_reply():
            self.sockets.send(connection, data)
        if client.is_over:
            self.sockets.close(connection)
            self.forget(connection)
            return
        self.sockets.set_paused(connection, client.should_pause_reading and not self._timed_out.awaits_eof(client))
        if client.is_half_closed and not self._subscribers.stop_waiting(connection) and client.is_blocked:
            self._half_closed.setdefault(connection, self._forwarder.term)

    def release_finished(self) -> None:
        """Hand over the sockets that are to carry circuits, and close half-closed connections that block, as in Redis.

        Such a client may be gone altogether, so its request must not take an element later, or under another leader.
        """
        while self.registry.handovers:
            if (handover := self.registry.handovers.pop(0)).connection in self._clients:
                self.forget(handover.connection)
                self.sockets.take_over(handover)
        for connection, term in tuple(self._half_closed.items()) if self._half_closed else ():
            client = self._clients.get(connection)
            if client is None or not client.is_blocked:
                del self._half_closed[connection]
            elif self._pending.is_parked(connection) or self._forwarder.leader is None or term != self._forwarder.term:
                self.sockets.close(connection)
                self.forget(connection)

    def forget(self, connection: int) -> None:
        """Drop a connection, and end its waits. Its forwarded requests may still execute; the others never.

        A client's ordinary `close` looks like a half-close, so its connection stays until its requests have replies.
        """
        client = self._clients.pop(connection, None)
        if client is None:
            return
        self.stats.record_closed(client)
        self.registry.forget(connection)
        self._logins.forget(connection)
        self._subscribers.end(connection)
        for request in self._pending.sent.values() if client.is_waiting else ():
            if request.connection == connection and request.is_awaited:
                user = request.call.user or DEFAULT_USER
                self.diagnostics.admin_log.add_call(user, client.address, request.call, UNKNOWN)
                self.diagnostics.admin_log.add_script_flushes(user, client.address, request.flushes, UNKNOWN)
        self._pending.leave(connection, self._deadlines.now, self._deadlines.due)
