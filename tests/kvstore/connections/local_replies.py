"""Requests to a client connection that need no leader."""

from kvstore.connections.client_connection import ClientConnection
from tests.kvstore.commands.reference import request


def talk(connection: ClientConnection, *words: str) -> bytes:
    """Return the replies that the session produces locally."""
    connection.receive(request(*words) if words else b"")
    assert connection.calls() == []
    return connection.outgoing()
