"""Pipeline batching: consecutive simple commands of one client go to the leader as a single call.

The leader executes the batch as a transaction, which is much cheaper than separate commands. If the transaction is
rejected as a whole, its commands are sent again one by one, because each may still succeed on its own. If the
commands turn out to be expensive, the leader executes only the first ones, and the others are sent again.
"""

from collections.abc import Collection, Sequence
from itertools import islice
from typing import Final

from kvstore.commands.admin.acl_users import DEFAULT
from kvstore.commands.admin.permissions import permissions_of
from kvstore.commands.simple import CHARACTERS_MAX, SIMPLE
from kvstore.connections.connection import Connection
from kvstore.resp.parser import Request
from messages.kvstore.call import Call, Transaction

_FEW_ARGUMENTS: Final = 5
"""Number of arguments that always fit into a message to the leader, even if each has the maximum length."""


def _is_ordinary(connection: Connection) -> bool:
    """Return True if this client's simple commands can be forwarded without any further check."""
    return not (
        connection.queue is not None
        or connection.subscription_count
        or connection.allows_stale_reads
        or (connection.tracking is not None and connection.tracking.has_caching)
        or connection.has_failed_auth
        or connection.reply_mode != "on"
        or not connection.is_authenticated
        or not connection.is_confirmed
        or connection.user != DEFAULT
        or (connection.users.records and permissions_of(DEFAULT, connection.users.records) is not None)
    )


def single_call(connection: Connection, request: Request) -> Call | None:
    """Return the call for a simple command that arrives alone (the fast path); None if it needs the full checks."""
    command, count = SIMPLE.get(request[0]), len(request)
    if command is None or (count != abs(command.arity) and not command.takes(count)) or not _is_ordinary(connection):
        return None
    if count > _FEW_ARGUMENTS and sum(map(len, request)) > CHARACTERS_MAX:
        return None
    return Call(db=connection.db, protocol=connection.protocol, arguments=tuple(request))


def build_batch(connection: Connection, requests: Collection[Sequence[str]], most: int) -> Transaction | None:
    """Combine the first requests, at most `most`, into a transaction; None if one is not simple or there is
    only one.
    """
    if most < 2 or not _is_ordinary(connection):
        return None
    db, protocol = connection.db, connection.protocol
    calls: list[Call] = []
    characters = 0
    for request in islice(requests, most):
        command = SIMPLE.get(request[0])
        if command is None or not command.takes(len(request)):
            return None
        calls.append(Call(db=db, protocol=protocol, arguments=tuple(request)))
        for argument in request:
            characters += len(argument)
        if characters > CHARACTERS_MAX:
            break
    return Transaction(watched=(), calls=tuple(calls), is_pipeline=True) if len(calls) > 1 else None


def batch_call(connection: Connection, batch: Transaction) -> Call:
    """Return the EXEC call that carries a batch to the leader."""
    return Call(db=connection.db, protocol=connection.protocol, arguments=("EXEC",), transaction=batch)
