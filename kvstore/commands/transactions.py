"""Transactions on the leader: `WATCH`, and the execution of the commands queued between `MULTI` and `EXEC`."""

from collections.abc import Callable
from typing import Final

from kvstore.commands.sessions.lifecycle import SESSION_SUBCOMMANDS
from kvstore.execution import field_expiry
from kvstore.execution.context import ExecutionContext
from kvstore.execution.key_specs import INSPECT_ALL
from kvstore.execution.spec import UNCHANGED, Command, Outcome
from messages.kvstore.call import Call, Transaction, WatchedKey
from protocol.resp import replies

NOT_QUEUED: Final = frozenset({"discard", "exec", "multi", "quit", "reset", "watch"}) | SESSION_SUBCOMMANDS
"""Commands that run immediately inside MULTI; all others are queued until EXEC."""


def watch(context: ExecutionContext, arguments: tuple[str, ...]) -> Outcome:
    """WATCH key [key ...]: return the keys' versions to the connection, which stores them and replies `OK`."""
    missing = context.overlay.missing_keys
    versions = (_version(context, key) or missing.watch(context.db, key, context.index) for key in arguments[1:])
    return replies.simple(" ".join(versions)), UNCHANGED


def _version(context: ExecutionContext, key: str) -> str | None:
    """Return the version of a key, or None if it does not exist."""
    if context.overlay.has_field_ttls:  # the expiry of a field is a change of its key
        field_expiry.delete_oldest(context, key, field_expiry.FIELDS_MAX)
    value = context.header(key)
    return None if value is None else value.number


def _has_changed(context: ExecutionContext, watched: WatchedKey) -> bool:
    context.use(watched.db, context.protocol)
    version = _version(context, watched.key) or context.overlay.missing_keys.versions.get((watched.db, watched.key))
    return version != watched.number


def execute_transaction(context: ExecutionContext, transaction: Transaction, execute: Callable[[Call], str]) -> str:
    """Execute the queued calls, or reply null if a watched key has changed. A call's error does not stop the others."""
    protocol = context.protocol
    if any(_has_changed(context, watched) for watched in transaction.watched):
        return replies.null_array(protocol)
    return replies.bounded_array(call if isinstance(call, str) else execute(call) for call in transaction.calls)


_FLAGS: Final = "noscript loading stale fast allow_busy"
TRANSACTIONS: Final = (
    Command("discard", 1, _FLAGS, "2.0.0", "Discard the commands queued since MULTI"),
    Command("exec", 1, "noscript loading stale skip_slowlog", "1.2.0", "Execute the commands queued since MULTI"),
    Command("multi", 1, _FLAGS, "1.2.0", "Start a transaction"),
    Command("unwatch", 1, _FLAGS, "2.2.0", "Stop watching all keys"),
    Command("watch", -2, _FLAGS, "2.2.0", "Abort the next EXEC if a key changes", watch, INSPECT_ALL),
)
