"""What a client sends at once, without waiting for answers: simple commands are asked for together.

For the leader that is a transaction, which costs it much less than each command by itself. Whatever a transaction may
not do, each command still may: what was refused as a whole is asked for one by one.
"""

from collections.abc import Collection
from itertools import islice
from typing import Final

from kvstore.commands.acl_users import DEFAULT
from kvstore.commands.hashes import HASHES
from kvstore.commands.sets import SETS
from kvstore.commands.strings import STRINGS
from kvstore.commands.table import COMMANDS
from kvstore.execution.spec import Command
from kvstore.resp.parser import Request
from kvstore.session.connection import Connection
from messages.call import Call, Transaction

BATCH_COMMANDS_MAX: Final = 500
"""So many commands at most: others want their turn, too, and answers to changes are to be short enough for the log."""

CHARACTERS_MAX: Final = 500_000
"""... with so many characters, and those of one more."""

_FEW_ARGUMENTS: Final = 5
"""So many arguments fit into a message to the leader, even if each is as long as any may be."""

_KEY_COMMANDS: Final = frozenset({"del", "unlink", "persist", "expire", "pexpire", "expireat", "pexpireat"})


def _is_simple(command: Command) -> bool:
    """Whether it is quick, and brings nothing that other clients wait for: these are served between two commands."""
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
    """Whether all that is to be done with a simple command of that client is to pass it on."""
    return not (
        connection.queue is not None
        or connection.subscription_count
        or connection.allows_stale_reads
        or connection.has_failed_auth
        or not connection.is_authenticated
        or not connection.is_confirmed
        or connection.user != DEFAULT
        or connection.users.records
    )


def single_call(connection: Connection, request: Request) -> Call | None:
    """The call for a simple command that comes alone, as most do; None where there is more to be checked."""
    command = _SIMPLE.get(request[0])
    if command is None or not command.takes(len(request)) or not _is_ordinary(connection):
        return None
    if len(request) > _FEW_ARGUMENTS and sum(map(len, request)) > CHARACTERS_MAX:
        return None
    return Call(db=connection.db, protocol=connection.protocol, arguments=tuple(request))


def build_batch(connection: Connection, requests: Collection[Request], most: int) -> Transaction | None:
    """Up to `most` requests that can be asked for together; None when one of these cannot, or there is but one."""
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
    return Transaction(watched=(), calls=tuple(calls)) if len(calls) > 1 else None


def batch_call(connection: Connection, batch: Transaction) -> Call:
    """What the leader is asked."""
    return Call(db=connection.db, protocol=connection.protocol, arguments=("EXEC",), transaction=batch)


def split_reply(answer: str, count: int) -> str | None:
    """What a client is sent that has not asked for a transaction; None when nothing was done, as for lack of room."""
    if answer[0] == "*":
        return answer[answer.index("\n") + 1 :]
    if answer.startswith(("-UNKNOWN", "-UNAVAILABLE")):
        return answer * count
    return None
