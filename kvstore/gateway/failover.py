"""The gateway's side of client failover: announces topology changes, and disconnects clients that should move."""

from collections.abc import Container, Iterable, Mapping
from typing import Final

from kvstore.connections.client_connection import ClientConnection
from kvstore.connections.discovery import Discovery
from kvstore.connections.subscriptions import Subscriptions
from messages.kvstore.topology import TopologyChanged


class ClientFailover:
    """The handler of `TopologyChanged`: it notifies Sentinel clients, and dismisses those that must change nodes."""

    def __init__(self, clients: Mapping[int, ClientConnection], subscriptions: Subscriptions) -> None:
        self._clients: Final = clients
        self._subscriptions: Final = subscriptions
        self.discovery: Final = Discovery()
        self._draining: tuple[int, ...] | None = None
        """The connections that were open when the node began its graceful shutdown; None before that."""

    @property
    def is_drained(self) -> bool:
        """True once a stopping node has closed the connections that it had. Any thread may read it."""
        return self._draining is not None and not any(connection in self._clients for connection in self._draining)

    def on_leader(self, *, is_me: bool) -> None:
        """Note whether this node is the leader."""
        self.discovery.is_leader = is_me

    def update(self, message: TopologyChanged, attached: Container[int], unix_s: float) -> Iterable[int]:
        """Publish the Sentinel events, dismiss the clients that must change nodes, and return the affected connections.

        A pattern subscription gets an event only if the pattern contains the event's name, so an application's
        `PSUBSCRIBE *` gets none. Nor do `attached` connections, which must get the same messages at every node.
        """
        touched: dict[int, None] = {}
        for event in self.discovery.update(message, unix_s):
            for messages, connections in self._subscriptions.deliveries((event,)):
                if messages.pattern is None or event[0][1:] in messages.pattern:
                    for connection in (each for each in connections if each not in attached):
                        self._clients[connection].tell(messages)
                        touched[connection] = None
        if message.dismissal != "none":
            for connection, client in self._clients.items():
                if message.dismissal == "all" or not client.stays_without_majority:
                    client.dismiss()
                    touched[connection] = None
        if message.dismissal == "all":
            self._draining = tuple(self._clients)
        return touched
