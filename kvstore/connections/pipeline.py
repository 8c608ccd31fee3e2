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
from kvstore.commands.hashes import HASHES
from kvstore.commands.sets import SETS
from kvstore.commands.strings import STRINGS
from kvstore.commands.table import COMMANDS
from kvstore.connections.auth import Users
from kvstore.connections.connection import Connection
from kvstore.execution.spec import Command
from kvstore.resp.parser import Request
from messages.kvstore.call import Call, Transaction

BATCH_COMMANDS_MAX: Final = 500
"""Maximum number of commands in a batch, so that other clients get their turn and write replies fit into the log."""

CHARACTERS_MAX: Final = 500_000
"""Size of a batch's arguments, in characters, beyond which no further command is added."""

_FEW_ARGUMENTS: Final = 5
"""Number of arguments that always fit into a message to the leader, even if each has the maximum length."""

_KEY_COMMANDS: Final = frozenset({"del", "unlink", "persist", "expire", "pexpire", "expireat", "pexpireat"})


def _is_simple(command: Command) -> bool:
    """Return True if the command is fast and cannot unblock other clients, which must be served between two
    commands.
    """
    if command.run is None or command.subcommands or command.may_write:
        return False
    is_quick = "fast" in command.flags and ("readonly" in command.flags or command in (*HASHES, *SETS))
    return is_quick or command in STRINGS or command.name in _KEY_COMMANDS


_SIMPLE: Final = {
    spelling: command
    for command in COMMANDS.values()
    if _is_simple(command)
    for spelling in (command.name, command.name.upper())
}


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
        or (connection.users.records and _needs_checks(connection.users))
    )


def _needs_checks(users: Users) -> bool:
    """Return True if `default` is restricted, or the cluster stores no password file.

    Release 0.5.0 stored none and batched nothing once there were users, which the replay of its trails relies on.
    """
    return not users.file_password.agreed or permissions_of(DEFAULT, users.records) is not None


def single_call(connection: Connection, request: Request) -> Call | None:
    """Return the call for a simple command that arrives alone (the fast path); None if it needs the full checks."""
    command = _SIMPLE.get(request[0])
    if command is None or not command.takes(len(request)) or not _is_ordinary(connection):
        return None
    if len(request) > _FEW_ARGUMENTS and sum(map(len, request)) > CHARACTERS_MAX:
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
        command = _SIMPLE.get(request[0])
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
