"""The gateway's side of client failover: announces changes of the topology, and sends clients away."""

from collections.abc import Iterable, Mapping
from typing import Final

from kvstore.session.discovery import Discovery
from kvstore.session.session import Session
from kvstore.session.subscriptions import Subscriptions
from messages.topology import TopologyChanged


class ClientFailover:
    """Applies `TopologyChanged` to the sessions of a gateway."""

    def __init__(self, sessions: Mapping[int, Session], subscriptions: Subscriptions) -> None:
        self._sessions: Final = sessions
        self._subscriptions: Final = subscriptions
        self.discovery: Final = Discovery()
        self._draining: tuple[int, ...] | None = None
        """The connections that were open when the node began to drain; None before that."""

    @property
    def is_drained(self) -> bool:
        """True once a stopping node has closed the connections that it had. Any thread may read it."""
        return self._draining is not None and not any(connection in self._sessions for connection in self._draining)

    def update(self, message: TopologyChanged) -> Iterable[int]:
        """Deliver the Sentinel events, dismiss the connections that must leave, and return all that are affected.

        A pattern gets an event only if it spells out the event's name, so an application's `PSUBSCRIBE *` gets none.
        """
        touched: dict[int, None] = {}
        for event in self.discovery.update(message):
            for messages, connections in self._subscriptions.deliveries((event,)):
                if messages.pattern is None or event[0][1:] in messages.pattern:
                    for connection in connections:
                        self._sessions[connection].tell(messages)
                        touched[connection] = None
        if message.dismissal != "none":
            for connection, session in self._sessions.items():
                if message.dismissal == "all" or not session.stays_without_majority:
                    session.dismiss()
                    touched[connection] = None
        if message.dismissal == "all":
            self._draining = tuple(self._sessions)
        return touched
