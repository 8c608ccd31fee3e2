"""Handlers of the commands that end a connection's session, and pass its socket to `kvstore.gateway.streams`."""

from typing import Final

from kvstore.execution.errors import CommandError, parse_integer
from kvstore.resp import streams
from kvstore.session.clients import FIRST_STREAM_ID, Handover
from kvstore.session.connection import Connection

_TOKEN_LENGTHS: Final = range(16, 65)


def hand_over(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle SESSION MULTIPLEX token, and SESSION TAKE token stream."""
    if connection.id >= FIRST_STREAM_ID:
        raise CommandError("ERR this connection is already a stream")
    if len(token := arguments[2]) not in _TOKEN_LENGTHS:
        raise CommandError("ERR the token must have 16 to 64 characters")
    stream = parse_integer(arguments[3]) if len(arguments) > 3 else None
    connection.clients.handovers.append(
        Handover(connection.id, token, stream, connection.address, connection.local_address)
    )
    return streams.ACCEPTED
