"""Commands that are asked for one by one, and take effect together."""

from copy import copy
from typing import Final

from kvstore.commands.table import find
from kvstore.execution.errors import CommandError
from kvstore.resp import replies
from kvstore.resp.replies import OK
from kvstore.resp.text import ascii_lower
from kvstore.session.connection import Connection
from kvstore.session.local_commands import LOCAL_HANDLERS
from messages.call import Call, Transaction, Watched
from messages.sizes import PART_BYTES_MAX, call_bytes

NOT_QUEUED: Final = frozenset({"discard", "exec", "multi", "quit", "reset", "watch"})
"""All else waits for EXEC."""
_ABORTED: Final = "EXECABORT Transaction discarded because of previous errors."


def enqueue(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Keep a command until EXEC."""
    assert connection.queue is not None
    try:
        _add_bytes(connection, call_bytes(arguments))
    except CommandError:
        connection.is_aborted = True
        raise
    connection.queue.append(arguments)
    return replies.QUEUED


def watch(connection: Connection, arguments: tuple[str, ...]) -> None:
    """Take note of what WATCH will hold, once it is known what the keys are like."""
    if connection.queue is not None:
        raise CommandError("ERR WATCH inside MULTI is not allowed")
    new = {key for key in arguments[1:] if (connection.db, key) not in connection.watched}
    _add_bytes(connection, sum(call_bytes((key,)) for key in new))


def _add_bytes(connection: Connection, size: int) -> None:
    _check_size(connection.transaction_bytes + size)
    connection.transaction_bytes += size


def _check_size(size: int) -> None:
    """All of a transaction goes to the leader at once."""
    if size > PART_BYTES_MAX:
        raise CommandError(f"ERR a transaction takes at most {PART_BYTES_MAX} bytes: nothing of it was done")


def abort_transaction(connection: Connection, name: str, refusal: CommandError) -> CommandError:
    """What to say when a command is refused before it is even asked for; an EXEC like that ends the transaction."""
    if ascii_lower(name) == "exec":
        connection.forget_transaction()
        if str(refusal).startswith("UNAVAILABLE"):
            return refusal
        return CommandError(f"EXECABORT Transaction discarded because of: {str(refusal).removeprefix('ERR ')}")
    connection.is_aborted = connection.queue is not None
    return refusal


def build_exec_call(connection: Connection) -> tuple[Call, Connection]:
    """What EXEC asks for, and what the connection is like when that was done."""
    queue, watched, is_aborted = connection.queue, connection.watched, connection.is_aborted
    size = connection.transaction_bytes
    if queue is None:
        raise CommandError("ERR EXEC without MULTI")
    connection.forget_transaction()
    if is_aborted:
        raise CommandError(_ABORTED)
    after = copy(connection)
    calls: list[Call | str] = []
    for arguments in queue:
        part = _queued_call(connection, after, arguments)
        size += len(part) if isinstance(part, str) else 0
        _check_size(size)
        calls.append(part)
    keys = tuple(Watched(db=db, key=key, number=number) for (db, key), number in watched.items())
    transaction = Transaction(watched=keys, calls=tuple(calls))
    call = Call(
        db=connection.db,
        protocol=connection.protocol,
        arguments=("EXEC",),
        transaction=transaction,
        user=connection.call_user,
    )
    return call, after


def _queued_call(connection: Connection, after: Connection, arguments: tuple[str, ...]) -> Call | str:
    command = find(arguments)
    if command.run is not None:
        return Call(db=after.db, protocol=after.protocol, arguments=arguments)
    try:
        connection.check(command, arguments)  # rights may have changed since it was queued
        return LOCAL_HANDLERS[command.name](after, arguments)
    except CommandError as refusal:
        return replies.error(str(refusal))


def was_executed(answer: str) -> bool:
    """Whether EXEC has done what it was asked for."""
    return answer.startswith("*") and answer != replies.null_array(2)


def record_watched(connection: Connection, arguments: tuple[str, ...], db: int, answer: str) -> str:
    """Watch what WATCH has looked at; a key that is watched already is still held against what was seen first."""
    if answer[0] != "+":
        return answer
    for key, number in zip(arguments[1:], answer[1:-2].split(" "), strict=True):
        connection.watched.setdefault((db, key), number)
    return OK
