"""`REPLCONF` and `SYNC`, as far as `redis-cli --rdb` needs them: the client gets an export, and no later writes."""

from kvstore.connections.connection import Connection
from kvstore.execution.errors import SYNTAX, CommandError
from messages.kvstore.call import Call
from protocol.resp.replies import OK
from protocol.resp.text import ascii_lower


def replconf(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle REPLCONF [option value ...]."""
    if len(arguments) % 2 == 0:
        raise CommandError(SYNTAX)
    for option, value in zip(arguments[1::2], arguments[2::2], strict=True):
        if ascii_lower(option) == "rdb-only":
            connection.wants_only_rdb = value == "1"
        elif ascii_lower(option) != "capa":
            raise CommandError(f"ERR Unrecognized REPLCONF option: {option[:128]}")
    return OK


def sync_call(connection: Connection) -> Call:
    """Check a SYNC, and return a read that ensures that the export has all acknowledged writes."""
    if not connection.users.may_all(connection.user):
        raise CommandError("NOPERM this user does not have access to all data")
    if not connection.wants_only_rdb:
        raise CommandError("ERR Redis cannot replicate from this server; use `redis-cli --rdb` or `typed-raft export`")
    return Call(db=connection.db, protocol=connection.protocol, arguments=("TIME",), user=connection.call_user)


def hand_over_socket(connection: Connection) -> None:
    """Leave the connection to the node's backup service, unless it is being closed for another reason."""
    if not connection.is_closing:
        connection.is_closing = True
        connection.node.export_to(connection.id, connection.user)
