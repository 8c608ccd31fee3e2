"""Handlers of the commands that pass a connection's socket to `kvstore.gateway.circuits`."""

from typing import Final

from kvstore.connections.clients import FIRST_CIRCUIT_ID, Handover
from kvstore.connections.connection import Connection
from kvstore.execution.errors import CommandError, parse_integer
from protocol.resp import circuits

_TOKEN_LENGTHS: Final = range(16, 65)


def hand_over(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle SESSION MULTIPLEX token, and SESSION TAKE token circuit."""
    if connection.id >= FIRST_CIRCUIT_ID:
        raise CommandError("ERR this connection is already a circuit")
    if len(token := arguments[2]) not in _TOKEN_LENGTHS:
        raise CommandError("ERR the token must have 16 to 64 characters")
    circuit = parse_integer(arguments[3]) if len(arguments) > 3 else None
    connection.clients.handovers.append(
        Handover(connection.id, token, circuit, connection.address, connection.local_address)
    )
    return circuits.ACCEPTED
